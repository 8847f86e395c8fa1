//! Tests against a mock. The integration area `prometheus` compares the labels with those of Prometheus.

use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};

use super::*;
use crate::{
    scrape::discovery::{Discovered, tests::serve},
    settings::testing::{job, section},
};

fn instance(address: &str) -> Value {
    json!({"Node": {"Node": "n1", "Address": "192.0.2.1", "Datacenter": "dc1", "Meta": {"rack-id": "7"}},
        "Service": {"ID": "web-1", "Address": address, "Port": 80, "Tags": ["a", "b"], "Meta": null},
        "Checks": [{"CheckID": "serf", "Status": "passing"}, {"CheckID": "http", "Status": "warning"}]})
}

#[tokio::test]
async fn only_services_with_the_tags_are_requested_and_instances_get_meta_labels() {
    let (url, requests) = serve(|target| {
        if target.contains("catalog") {
            json!({"web": ["a", "b"], "db": null})
        } else {
            json!([instance("2001:db8::1")])
        }
    });
    let config = json!({"server": url, "path_prefix": "/consul/", "datacenter": "dc1", "tags": ["a"],
        "node_meta": {"rack-id": "7"}, "allow_stale": false});
    let mut found = Discovered::default();
    found.refresh("j", &job(json!({"consul_sd_configs": [config]})).discoveries, None).await;
    assert_eq!(
        *requests.lock(),
        [
            "/consul/v1/catalog/services?dc=dc1&node-meta=rack-id%3A7",
            "/consul/v1/health/service/web?dc=dc1&node-meta=rack-id%3A7&tag=a",
        ]
    );
    let expected = Labels::of([
        (ADDRESS, "[2001:db8::1]:80"),
        ("__meta_consul_address", "192.0.2.1"),
        ("__meta_consul_dc", "dc1"),
        ("__meta_consul_health", "warning"),
        ("__meta_consul_metadata_rack_id", "7"),
        ("__meta_consul_node", "n1"),
        ("__meta_consul_service", "web"),
        ("__meta_consul_service_address", "2001:db8::1"),
        ("__meta_consul_service_id", "web-1"),
        ("__meta_consul_service_port", "80"),
        ("__meta_consul_tags", ",a,b,"),
    ]);
    assert_eq!(found.targets().collect::<Vec<_>>(), [&expected]);
}

#[tokio::test]
async fn a_failure_for_one_service_retains_the_targets_of_all() {
    let database = Arc::new(Mutex::new(json!([instance("192.0.2.9")])));
    let served = Arc::clone(&database);
    let (url, _) =
        serve(
            move |target| {
                if target.contains("/db") { served.lock().clone() } else { json!([instance("")]) }
            },
        );
    let config = json!({"server": url, "services": ["web", "db"]});
    let discoveries = job(json!({"consul_sd_configs": [config]})).discoveries;
    let mut found = Discovered::default();
    found.refresh("j", &discoveries, None).await;
    for broken in [Value::Null, json!({}), json!([{}])] {
        *database.lock() = broken;
        found.0[0].due = None;
        found.refresh("j", &discoveries, None).await;
        let addresses: Vec<_> = found.targets().map(|target| target.get(ADDRESS)).collect();
        assert_eq!(addresses, ["192.0.2.9:80", "192.0.2.1:80"]);
        assert!(found.error().is_some_and(|error| error.contains("service db")));
    }
}

#[tokio::test]
async fn no_instances_are_an_error_if_even_the_service_consul_is_hidden() {
    for (catalog, is_error) in [(json!({}), true), (json!({"consul": []}), false)] {
        let (url, _) = serve(
            move |target| if target.contains("catalog") { catalog.clone() } else { json!([]) },
        );
        for config in [json!({"server": url}), json!({"server": url, "services": ["web"]})] {
            let mut found = Discovered::default();
            found
                .refresh("j", &job(json!({"consul_sd_configs": [config]})).discoveries, None)
                .await;
            assert_eq!(found.error().is_some_and(|error| error.contains("ACLs")), is_error);
        }
    }
}

#[test]
fn acls_and_a_missing_leader_make_an_empty_result_incomplete() {
    for (name, value, expected) in [
        ("x-consul-results-filtered-by-acls", "true", true),
        ("x-consul-knownleader", "false", true),
        ("x-consul-knownleader", "true", false),
    ] {
        let mut headers = HeaderMap::new();
        headers.insert(name, HeaderValue::from_static(value));
        assert_eq!(incompleteness(&headers).is_some(), expected, "{name}: {value}");
    }
}

#[test]
fn a_server_that_is_no_plain_http_address_is_rejected() {
    for server in ["unix:///run/consul.sock", "ann:k3y@consul.example:8500", "consul.example:port"]
    {
        let job = json!({"job_name": "j", "consul_sd_configs": [{"server": server}]});
        let (_, problems) = section(&json!({"scrape_configs": [job]}));
        assert!(problems.concat().contains("expected a host and port"), "{server}: {problems:?}");
    }
}
