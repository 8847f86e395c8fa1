//! Tests of nested declarations, and of reserved ids and names.

use model::{CheckSpec, Owner, ResourceSpec, ResourceType, check::RunsOn};
use raft::{Precondition, Registration};
use serde_json::{Value, json};

use super::SecuredNode;
use crate::support::{RESOURCES, TestResponse, push_declaration};

/// An operator of the team `red`, in a cluster with the agents `red1` and `blue1`.
struct Operator {
    node: SecuredNode,
    token: String,
}

impl Operator {
    async fn start() -> Self {
        let node = SecuredNode::start().await;
        let token =
            node.token(json!({"role": "operator", "selector": "org.team=red,env!=prod"})).await.0;
        let operator = Self { node, token };
        operator.store("agent:red1", "agent", "red").await;
        operator.store("agent:blue1", "agent", "blue").await;
        operator
    }

    /// Stores a resource without the API's checks, as an enrolment or an earlier version does.
    async fn store(&self, id: &str, kind: &str, team: &str) {
        let spec = ResourceSpec {
            check: CheckSpec::new(kind, &json!({}), RunsOn::Anywhere),
            labels: [("org.team", Box::from(team))].into_iter().collect(),
            ..ResourceSpec::fed(id.parse().unwrap(), ResourceType::Service, id, "")
        };
        let registration =
            Registration { spec, owner: Owner::Api, precondition: Precondition::None };
        self.node.both.rest.shards.declare(registration, None).await.unwrap();
    }

    async fn put(&self, id: &str, body: Value) -> TestResponse {
        self.node.send_as(&self.token, "PUT", &format!("{RESOURCES}/{id}"), body).await
    }

    async fn claim(&self, id: &str) -> TestResponse {
        self.put(id, push_declaration("job", json!({"labels": {"org.team": "red"}}))).await
    }
}

fn source(name: &str, check: &Value) -> Value {
    json!({"id": format!("source:{name}"), "type": "SERVICE", "name": name, "labels": {"org.team": "red"}, "check": check})
}

/// Returns the source `feed`, whose template has this key.
fn with_template(key: &str, value: Value) -> Value {
    let mut template =
        json!({"type": "ENDPOINT", "name": "${name}", "check": {"tcp": {"address": "${name}:80"}}});
    template[key] = value;
    source("feed", &json!({"kafka": {"templates": {"vm": template}}}))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_template_may_use_only_agents_in_scope_on_every_path() {
    let red = Operator::start().await;
    let foreign = with_template("probe_agent", json!("blue1"));
    for (method, path, body, status) in [
        ("PUT", format!("{RESOURCES}/source:feed"), foreign.clone(), 403),
        ("PUT", RESOURCES.to_owned(), json!([foreign]), 409),
        ("PUT", format!("{RESOURCES}?dry_run=true"), json!([foreign]), 409),
        ("POST", "/api/v1/checks/test".to_owned(), foreign.clone(), 403),
    ] {
        let response = red.node.send_as(&red.token, method, &path, body).await;
        assert_eq!(response.status, status, "{path}: {}", response.text());
        assert!(response.text().contains("the template `vm`: agent:blue1"), "{}", response.text());
    }
    assert_eq!(
        red.put("source:feed", with_template("probe_agent", json!("red1"))).await.status,
        201
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_template_that_cannot_be_checked_is_rejected() {
    let red = Operator::start().await;
    let response = red.put("source:feed", with_template("probe_agent", json!("${agent}"))).await;
    assert!(response.problem(400).contains("/templates/vm/probe_agent"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_template_cannot_set_a_label_of_the_selector_under_any_spelling() {
    let red = Operator::start().await;
    for (key, status) in [("env", 403), ("org_team", 403), ("tier", 201)] {
        let response =
            red.put("source:feed", with_template("labels", json!({key: "${value}"}))).await;
        assert_eq!(response.status, status, "{}", response.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_whose_target_decides_the_labels_needs_a_token_without_a_selector() {
    let red = Operator::start().await;
    let response = red.put("source:farm", source("farm", &json!({"flock": {}}))).await;
    assert!(response.problem(403).contains("does not decide the label"));
}

#[tokio::test(flavor = "multi_thread")]
async fn built_in_ids_are_reserved_unless_they_are_already_stored() {
    let red = Operator::start().await;
    for id in ["agent:red1", "agent:later", "source:later", "action:restart:4"] {
        assert!(red.claim(id).await.problem(400).contains("is reserved"), "{id}");
    }
    red.store("agent:jenkins", "tcp", "red").await;
    assert_eq!(red.claim("agent:jenkins").await.status, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_that_the_agents_and_sources_of_others_declare_are_reserved() {
    let red = Operator::start().await;
    red.store("source:east", "flock", "blue").await;
    let spec = ResourceSpec {
        labels: [("account", Box::from("1234"))].into_iter().collect(),
        ..ResourceSpec::fed("volume:1234:v-1".parse().unwrap(), ResourceType::Service, "v", "f")
    };
    let owner = Owner::Source("source:east".into());
    let registration = Registration { spec, owner, precondition: Precondition::None };
    red.node.both.rest.shards.declare(registration, None).await.unwrap();
    for id in ["host:blue1", "cluster:east", "node:east:n4", "instance:1234:i-1", "budget:east:a"] {
        assert!(red.claim(id).await.problem(403).contains("is reserved"), "{id}");
    }
    for id in
        ["host:red1", "service:east", "endpoint:east:web", "node:west:n4", "vpn:office:berlin"]
    {
        assert_eq!(red.claim(id).await.status, 201, "{id}");
    }
    for kind in ["subnet", "nat", "vpn"] {
        for id in [format!("{kind}:1234:{kind}-0a1b2c3d"), format!("{kind}:1234:us-east1:main")] {
            assert!(red.claim(&id).await.problem(403).contains("is reserved"), "{id}");
        }
        assert_eq!(red.claim(&format!("{kind}:1234:berlin-office")).await.status, 201, "{kind}");
    }
    red.put("source:east:web", source("east:web", &json!({"kafka": {}}))).await.problem(400);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_names_of_pauses_and_of_kubernetes_windows_are_reserved() {
    let red = Operator::start().await;
    for (name, status) in [
        ("paused:agent:blue1", 400),
        ("bellwether.dev:source:east@web:night", 400),
        ("paused:agent:red1", 200),
    ] {
        let path = format!("/api/v1/infrastructure/maintenance/{name}");
        let window = json!({"resource_ids": ["agent:red1"], "ends_at": "2999-01-01T00:00:00Z"});
        assert_eq!(
            red.node.send_as(&red.token, "PUT", &path, window).await.status,
            status,
            "{name}"
        );
    }
}
