//! Tests of `history.prometheus_config_file`.

use model::Millis;

use super::*;

const MAIN: (&str, &str) = ("b.yaml", "history: {prometheus_config_file: etc/p.yml}\n");

fn with(text: &str) -> Files {
    Files::new(&[MAIN, ("etc/p.yml", text)])
}

fn warnings(files: &Files) -> Vec<String> {
    let describe = |one: &ConfigProblem| format!("{} {}", one.line.unwrap(), one.key);
    files.load().warnings.iter().map(describe).collect()
}

#[test]
fn files_that_exist_only_at_run_time_and_empty_sections_are_accepted() {
    let text = "
global:
alerting:
  alertmanagers:
    - static_configs:
        - targets:
rule_files:
scrape_configs:
  - job_name: 2024
    honor_labels: yes
    scrape_timeout: 0s
    bearer_token_file: /absent/token
    proxy_url: ''
    docker_sd_configs: []
    scrape_classic_histograms: true
    dns_sd_configs: [{names: [a.example], type: srv}]
    consul_sd_configs: [{server: 'consul.example:8500', token: k3y, services: [], tags: }]
    tls_config: {ca_file: /absent/ca.crt, insecure_skip_verify: True}
    file_sd_configs: [{files: [absent/*.json], refresh_interval: 5m}]
    kubernetes_sd_configs: [{role: endpoints, api_server: null, namespaces: {own_namespace: true}}]
";
    let absent = ["scrape_configs[0].bearer_token_file", "scrape_configs[0].tls_config.ca_file"];
    for (text, warned) in [(text, &absent[..]), ("", &[]), ("# nothing\n", &[])] {
        let config = with(text).load();
        assert_eq!(config.warnings.iter().map(|one| &*one.key).collect::<Vec<_>>(), warned);
        assert!(config.shared.settings.history.alerting.alertmanagers.is_empty());
    }
}

#[test]
fn a_key_without_effect_gets_a_warning_at_its_line() {
    let files = with(
        "runtime: {gogc: 50}\nglobal: {query_log_file: q.log}\nrule_files: [absent.yml]\nremote_write:\n\
         - {url: 'http://a/w', queue_config: {max_shards: 4}, send_exemplars: false}\n- {url: 'http://a/w'}\n\
         remote_read: [{url: 'http://a/r'}]\n",
    );
    let expected = [
        "1 runtime",
        "2 global.query_log_file",
        "3 rule_files[0]",
        "5 remote_write[0].queue_config.max_shards",
        "7 remote_read",
    ];
    assert_eq!(warnings(&files), expected);
}

#[test]
fn an_unsupported_or_invalid_key_is_rejected_once_at_its_line() {
    let text = "global: {scrape_interval: soon}\nremote_read: [{url: 'http://a/r', read_recent: true}]\n\
        remote_write: [{url: 'http://a/w', sigv4: {}}]\nscrape_configs:\n\
        - {job_name: a, gce_sd_configs: [{zone: c}]}\n- {job_name: b, static_config: []}\n\
        - {job_name: c, kubernetes_sd_configs: [{role: node, selectors: [{role: pod}]}]}\n\
        scrape_config_files: [jobs/*.yml]\n";
    let included = ("etc/jobs/more.yml", "scrape_configs:\n- {job_name: a}\n");
    let problems = Files::new(&[MAIN, ("etc/p.yml", text), included]).problems();
    let expected = [
        ("p.yml:1:", "global.scrape_interval"),
        ("p.yml:2:", "`remote_read` is not supported"),
        ("p.yml:3:", "`sigv4` is not supported"),
        ("p.yml:5:", "select them with `resource_sd_configs`"),
        ("p.yml:6:", "did you mean `static_configs`"),
        ("p.yml:7:", "selectors[0].role"),
        ("more.yml:2:", "another job is named"),
    ];
    assert_eq!(problems.len(), expected.len(), "{problems:#?}");
    for (problem, (place, words)) in problems.iter().zip(expected) {
        assert!(problem.contains(place) && problem.contains(words), "{problem}");
    }
}

#[test]
fn rule_files_are_relative_to_the_file_and_only_they_inherit_its_defaults() {
    let object = |name: &str, keys: &str| {
        format!("---\nkind: PrometheusRule\nspec: {{groups: [{{name: {name}, {keys}}}]}}\n")
    };
    let files = Files::new(&[
        ("b.yaml", &format!("{}alerts: {{rule_files: [own.yml]}}\n", MAIN.1)),
        ("own.yml", &object("own", "")),
        (
            "etc/p.yml",
            "global: {evaluation_interval: 5s, rule_query_offset: 2s}\nrule_files: [r/*, r/a.yml]\n",
        ),
        ("etc/r/a.yml", &(object("a", "") + &object("b", "interval: 9s, query_offset: 0s"))),
        ("etc/r/directory/x.yml", "not: rules"),
    ]);
    let groups = files.load().shared.settings.alerts.rules.clone();
    let found: Vec<_> =
        groups.iter().map(|one| (&*one.name, one.interval, one.query_offset)).collect();
    let seconds = |count| Some(Millis::from_secs(count));
    assert_eq!(
        found,
        [("own", None, None), ("a", seconds(5), seconds(2)), ("b", seconds(9), seconds(0))]
    );
}

#[test]
fn storage_can_raise_the_retention_but_never_lower_it() {
    let files = |time: &str| with(&format!("storage: {{tsdb: {{retention: {{time: {time}}}}}}}\n"));
    assert_eq!(files("90d").load().shared.settings.history.retention.to_string(), "90d");
    assert_eq!(files("1d").load().shared.settings.history.retention.to_string(), "30d");
    assert_eq!(warnings(&files("1d")), ["1 storage.tsdb.retention.time"]);
}
