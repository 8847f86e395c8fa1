//! Tests of complete configurations: the exact line of each kind of error, and the result for valid files.

mod hints;
mod history;
mod prometheus;
#[cfg(feature = "pulsar")]
mod pulsar;
mod rules;
mod spelling;

use std::{fs, path::Path};

use super::*;
use serde_json::json;

struct Files(tempfile::TempDir);

impl Files {
    fn new(files: &[(&str, &str)]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = directory.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        Self(directory)
    }

    fn origins(&self) -> ConfigInputs {
        ConfigInputs { file: Some(self.0.path().join("b.yaml")), ..ConfigInputs::default() }
    }

    fn load(&self) -> Config {
        Config::load(&self.origins()).unwrap_or_else(|e| panic!("{e}"))
    }

    fn problems(&self) -> Vec<String> {
        let invalid = Config::load(&self.origins()).unwrap_err();
        let directory = format!("{}/", self.0.path().display());
        invalid.problems.iter().map(|p| p.to_string().replace(&directory, "")).collect()
    }
}

#[test]
fn a_shard_has_three_or_five_voters() {
    let files = |text| Files::new(&[("b.yaml", text)]);
    assert_eq!(files("cluster: { name: home }\n").load().cluster.voters, 3);
    assert_eq!(files("cluster: { voters: 5 }\n").load().cluster.voters, 5);
    let problems = files("cluster: { voters: 4 }\n").problems();
    assert_eq!(problems, ["b.yaml:1: cluster.voters: expected 3 or 5"]);
}

#[test]
fn every_problem_is_listed_at_once_with_its_line_and_key() {
    let files = Files::new(&[(
        "b.yaml",
        "cluster: { name: home, shards: 300 }\n\
         node: { naem: n1 }\n\
         listen: { http: \"127.0.0.1\", grpc: \"127.0.0.1:7422\" }\n\
         peers: [\"10.0.0.2:7422\"]\n\
         tls: { ca_file: ca.pem }\n\
         auth:\n\
         sinks:\n\
         \x20 - webhook: { url: x }\n\
         \x20 - file: { path: a.jsonl, keep: 3 }\n\
         \x20 - file: { path: a.jsonl }\n\
         secrets:\n\
         \x20 db: { file: absent }\n\
         resources:\n\
         \x20 - type: HOSTS\n\
         \x20   name: x\n\
         \x20   check: { host: {} }\n\
         \x20 - type: HOST\n\
         \x20   name: y\n\
         \x20   interval: 1s\n\
         \x20   timeout: 5s\n\
         \x20   check: { host: {} }\n\
         colour: red\n\
         retention: { events: 1d }\n",
    )]);
    let found = files.problems().join("\n");
    let expected = [
        "b.yaml:1: cluster.shards: 300 is outside 1 to 256",
        "b.yaml:2: node.naem: unknown key `naem`, did you mean `name`?",
        "b.yaml:3: listen.http: expected an IP address and a port, such as 127.0.0.1:7420 or [::1]:7420",
        "b.yaml:3: listen.peer: 127.0.0.1:7422 is also the address of listen.grpc",
        "b.yaml:5: tls: `cert_file` is missing",
        "b.yaml:5: tls: `key_file` is missing",
        "b.yaml:5: tls.ca_file: cannot read ca.pem: No such file or directory (os error 2)",
        "b.yaml:6: auth: is empty; write `auth: {}` to require a token from all callers, or remove the key",
        "b.yaml:8: sinks[0].webhook: unknown key `webhook`; this sink is not supported",
        "b.yaml:10: sinks[2]: a sink named `file` already exists; set a unique `name`",
        "b.yaml:10: sinks[2].file.path: another sink writes to this file",
        "b.yaml:12: secrets.db.file: cannot read absent: No such file or directory (os error 2)",
        "b.yaml:14: resources[0].type: \"HOSTS\" is not a resource type, did you mean `HOST`?",
        "b.yaml:20: resources[1].timeout: timeout 5s is longer than interval 1s",
        "b.yaml:22: colour: unknown key `colour`; allowed are cluster, node, listen, auth, \
         peers, tls, targets, encryption, backup, reload, tracing, allow, secrets, sinks, actions, history, analysis, findings, \
         status_pages, maintenance, dashboards, profiles, adjustments, links, quotas, teams, alerts, defaults, resources, sources, templates, commands",
        "b.yaml:23: retention: unknown key `retention`; set the retention of samples in `history.retention`",
    ];
    assert_eq!(found, expected.join("\n"));
}

