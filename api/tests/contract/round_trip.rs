//! Tests of writing back a resource as the API returned it.

use serde_json::{Value, json};

use crate::support::{App, RESOURCES};

/// Returns a declaration for each check kind, with every key set.
fn declarations() -> Vec<Value> {
    let checks = [
        json!({"http": {"url": "http://127.0.0.1:9/", "method": "POST", "body": "a", "status": [200, "300-301"],
            "headers": {"X-A": "b"}, "json_path": "$.a", "equals": [1], "follow_redirects": 2, "min_days": 3}}),
        json!({"tcp": {"address": "127.0.0.1:9", "send": "a\n", "expect": "b"}}),
        json!({"icmp": {"host": "127.0.0.1", "count": 1, "max_loss_percent": 5.5}}),
        json!({"dns": {"name": "localhost", "type": "AAAA", "expect": ["::1"]}}),
        json!({"tls": {"address": "127.0.0.1:9", "server_name": "a", "min_days": 2}}),
        json!({"host": {"node": "n9"}}),
        json!({"push": {"ttl": "90s"}}),
    ];
    let whole = |check: Value| {
        let Some(name) = check.as_object().and_then(|check| check.keys().next()).cloned() else {
            panic!("a check")
        };
        json!({"type": "ENDPOINT", "name": name, "description": "of all\nsorts", "namespace": "web",
            "cluster_id": "c1", "labels": {"team": "Shop & Web"}, "region": "eu-1", "depends_on": ["a:b"],
            "depends_on_any": ["a:c", "a:d"],
            "interval": "1h", "timeout": "7s", "failures": 3, "successes": 4, "stale_after": "3h",
            "flapping": {"changes": 6, "window": "10m"}, "check": check,
            "thresholds": {"queue": {"critical": 9.5, "direction": "below", "hysteresis": 1, "for": "30s"}}})
    };
    checks.into_iter().map(whole).collect()
}

#[tokio::test]
async fn returned_resource_is_a_valid_unchanged_declaration() {
    let app = App::start().await;
    let least = json!({"type": "HOST", "name": "least", "check": {"push": {"ttl": "1h"}}});
    for declaration in declarations().into_iter().chain([least]) {
        let path = format!("{RESOURCES}/x:{}", declaration["name"].as_str().unwrap());
        let put = app.json("PUT", &path, &[], &declaration).await;
        assert_eq!(put.status, 201, "{}", put.text());
        let read = app.get(&path).await.json();
        for key in ["timeout", "failures", "successes", "stale_after", "flapping", "description"] {
            assert!(read.get(key).is_some(), "{key} is missing in {read}");
            if let Some(declared) = declaration.get(key) {
                assert_eq!(&read[key], declared, "{key}");
            }
        }
        for body in [&read, &put.json()] {
            let again = app.json("PUT", &path, &[], body).await;
            assert_eq!(again.json()["change"], "unchanged", "{} {body}", again.text());
        }
        let mut changed = read;
        changed["timeout"] = json!("6s");
        let changed = app.json("PUT", &path, &[], &changed).await.json();
        assert_eq!((&changed["change"], &changed["timeout"]), (&json!("changed"), &json!("6s")));
    }
}

#[tokio::test]
async fn unknown_key_is_still_rejected() {
    let app = App::start().await;
    app.declare("svc:a", json!({})).await;
    let path = format!("{RESOURCES}/svc:a");
    let mut read = app.get(&path).await.json();
    read["healthstatus"] = json!("HEALTHY");
    assert!(app.json("PUT", &path, &[], &read).await.problem(400).contains("healthstatus"));
}

#[tokio::test]
async fn problems_of_an_accepted_declaration_are_returned() {
    let app = App::start().await;
    let limits = json!({"type": "ENDPOINT", "check": {"tcp": {"address": "127.0.0.1:9"}}, "interval": "1h",
        "thresholds": {"cpu_usage_percent": {"warning": 5}}});
    let put = app.declare("x:a", limits).await;
    assert_eq!(put.status, 201, "{}", put.text());
    let problems = &app.get(&format!("{RESOURCES}/x:a")).await.json()["problems"];
    assert_eq!(problems[0]["pointer"], "/thresholds/cpu_usage_percent", "{problems}");
    assert!(problems[0]["detail"].as_str().unwrap().contains("never fires"), "{problems}");
}

#[tokio::test]
async fn labels_with_any_characters_are_declared_selected_and_exported() {
    let app = App::start().await;
    let key = "größe, \"ganz\" = groß";
    let value = "Shop & \"Web\", (alles)\n<b>";
    app.declare("svc:a", json!({"labels": {key: value, "team": "ü".repeat(1_024)}})).await;
    app.declare("svc:b", json!({"labels": {"team": "shop"}})).await;
    let ids = |selector: &str| {
        let selector: String = url::form_urlencoded::byte_serialize(selector.as_bytes()).collect();
        let app = &app;
        async move {
            let rows = app.get(&format!("{RESOURCES}?labels={selector}")).await.json();
            let rows = rows.as_array().unwrap_or_else(|| panic!("{rows}")).clone();
            rows.iter().map(|row| row["resource_id"].clone()).collect::<Vec<_>>()
        }
    };
    let quoted = |text: &str| format!("\"{}\"", text.replace('"', "\\\""));
    assert_eq!(ids(&format!("{}={}", quoted(key), quoted(value))).await, ["svc:a"]);
    assert_eq!(ids(&format!("!{}", quoted(key))).await, ["svc:b"]);
    assert_eq!(ids("team=shop").await, ["svc:b"]);
    let metrics = app.get("/metrics/resources?labels=team%3Dshop").await.text();
    assert!(metrics.contains("label_team=\"shop\""), "{metrics}");
    let metrics = app.get("/metrics/resources").await.text();
    let escaped = r#"="Shop & \"Web\", (alles)\n<b>""#;
    assert!(metrics.contains(escaped), "{metrics}");
    let too_long = json!({"labels": {"team": "ü".repeat(1_025)}});
    app.declare("svc:c", too_long).await.problem(400);
}

