//! `history:`.

use super::*;

#[test]
fn each_example_of_the_manual_is_a_configuration() {
    let page = include_str!("../../../../docs/history.md");
    let examples: Vec<&str> =
        page.split("```yaml\n").skip(1).filter_map(|rest| rest.split("```").next()).collect();
    assert_eq!(examples.len(), 3);
    for example in examples {
        Files::new(&[("b.yaml", example)]).load();
    }
}

#[test]
fn a_mistake_is_named_with_its_line() {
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
