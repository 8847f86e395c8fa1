//! Tests that GraphQL returns the same data as REST, with the same permissions and within its limits.

mod socket;

use serde_json::{Value, json};

use crate::{
    access::SecuredNode,
    support::{App, RESOURCES, push_declaration},
};

async fn post_query(app: &App, query: &str) -> Value {
    app.json("POST", "/graphql", &[], &json!({"query": query})).await.json()
}

#[tokio::test]
async fn the_schema_in_the_repository_is_the_one_that_is_served() {
    let served = App::start().await.get("/graphql").await.text();
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/schema.graphql");
    if std::env::var_os("BELLWETHER_UPDATE").is_some() {
        std::fs::write(path, &served).unwrap();
    }
    let stored = std::fs::read_to_string(path).unwrap();
    assert!(stored == served, "api/schema.graphql is out of date; run `make fix`");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_follows_redundant_dependencies_in_both_directions() {
    let app = App::start().await;
    for id in ["a", "b"] {
        app.declare(id, json!({})).await;
    }
    app.declare("web", json!({"depends_on_any": ["a", "b"]})).await;
    let query =
        r#"{ resource(id: "b") { dependents { id dependsOn { id } dependsOnAny { id } } } }"#;
    let web = json!({"id": "web", "dependsOn": [], "dependsOnAny": [{"id": "a"}, {"id": "b"}]});
    assert_eq!(post_query(&app, query).await, json!({"data": {"resource": {"dependents": [web]}}}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_follows_dependencies_and_pages_as_rest_does() {
    let app = App::start().await;
    app.declare("db", json!({})).await;
    for id in ["a", "b", "c"] {
        app.declare(id, json!({"depends_on": ["db"]})).await;
    }
    app.report("db", "critical", json!({"cpu_usage_percent": 7})).await;
    let query = r#"{ resource(id: "db") { healthStatus metrics { cpuUsagePercent } dependentCount
        dependents(first: 2) { id dependsOn { id } } events(after: 1) { previousStatus } } none: resource(id: "x") { id } }"#;
    let child = |id| json!({"id": id, "dependsOn": [{"id": "db"}]});
    let wanted = json!({"healthStatus": "CRITICAL", "metrics": {"cpuUsagePercent": 7.0}, "dependentCount": 3,
        "dependents": [child("a"), child("b")], "events": [{"previousStatus": "UNKNOWN"}]});
    assert_eq!(post_query(&app, query).await, json!({"data": {"resource": wanted, "none": null}}));

    let first = post_query(&app, "{ resources(first: 3) { next } }").await;
    let next = first["data"]["resources"]["next"].as_str().unwrap();
    assert_eq!(
        app.get(&format!("{RESOURCES}?continue={next}")).await.json()[0]["resource_id"],
        "db"
    );
    let query = format!(
        r#"{{ resources(after: "{next}", filter: {{healthStatus: [WARNING, CRITICAL]}}) {{ nodes {{ id }} next }} }}"#
    );
    assert_eq!(
        post_query(&app, &query).await["data"]["resources"],
        json!({"nodes": [{"id": "db"}], "next": null})
    );

    let invalid = post_query(&app, r#"{ resources(filter: {labels: "a b"}) { next } }"#).await;
    assert_eq!(invalid["errors"][0]["extensions"]["status"], 400, "{invalid}");
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_queries_are_rejected_before_execution() {
    let app = App::start().await;
    let nested = |field: &str, times| {
        format!("{{ resource(id: \"a\") {{ {} id {} }} }}", field.repeat(times), "}".repeat(times))
    };
    let aliases = |field: &str, count| -> String {
        (0..count).map(|n| format!("a{n}: {field} ")).collect::<Vec<_>>().concat()
    };
    let doubling: String =
        (0..40).map(|n| format!("fragment f{n} on Query {{ ...f{0} ...f{0} }}", n + 1)).collect();
    for (query, reason) in [
        (nested("suppressedBy {", 20), "too deep"),
        (nested("dependents(first: 1000) {", 12), "too complex"),
        ("{ resources(first: 1000) { nodes { uptime { to } } } }".to_owned(), "too complex"),
        (
            format!("{{ __schema {{ types {{ fields {{ {} }} }} }} }}", aliases("name", 300)),
            "too complex",
        ),
        (
            format!(
                "{{ ...s }} fragment s on Query {{ __schema {{ types {{ {} }} }} }}",
                aliases("kind", 900)
            ),
            "too complex",
        ),
        (
            format!(
                r#"{{ __type(name: "Resource") {{ {} }} }}"#,
                "fields { type { ofType { ofType { ofType { fields { ".to_owned()
                    + &aliases("name", 900)
                    + "} } } } } }"
            ),
            "too complex",
        ),
        (
            format!(
                r#"query($n: String! = "Resource") {{ __type(name: $n) {{ fields {{ {} }} }} }}"#,
                aliases("name", 900)
            ),
            "too complex",
        ),
        (format!("{{ maintenance {{ {} }} }}", aliases("name", 600)), "too complex"),
        (
            format!(
                "{{ resources(first: 50) {{ nodes {{ uptime {{ {} }} }} }} }}",
                aliases("to", 200)
            ),
            "too complex",
        ),
        (format!("{{ resources {{ nodes {{ {}: id }} }} }}", "a".repeat(200)), "an alias"),
        (
            format!("{{ ...f0 }} {doubling} fragment f40 on Query {{ __typename }}"),
            "expanding its fragments",
        ),
        ("{ ...a } fragment a on Query { ...a }".to_owned(), "expanding its fragments"),
        (format!("{{ resource(id: {}) {{ id }} }}", "[".repeat(20_000)), "brackets"),
        (
            format!("{{ resource(id: {}1{}) {{ id }} }}", "[".repeat(250), "]".repeat(250)),
            "nvalid value",
        ),
        (format!("{{ {} }}", "a: __typename ".repeat(5)), "expanding its fragments"),
        (
            "subscription { ...a } fragment a on Subscription { watch { kind } }".to_owned(),
            "one field",
        ),
        (format!("{{ {} }}", "__typename ".repeat(4_000)), "bytes"),
    ] {
        let response = post_query(&app, &query).await;
        let message = response["errors"][0]["message"].as_str().unwrap_or_default();
        assert!(message.contains(reason), "{query:.60}: {response}");
    }
    app.json("POST", "/graphql", &[], &json!([{"query": "{ __typename }"}])).await.problem(400);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_introspection_query_of_clients_and_code_generators_is_within_the_limit() {
    let reference = format!("{}kind name{}", "kind name ofType { ".repeat(9), " }".repeat(9));
    let query = format!(
        "query IntrospectionQuery {{ __schema {{ description
            queryType {{ name kind }} mutationType {{ name kind }} subscriptionType {{ name kind }} types {{ ...Full }}
            directives {{ name description isRepeatable locations args(includeDeprecated: true) {{ ...Input }} }} }} }}
        fragment Full on __Type {{ kind name description specifiedByURL isOneOf
            fields(includeDeprecated: true) {{ name description args(includeDeprecated: true) {{ ...Input }}
                type {{ ...Ref }} isDeprecated deprecationReason }}
            inputFields(includeDeprecated: true) {{ ...Input }} interfaces {{ ...Ref }} possibleTypes {{ ...Ref }}
            enumValues(includeDeprecated: true) {{ name description isDeprecated deprecationReason }} }}
        fragment Input on __InputValue {{ name description type {{ ...Ref }} defaultValue isDeprecated deprecationReason }}
        fragment Ref on __Type {{ {reference} }}"
    );
    let response = post_query(&App::start().await, &query).await;
    assert_eq!(response["data"]["__schema"]["queryType"]["name"], "Query", "{response:.300}");
}

#[tokio::test(flavor = "multi_thread")]
async fn roles_and_selectors_hold_for_each_field() {
    let node = SecuredNode::start().await;
    let (admin, _) = node.token(json!({"role": "admin"})).await;
    let (shop, _) = node.token(json!({"role": "viewer", "selector": "team=shop"})).await;
    for (id, team, parents) in [
        ("db", "data", json!([])),
        ("cart", "shop", json!(["db"])),
        ("wiki", "office", json!(["cart"])),
    ] {
        let declared =
            push_declaration(id, json!({"labels": {"team": team}, "depends_on": parents}));
        node.send_as(&admin, "PUT", &format!("{RESOURCES}/{id}"), declared).await;
    }
    let query = json!({"query": r#"{ resources(first: 10) { nodes { id dependsOn { id } dependents { id } dependentCount } }
        resource(id: "db") { id } }"#});
    node.send_as("", "POST", "/graphql", query.clone()).await.problem(401);
    let seen = node.send_as(&shop, "POST", "/graphql", query).await.json();
    let cart = json!({"id": "cart", "dependsOn": [], "dependents": [], "dependentCount": 0});
    assert_eq!(seen["data"]["resources"]["nodes"], json!([cart]), "{seen}");
    assert!(seen["data"]["resource"].is_null());
}
