//! Templates, from the configuration to the resource that a message declares. No test here opens a socket.

use std::collections::BTreeSet;

use bellwether_source_kafka as source_kafka;
use config::message_templates::Renderer;
use model::{Kinds, Labels, ResourceId, ResourceSpec, decode::Problem, kind::Kind};
use serde_json::{Value, json};

const DESCRIPTIONS: [Kind; 4] = kit::descriptions(&[
    checks::http::KIND,
    checks::exec::KIND,
    checks::host::KIND,
    source_kafka::KIND,
]);
const KINDS: Kinds = Kinds::new(&DESCRIPTIONS);

/// Returns the source of a configuration with these top-level templates, and these of its own.
fn source(templates: &Value, own: Option<Value>) -> Result<ResourceSpec, String> {
    let mut kafka = json!({"name": "p", "brokers": ["127.0.0.1:1"], "topic": "t"});
    if let Some(own) = own {
        kafka["templates"] = own;
    }
    let document = json!({
        "defaults": {"interval": "45s"}, "templates": templates,
        "sources": [{"kafka": kafka, "labels": {"team": "ops"}}],
    });
    let read = config::applied::read(
        &document,
        KINDS,
        &[],
        Default::default(),
        &BTreeSet::from(["api".into()]),
    );
    read.map(|mut applied| applied.resources.remove(0)).map_err(|all| show(&all))
}

fn show(all: &[Problem]) -> String {
    all.iter().map(|one| format!("{}: {}\n", one.pointer, one.detail)).collect()
}

/// Fills in a template with the same text for each variable.
fn render(template: &Value, text: &str) -> Result<ResourceSpec, String> {
    let source = source(&json!({"web": template}), None)?;
    let template = &source.check.document()["templates"]["web"];
    let identity = (&ResourceId::from_natural("r"), &Labels::default());
    let rendered = Renderer::new(&source, KINDS).render(template, identity, &|_| Some(text.into()));
    rendered.map_err(|all| show(&all))
}

fn web(check: &Value) -> Value {
    json!({"type": "CONTAINER", "name": "${name}", "check": check})
}

#[test]
fn a_source_gets_the_templates_that_it_lists_or_else_those_with_a_variable() {
    let templates = json!({
        "base": {"type": "CONTAINER", "name": "fixed", "url": "http://127.0.0.1/"},
        "web": {"use": "base", "name": "${name}"},
    });
    for (own, expected) in [(None, "web"), (Some(json!({"dind": {"use": "base"}})), "dind")] {
        let document = source(&templates, own).unwrap().check.document();
        let found = document["templates"].as_object().unwrap();
        assert_eq!(found.keys().collect::<Vec<_>>(), [expected]);
        assert_eq!(found[expected]["check"]["http"]["url"], "http://127.0.0.1/");
    }
}

#[test]
fn a_resource_has_the_defaults_the_labels_of_its_source_and_the_secrets_of_its_template() {
    let mut template =
        web(&json!({"http": {"url": "https://${a}:${b}/", "bearer_token_secret": "api"}}));
    template["labels"] = json!({"team": "${team}"});
    let spec = render(&template, "8").unwrap();
    assert_eq!((spec.interval.0, &**spec.labels.get("team").unwrap()), (45_000, "ops"));
    let check = spec.check.document();
    assert_eq!(
        (&check["url"], &check["bearer_token_secret"]),
        (&json!("https://8:8/"), &json!("api"))
    );
}

#[test]
fn the_text_of_a_message_stays_text() {
    let text = r#"${name}", "check": {"exec": {}}, é"#;
    let spec = render(&web(&json!({"http": {"url": "http://127.0.0.1/"}})), text).unwrap();
    assert_eq!((spec.name.as_str(), spec.check.kind()), (text, "http"));
}

#[test]
fn a_field_cannot_leave_its_part_of_the_target() {
    let template = web(&json!({"http": {"url": "http://${host}.test/${path}/health"}}));
    for text in ["a/", "a#", "a?", "a\\", "a@b", "a:1", "..", "%2e", "a b", "", "é", "${x}"] {
        let error = render(&template, text).unwrap_err();
        assert!(error.contains("the field `host` must be a name"), "{text}: {error}");
    }
}

#[test]
fn the_configuration_rejects_templates_that_expose_files_commands_or_secrets() {
    let http = |key: &str, value: Value| json!({"http": {"url": "https://127.0.0.1/", key: value}});
    for (check, expected) in [
        (http("bearer_token_secret", json!("${x}")), "variables are allowed only in"),
        (http("headers", json!({"A": {"secret": "${x}"}})), "variables are allowed only in"),
        (json!({"exec": {"command": "${x}"}}), "variables are allowed only in"),
        (http("ca_file", json!("ca.pem")), "only the configuration file may name files"),
        (http("bearer_token_secret", json!("other")), "has no `other`"),
        (http("headers", json!({"X-Api-Key": "1"})), "contains a secret"),
        (http("url", json!("http://${x/")), "no closing"),
        (json!({"host": {}}), "must name the node"),
        (json!({"kafka": {"brokers": ["127.0.0.1:1"], "topic": "t"}}), "is a source"),
    ] {
        let error = source(&json!({"web": web(&check)}), None).unwrap_err();
        assert!(error.contains("/templates/web") && error.contains(expected), "{check}: {error}");
    }
}

#[test]
fn any_messages_can_be_folded() {
    mutate::short("lifecycle_messages", 2_000, |bytes| {
        source_kafka::fuzzing::messages(bytes, KINDS);
    });
}
