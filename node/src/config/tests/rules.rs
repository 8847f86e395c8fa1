//! Tests of the formats and limits of rule files.

use std::collections::BTreeSet;

use ::alerts::rules::{self, Group};

use super::*;

/// The groups of a file, or its problems.
fn read(text: &str) -> Result<Vec<Group>, String> {
    let (files, mut groups) = (Files::new(&[("r.yml", text)]), Vec::new());
    let problems =
        document(&files.0.path().join("r.yml"), &mut |root| groups = rules::decode(root, ""));
    rules::deduplicate_origins(&mut groups);
    let lines: Vec<_> =
        problems.iter().map(|one| format!("{}: {}", one.line.unwrap(), one.detail)).collect();
    if lines.is_empty() { Ok(groups) } else { Err(lines.join("\n")) }
}

fn object(kind: &str, expr: &str) -> String {
    format!(
        "{{apiVersion: monitoring.coreos.com/v1, kind: {kind}, metadata: {{name: disks}}, spec: {{groups: [\
         {{name: g, partial_response_strategy: warn, rules: [{{alert: Full, expr: '{expr}', labels: {{v: 2.50}}}}]}}]}}}}"
    )
}

#[test]
fn prometheus_rule_objects_are_read_singly_in_lists_and_in_streams() {
    let (a, b) = (object("PrometheusRule", "a"), object("PrometheusRule", "b"));
    let service = "{apiVersion: v1, kind: Service, spec: {ports: []}, other: 1}";
    let list = format!("{{apiVersion: v1, kind: List, metadata: {{}}, items: [{a}, {b}]}}");
    for (text, expected) in [
        (a, "a"),
        (list.clone(), "ab"),
        (format!("---\n# empty\n---\n{b}\n---\n{service}\n---\n{list}\n---\n"), "bab"),
        ("{kind: List, items: []}".to_owned(), ""),
    ] {
        let rules: Vec<_> =
            read(&text).unwrap().into_iter().flat_map(|group| group.rules).collect();
        assert_eq!(rules.iter().map(|rule| &*rule.expr).collect::<String>(), expected);
        assert!(rules.iter().all(|rule| rule.labels["v"] == "2.50"));
    }
}

#[test]
fn objects_whose_rules_would_be_lost_are_rejected_with_their_line() {
    let good = object("PrometheusRule", "a");
    for (text, expected) in [
        (format!("{good}\n---\n{}", object("PrometheusRule", "a +")), "3: parse error"),
        (
            format!("{good}\n---\n{}", object("PrometheusRules", "a")),
            "3: a PrometheusRules is not read",
        ),
        (format!("{good}\n---\nroute: {{}}"), "2: a file may contain only one document"),
        (
            "kind: ConfigMap\ndata: {}".to_owned(),
            "1: expected a rule file or a PrometheusRule, found a ConfigMap",
        ),
        ("kind: PrometheusRule\ngroups: []".to_owned(), "1: `spec` is missing"),
    ] {
        let found = read(&text).unwrap_err();
        assert!(found.starts_with(expected), "{found}");
    }
}

#[test]
fn equal_rules_get_short_distinct_origins_and_the_first_keep_those_of_0_2_0() {
    let rules = ["{alert: A, expr: up}"; 300].join(",");
    let groups = read(&format!("groups: [{{name: g, rules: [{rules}]}}]")).unwrap();
    let origins: Vec<_> = groups[0].rules.iter().map(|rule| &*rule.origin).collect();
    assert_eq!(origins[2], format!("{}++", origins[0]));
    assert_eq!(origins[299], format!("{}+299", origins[0]));
    assert_eq!(origins.into_iter().collect::<BTreeSet<_>>().len(), 300);
}

#[test]
fn no_rule_takes_over_the_origin_of_a_namesake_that_is_moved_added_or_removed() {
    let mut queries = std::collections::BTreeMap::new();
    for order in [&["a", "b"][..], &["b", "a"], &["c", "b", "a"], &["b", "c"]] {
        let rules: Vec<_> =
            order.iter().map(|expr| format!("{{alert: A, expr: {expr}}}")).collect();
        let groups = read(&format!("groups: [{{name: g, rules: [{}]}}]", rules.join(","))).unwrap();
        for rule in &groups[0].rules {
            assert_eq!(*queries.entry(rule.origin.clone()).or_insert(rule.expr.clone()), rule.expr);
        }
    }
    assert_eq!(queries.len(), 3);
}

#[test]
fn the_labels_of_a_group_times_its_rules_are_bounded() {
    let labels: Vec<_> = (0..500).map(|n| format!("l{n}: v")).collect();
    let (labels, rules) = (labels.join(","), ["{alert: A, expr: up}"; 500].join(","));
    let found = read(&format!("groups: [{{name: g, labels: {{{labels}}}, rules: [{rules}]}}]"));
    assert!(found.unwrap_err().contains("take more than 32 MiB"));
}

#[test]
fn a_long_chain_of_else_if_is_read_or_rejected_without_a_stack_overflow() {
    let chain = |count| {
        let summary = format!("{{{{if 1}}}}{}{{{{end}}}}", "{{else if 1}}".repeat(count));
        read(&format!(
            "groups: [{{name: g, rules: [{{alert: A, expr: up, annotations: {{s: '{summary}'}}}}]}}]"
        ))
    };
    assert!(chain(998).is_ok());
    assert!(chain(9_000).unwrap_err().contains("at most 1000 actions"));
}
