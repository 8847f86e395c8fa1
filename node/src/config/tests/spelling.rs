//! Label values keep their spelling.

use super::*;

const WRITTEN: [&str; 9] = ["2.50", "0042", "1e3", "0x1F", "+7", "True", "true", "no", "12"];

fn labels() -> String {
    let pairs: Vec<_> =
        WRITTEN.iter().enumerate().map(|(n, value)| format!("l{n}: {value}")).collect();
    format!("{{{}}}", pairs.join(", "))
}

fn values(labels: &Value) -> Vec<String> {
    ::alerts::decode_labels(labels).unwrap().into_values().collect()
}

#[test]
fn label_values_of_the_configuration_keep_their_spelling_also_through_aliases() {
    let text = format!(
        "x-labels: &labels {}
templates: {{job: {{labels: *labels}}}}
resources:
- {{use: job, type: SERVICE, name: a, check: {{push: {{ttl: 1h}}}}, thresholds: {{labels: {{warning: 1.50}}}}}}
alerts: {{external_labels: *labels, monitoring_labels: {{<<: *labels}}}}
history:
  limits: {{labels: {{path: 1e3}}}}
  scrape_configs:
  - job_name: j
    static_configs: [{{targets: [], labels: *labels}}]
    relabel_configs: [{{regex: 2.50, target_label: v, replacement: 0042}}]
",
        labels()
    );
    let config = Files::new(&[("b.yaml", &text)]).load();
    let own: Vec<_> =
        config.resources[0].labels.iter().map(|(_, value)| value.to_string()).collect();
    assert_eq!(own, WRITTEN);
    let (alerts, job) =
        (&config.document["alerts"], &config.document["history"]["scrape_configs"][0]);
    for labels in [
        &alerts["external_labels"],
        &alerts["monitoring_labels"],
        &job["static_configs"][0]["labels"],
    ] {
        assert_eq!(values(labels), WRITTEN);
    }
    assert_eq!(
        job["relabel_configs"][0],
        json!({"regex": "2.50", "target_label": "v", "replacement": "0042"})
    );
}

#[test]
fn label_values_of_a_target_file_keep_their_spelling() {
    let read = |text: &str| config::prometheus::parse_yaml(text.as_bytes()).unwrap();
    assert_eq!(values(&read(&format!("- labels: {}", labels()))[0]["labels"]), WRITTEN);
    assert_eq!(values(&read(r#"[{"labels": {"v": 2.50}}]"#)[0]["labels"]), ["2.50"]);
}
