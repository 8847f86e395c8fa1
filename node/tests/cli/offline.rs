//! The commands that need no node.

use crate::support::bellwether;

#[test]
fn check_config_prints_every_problem_and_exits_1() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("b.yaml");
    let path = file.to_str().unwrap();
    std::fs::write(&file, "node: {naem: n1}\nresources:\n- {type: HOST, name: a}\n").unwrap();
    let run = bellwether(&["check", "config", path]);
    assert_eq!((run.code, run.stdout.as_str()), (1, ""), "{run:?}");
    let lines: Vec<&str> = run.stderr.lines().collect();
    assert_eq!(lines[0], format!("{path}:1: node.naem: unknown key `naem`, did you mean `name`?"));
    assert!(
        lines[1].starts_with(&format!("{path}:3: resources[0]: `check` is missing")),
        "{run:?}"
    );
    assert_eq!(lines[2], format!("{path}: 2 problems"));

    let run = bellwether(&["check", "config", path, "-o", "json"]);
    assert_eq!(run.code, 1, "{run:?}");
    let value: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    assert_eq!(value["problems"][0]["line"], 1);
    assert_eq!(value["problems"][0]["key"], "node.naem");
}

#[test]
fn check_config_summarises_a_valid_file() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("b.yaml");
    let text = "cluster: {name: home}\nresources:\n- {type: HOST, name: a, check: {host: {}}}\n";
    std::fs::write(&file, text).unwrap();
    let run = bellwether(&["check", "config", file.to_str().unwrap()]);
    assert_eq!(run.code, 0, "{run:?}");
    assert!(
        run.stdout.contains("valid; cluster home, 16 shards, node n1, 1 resource (1 HOST), 1 sink"),
        "{run:?}"
    );
    let run = bellwether(&["check", "config", "--schema"]);
    let schema: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    assert_eq!(schema["title"], "Bellwether configuration");
}

#[test]
fn check_config_rejects_ineffective_settings_and_notes_suspicious_ones() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("b.yaml");
    let path = file.to_str().unwrap();
    let text = "resources:\n- {type: HOST, name: a, check: {host: {}}, thresholds: {cpu: {warning: 85}}}\n";
    std::fs::write(&file, text).unwrap();
    let run = bellwether(&["check", "config", path]);
    assert_eq!(run.code, 1, "{run:?}");
    let prefix = format!("{path}:2: resources[0].thresholds.cpu: never fires");
    assert!(run.stderr.starts_with(&prefix), "{run:?}");
    let text = "resources:\n- {type: SERVICE, name: a, address: \"h:1\"}\n- {type: SERVICE, name: b, address: \"h:1\"}\n";
    std::fs::write(&file, text).unwrap();
    let run = bellwether(&["check", "config", path]);
    assert_eq!(run.code, 0, "{run:?}");
    assert_eq!(
        run.stderr,
        format!("note: {path}:3: resources[1]: checks the same target as `service:a` ({path}:2)\n")
    );
}

#[test]
fn check_config_warns_that_run_rejects_an_exposed_listener() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("b.yaml");
    let path = file.to_str().unwrap();
    std::fs::write(&file, "listen: {http: \"0.0.0.0:7420\"}\n").unwrap();
    let run = bellwether(&["check", "config", path]);
    let prefix = format!("warning: {path}: `bellwether run` will exit: listen.http is 0.0.0.0");
    assert!(run.code == 0 && run.stderr.starts_with(&prefix), "{run:?}");
    let run = bellwether(&["check", "config", path, "-o", "json"]);
    let value: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    assert!(value["warnings"][0]["detail"].as_str().unwrap().contains("--insecure"), "{run:?}");
}

#[test]
fn config_init_prints_a_valid_configuration() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("b.yaml");
    let run = bellwether(&["config", "init"]);
    assert!(run.code == 0 && run.stderr.starts_with("found "), "{run:?}");
    assert!(run.stderr.contains("note: /nonexistent/docker.sock: "), "{run:?}");
    std::fs::write(&file, run.stdout).unwrap();
    let run = bellwether(&["check", "config", file.to_str().unwrap()]);
    assert_eq!((run.code, run.stderr.as_str()), (0, ""), "{run:?}");
}

