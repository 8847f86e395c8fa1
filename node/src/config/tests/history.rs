//! Tests of the `history` section.

use super::*;

#[test]
fn errors_are_reported_with_their_line() {
    let text = "history:\n  disk: much\n  memory: 1 gb\n  read_url: http://ann:secret@mimir/\n  scrape_configs:\n    \
        - { job_name: a, relabel_configs: [{ action: hashmod, target_label: x, regex: '(' }] }\n    \
        - { job_name: a }\n";
    let problems = Files::new(&[("b.yaml", text)]).problems();
    let expected = [(2, "a size"), (4, "`basic_auth`"), (6, "unclosed group"), (6, "`modulus`")];
    for (line, words) in expected {
        let is_it = |problem: &String| {
            problem.starts_with(&format!("b.yaml:{line}:")) && problem.contains(words)
        };
        assert!(problems.iter().any(is_it), "{words}: {problems:#?}");
    }
    let all = problems.join("\n");
    assert!(
        problems.len() == 5 && all.contains("two entries are named") && !all.contains("secret"),
        "{all}"
    );
}

#[test]
fn all_sections_accept_the_same_durations_and_sizes() {
    let text = "node: {memory_limit: 2GiB}\nhistory: {retention: 1y, memory: 1GiB}\n\
        sinks: [{file: {path: e.jsonl, rotate_bytes: 16MB}}]\n\
        resources: [{type: SERVICE, name: a, check: {push: {ttl: 2w}}}]\n";
    let files = Files::new(&[("b.yaml", text)]);
    let environment = vec![("BELLWETHER_NODE__DISK_RESERVE".into(), "1 gb".into())];
    let config = Config::load(&ConfigInputs { environment, ..files.origins() }).unwrap();
    assert_eq!(
        (config.node.memory_limit, config.node.disk_reserve),
        (Some(2 << 30), Some(1 << 30))
    );
    assert_eq!(config.shared.settings.history.retention.to_string(), "365d");
    assert_eq!(config.sinks[0].document["rotate_bytes"], 16 << 20);
    assert_eq!(config.resources[0].check.to_json()["push"]["ttl"], "14d");
}