#[tokio::test]
async fn inline_secret_is_redacted_and_survives_a_round_trip() {
    let app = App::start().await;
    let path = format!("{RESOURCES}/x:a");
    let check = |url: &str, key: &str| json!({"http": {"url": url, "headers": {"X-Api-Key": key, "Accept": "text/html"}}});
    let declaration =
        |check: Value| json!({"type": "ENDPOINT", "name": "a", "interval": "1h", "check": check});
    let real = check("http://127.0.0.1:9/?token=t0ken", "k3y");
    let put = app.json("PUT", &path, &[], &declaration(real.clone())).await;
    assert_eq!(put.status, 201, "{}", put.text());
    let read = app.get(&path).await;
    let list = app.get(RESOURCES).await;
    for response in [&put, &read, &list] {
        assert!(
            !response.text().contains("k3y") && !response.text().contains("t0ken"),
            "{}",
            response.text()
        );
    }
    let mut read = read.json();
    assert_eq!(read["check"], check("http://127.0.0.1:9/?token=***", "***"));
    let stored = || async {
        let row = app.shards.get(&"x:a".parse().unwrap(), Default::default()).await.unwrap().value;
        row.unwrap().resource.spec.check.to_json()
    };

    assert_eq!(app.json("PUT", &path, &[], &read).await.json()["change"], "unchanged");
    read["timeout"] = json!("1s");
    assert_eq!(app.json("PUT", &path, &[], &read).await.json()["change"], "changed");
    read["timeout"] = json!("2s");
    let many = app.json("PUT", RESOURCES, &[], &json!([read])).await;
    assert_eq!(many.json()["changed"], 1, "{}", many.text());
    assert_eq!(stored().await, real);

    // A caller cannot obtain a secret by pointing the check at another host.
    read["check"] = check("http://127.0.0.2:9/", "***");
    let rejected = app.json("PUT", &path, &[], &read).await.problem(400);
    assert!(rejected.contains("/check/http/headers/X-Api-Key"), "{rejected}");
    let rejected = app.json("PUT", RESOURCES, &[], &json!([read])).await.problem(400);
    assert!(rejected.contains("/0/check/http/headers/X-Api-Key"), "{rejected}");
    assert_eq!(stored().await, real);
}

#[tokio::test]
async fn a_clone_gets_the_secret_of_its_original_only_for_the_same_server() {
    let app = App::start().await;
    let check = |url: &str, key: &str| json!({"http": {"url": url, "headers": {"X-Api-Key": key}}});
    let declaration = |url: &str, key: &str| json!({"type": "ENDPOINT", "name": "a", "interval": "1h", "check": check(url, key)});
    let original = declaration("http://127.0.0.1:9/a", "k3y");
    assert_eq!(app.json("PUT", &format!("{RESOURCES}/x:a"), &[], &original).await.status, 201);

    let path = format!("{RESOURCES}/x:b?clone_of=x:a");
    app.json("PUT", &path, &[], &declaration("http://127.0.0.2:9/b", "***")).await.problem(400);
    let put = app.json("PUT", &path, &[], &declaration("http://127.0.0.1:9/b", "***")).await;
    assert!(put.status == 201 && !put.text().contains("k3y"), "{}", put.text());
    let row = app.shards.get(&"x:b".parse().unwrap(), Default::default()).await.unwrap().value;
    assert_eq!(row.unwrap().resource.spec.check.to_json(), check("http://127.0.0.1:9/b", "k3y"));
}

#[tokio::test]
async fn redacted_secret_is_not_restored_for_another_agent() {
    let (app, path) = (App::start().await, format!("{RESOURCES}/x:a"));
    let declaration = json!({"type": "ENDPOINT", "name": "a", "probe_agent": "web1",
        "check": {"http": {"url": "http://127.0.0.1:9/", "headers": {"X-Api-Key": "k3y"}}}});
    assert_eq!(app.json("PUT", &path, &[], &declaration).await.status, 201);
    let mut read = app.get(&path).await.json();
    assert_eq!(app.json("PUT", &path, &[], &read).await.json()["change"], "unchanged");
    let query = json!({"query": r#"{ resource(id: "x:a") { probeAgent } }"#});
    let found = app.json("POST", "/graphql", &[], &query).await.json();
    assert_eq!(found["data"]["resource"]["probeAgent"], "web1");
    read["probe_agent"] = json!("web2");
    app.json("PUT", &path, &[], &read).await.problem(400);
    app.json("PUT", RESOURCES, &[], &json!([read])).await.problem(400);
}

#[tokio::test]
async fn a_new_id_that_differs_only_in_letter_case_is_accepted_with_a_warning() {
    let app = App::start().await;
    let declaration = json!({"type": "SERVICE", "name": "a", "check": {"push": {"ttl": "1h"}}});
    for (id, warns) in [("x:GitHub", false), ("x:git", false), ("x:github", true)] {
        let put = app.json("PUT", &format!("{RESOURCES}/{id}"), &[], &declaration).await;
        assert_eq!(put.status, 201);
        assert_eq!(put.text().contains("x:GitHub already exists"), warns, "{}", put.text());
    }
}