#[cfg(feature = "kubernetes")]
#[test]
fn config_init_proposes_a_source_for_the_current_context() {
    assert!(!bellwether(&["config", "init"]).stdout.contains("kubeconfig"));
    let directory = tempfile::tempdir().unwrap();
    let [kubeconfig, file] = ["kube config", "b.yaml"].map(|name| directory.path().join(name));
    for (context, name) in [("arn:aws:eks:eu:1:cluster/prod", "prod"), ("_\"\nx: [", "kubernetes")]
    {
        let content = serde_json::json!({
            "current-context": context,
            "contexts": [{"name": context, "context": {"cluster": "c"}}],
            "clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:1"}}],
        });
        std::fs::write(&kubeconfig, content.to_string()).unwrap();
        let mut init = crate::support::command(&["config", "init"]);
        let text = init.env("KUBECONFIG", &kubeconfig).output().unwrap().stdout;
        let text = String::from_utf8(text).unwrap();
        let (head, source) = text.split_once("# sources:").unwrap();
        assert!(source.contains(&format!("name: \"{name}\"")), "{source}");
        std::fs::write(&file, format!("{head}sources:{}", source.replace("\n# ", "\n"))).unwrap();
        let run = bellwether(&["check", "config", file.to_str().unwrap()]);
        assert_eq!(run.code, 0, "{run:?}");
    }
}

#[test]
fn usage_errors_exit_2_and_help_has_examples() {
    assert_eq!(bellwether(&["gett"]).code, 2);
    assert_eq!(bellwether(&["check", "config"]).code, 2);
    let help = bellwether(&["get", "--help"]);
    assert_eq!(help.code, 0);
    assert!(help.stdout.contains("Examples:\n"), "{help:?}");
}

#[test]
fn version_and_completion_go_to_standard_output() {
    let run = bellwether(&["version"]);
    assert!(run.stdout.starts_with("bellwether 0."), "{run:?}");
    let run = bellwether(&["completion", "bash"]);
    assert!(run.code == 0 && run.stdout.contains("_bellwether()"), "{run:?}");
}

#[test]
fn node_rejects_a_public_listener_without_tls_and_auth() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("d");
    let run =
        bellwether(&["run", "--listen-http", "0.0.0.0:7420", "--data-dir", data.to_str().unwrap()]);
    assert_eq!(run.code, 1, "{run:?}");
    assert!(run.stderr.contains("--insecure"), "{run:?}");
}

#[test]
fn quick_start_needs_a_fixed_port() {
    let run = bellwether(&["run", "--listen-http", "127.0.0.1:0"]);
    assert_eq!(run.code, 1, "{run:?}");
    assert!(run.stderr.contains("--listen-http: listen.http: needs a fixed port"), "{run:?}");
}

#[cfg(not(feature = "chaos"))]
#[test]
fn default_binary_contains_no_fail_points() {
    // An unoptimised search of the binary would take a minute.
    let contains = |text: &str| {
        let mut grep = std::process::Command::new("grep");
        grep.env("LC_ALL", "C").args(["-qaF", text, env!("CARGO_BIN_EXE_bellwether")]);
        grep.status().unwrap().success()
    };
    assert!(contains("BELLWETHER_SERVER"), "the search finds nothing");
    for name in ["bug-ack-before-fsync", "after-sync-before-ack", "FAILPOINTS"] {
        assert!(!contains(name), "{name} is in the binary");
    }
    let run = bellwether(&["version"]);
    assert!(run.code == 0 && !run.stdout.contains("chaos"), "{run:?}");
}

#[cfg(feature = "chaos")]
#[test]
fn chaos_binary_is_labelled_and_rejects_unknown_fail_points() {
    let run = bellwether(&["version"]);
    assert!(run.stdout.contains("+chaos"), "{run:?}");
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_bellwether"))
        .args(["version"])
        .env("FAILPOINTS", "bug-skip-fsink=return")
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(2) && stderr.contains("unknown fail point"), "{stderr}");
}