#[test]
fn paths_are_relative_to_the_file_and_overrides_to_the_working_directory() {
    let files = Files::new(&[
        (
            "b.yaml",
            "node: {data_dir: ./d}\n\
             secrets: {t: {file: token}}\n\
             resources:\n\
             - {type: ENDPOINT, name: e, check: {http: {url: \"https://x/\", ca_file: ca.pem, bearer_token_file: token, \
               proxy_url: \"http://x\", proxy_auth: {username: me, password_file: token}, client_cert_file: ca.pem}}}\n",
        ),
        ("token", "abc\n"),
        ("ca.pem", "-----BEGIN CERTIFICATE-----\n"),
    ]);
    let config = files.load();
    let base = files.0.path();
    assert_eq!(config.node.data_dir, base.join("./d"));
    assert_eq!(config.secrets["t"].file, base.join("token"));
    let sink = first_file(&config);
    assert_eq!((config.sinks[0].name.as_str(), sink), ("file", &*base.join("./d/events.jsonl")));
    let http = &config.resources[0].check.to_json()["http"];
    let (token, pem) = (base.join("token"), base.join("ca.pem"));
    for (key, path) in
        [("/ca_file", &pem), ("/proxy_auth/password_file", &token), ("/client_cert_file", &pem)]
    {
        assert_eq!(http.pointer(key).and_then(Value::as_str), path.to_str(), "{key}");
    }

    let overridden = ConfigInputs { data_dir: Some("elsewhere".into()), ..files.origins() };
    let config = Config::load(&overridden).unwrap();
    let elsewhere = std::path::absolute("elsewhere").unwrap();
    assert_eq!(config.node.data_dir, elsewhere);
    let sink = first_file(&config);
    assert_eq!(sink, elsewhere.join("events.jsonl"));
}

#[test]
fn override_of_a_missing_section_does_not_affect_its_other_keys() {
    let files = Files::new(&[("b.yaml", "cluster: {name: home}\n")]);
    let environment = vec![("BELLWETHER_NODE__REGION".into(), "eu".into())];
    let config = Config::load(&ConfigInputs { environment, ..files.origins() }).unwrap();
    assert_eq!(config.node.region.as_deref(), Some("eu"));
    assert_eq!(config.node.data_dir, files.0.path().join("./data"));
}

#[test]
fn environment_and_flags_override_the_file_and_are_named_in_errors() {
    let files = Files::new(&[("b.yaml", "node: {name: a}\nlisten: {http: \"127.0.0.1:1\"}\n")]);
    let mut config_inputs = files.origins();
    config_inputs.environment = vec![
        ("BELLWETHER_NODE__NAME".into(), "b".into()),
        ("BELLWETHER_CLUSTER__SHARDS".into(), "999".into()),
    ];
    config_inputs.listen_http = Some("nowhere".into());
    let found: Vec<_> = Config::load(&config_inputs)
        .unwrap_err()
        .problems
        .iter()
        .map(ToString::to_string)
        .collect();
    assert_eq!(
        found,
        [
            "environment variable BELLWETHER_CLUSTER__SHARDS: cluster.shards: 999 is outside 1 to 256",
            "--listen-http: listen.http: expected an IP address and a port, such as 127.0.0.1:7420 or [::1]:7420",
        ]
    );
    config_inputs.environment.truncate(1);
    config_inputs.listen_http = Some("127.0.0.1:9".into());
    let config = Config::load(&config_inputs).unwrap();
    assert_eq!(config.node.name, "b");
    assert_eq!(config.listen.http.port(), 9);
    assert_eq!(config.document["node"]["name"], "b");
}

#[test]
fn quick_start_monitors_its_own_listen_address() {
    let config = Config::load(&ConfigInputs::default()).unwrap();
    assert!(config.resources.is_empty(), "they belong to the API");
    let resources = super::quickstart::resources(&config);
    let ids: Vec<_> = resources.iter().map(|r| r.id.as_str()).collect();
    assert_eq!(
        ids,
        [
            "host:n1",
            "endpoint:bellwether",
            "service:bellwether-port",
            "endpoint:localhost-dns",
            "network_device:loopback"
        ]
    );
    assert_eq!(resources[0].policy.thresholds, model::host::thresholds(&Default::default()));
    let config_inputs = ConfigInputs {
        listen_http: Some("0.0.0.0:8001".into()),
        data_dir: Some("/tmp/d".into()),
        environment: vec![("BELLWETHER_NODE__NAME".into(), "n7".into())],
        ..ConfigInputs::default()
    };
    let mut config = Config::load(&config_inputs).unwrap();
    let resources = super::quickstart::resources(&config);
    assert_eq!(resources[0].id.as_str(), "host:n7");
    let http = &resources[1].check.to_json()["http"];
    assert_eq!(http["url"], "http://127.0.0.1:8001/livez");
    let sink = first_file(&config);
    assert_eq!(sink, Path::new("/tmp/d/events.jsonl"));

    config.listen.tls = Some(super::ListenTls { cert: "a.pem".into(), key: "a.key".into() });
    let http = &super::quickstart::resources(&config)[1].check.to_json()["http"];
    assert_eq!(http["url"], "https://127.0.0.1:8001/livez");
    assert_eq!(http["verify"], false);
}

/// Returns the path of the first sink, which must be a file sink.
fn first_file(config: &Config) -> &Path {
    assert_eq!(config.sinks[0].kind.name, "file");
    Path::new(config.sinks[0].document["path"].as_str().unwrap())
}

#[cfg(not(any(feature = "aws", feature = "google", feature = "azure", feature = "s3")))]
#[test]
fn omitted_source_error_gives_the_rebuild_command() {
    let sources = "sources:\n- aws: {regions: [eu-west-1]}\n- azure:\n";
    assert_eq!(
        Files::new(&[("b.yaml", sources)]).problems(),
        [
            "b.yaml:2: sources[0].aws: this build does not include `aws`; rebuild with: make run FEATURES=aws",
            "b.yaml:3: sources[1].azure: this build does not include `azure`; rebuild with: make run FEATURES=azure",
        ]
    );
}

#[test]
fn sizes_and_durations_have_the_same_units_in_every_section() {
    let text = "node: {memory_limit: 2GiB}\nhistory: {memory: 2GiB, retention: 1y}\n";
    assert_eq!(Files::new(&[("b.yaml", text)]).load().node.memory_limit, Some(2 << 30));
    let text = "node:\n  memory_limit: 8MiB\n  disk_reserve: 1.5GB\n";
    assert_eq!(
        Files::new(&[("b.yaml", text)]).problems(),
        [
            "b.yaml:2: node.memory_limit: 8MiB is outside 64MiB to 1024TiB",
            "b.yaml:3: node.disk_reserve: expected a size in whole units, such as 1536MiB or 20GiB, found \"1.5GB\"",
        ]
    );
}

#[cfg(not(feature = "pulsar"))]
#[test]
fn pulsar_sink_is_rejected_by_a_build_without_pulsar() {
    let sinks = "sinks:\n- pulsar: {url: \"pulsar://b\", topic: \"persistent://a/b/c\"}\n";
    let problems = Files::new(&[("b.yaml", sinks)]).problems().join("\n");
    assert!(
        problems.contains("b.yaml:2: sinks[0].pulsar: this build does not include `pulsar`"),
        "{problems}"
    );
}

#[test]
fn listen_hosts_are_normalised() {
    let hosts = |list: &str| Files::new(&[("b.yaml", &format!("listen: {{ hosts: {list} }}\n"))]);
    let read = hosts("[Monitor.example., \"*.müller.example\"]").load().listen.hosts;
    let expected = ["monitor.example", "*.xn--mller-kva.example"];
    assert_eq!(read, expected.map(|name| name.parse().unwrap()));
    let problems = hosts("[a.example, \"https://a.example\"]").problems();
    let [problem] = &problems[..] else { panic!("{problems:?}") };
    assert!(problem.starts_with("b.yaml:1: listen.hosts[1]: expected a host name"), "{problem}");
    assert!(problem.ends_with("found \"https://a.example\""), "{problem}");
    assert!(hosts("a.example").problems()[0].contains("expected a list"));
}

#[test]
fn any_text_loads_or_is_rejected_with_its_location() {
    mutate::short("config", 5_000, |bytes| {
        config::fuzzing::document(bytes, KINDS, |root, context| {
            let references =
                References { stored: &Stored::default(), unknown_secrets: BTreeSet::new() };
            decode(root, context, references, false)
        });
    });
}

#[test]
fn any_imported_input_is_rejected_or_becomes_a_valid_configuration() {
    mutate::short("import", 500, |bytes| import::fuzzing::import(bytes, KINDS));
}

#[test]
fn any_grafana_dashboard_is_rejected_or_becomes_a_valid_one() {
    mutate::short("grafana", 500, configuration::dashboard::fuzzing::grafana);
}
