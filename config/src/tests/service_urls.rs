//! gRPC, WebSocket and NTP URLs next to a resource's name.

use super::*;

fn files(url: &str) -> Files {
    Files::new(&[("b.yaml", &format!("resources: [{{type: SERVICE, name: a, url: \"{url}\"}}]\n"))])
}

#[test]
fn scheme_selects_the_kind() {
    for (url, check) in [
        ("grpc://a:50051", json!({"grpc": {"address": "a:50051"}})),
        (
            "GRPCS://a/shop.Orders",
            json!({"grpc": {"address": "a:443", "service": "shop.Orders", "tls": true}}),
        ),
        (" WSS://a/Feed?x=1", json!({"websocket": {"url": "wss://a/Feed?x=1"}})),
        ("ws://a", json!({"websocket": {"url": "ws://a"}})),
        ("ntp://[::1]/", json!({"ntp": {"address": "[::1]:123"}})),
    ] {
        assert_eq!(files(url).load().value.resources[0].check.to_json(), check);
    }
}

#[test]
fn invalid_url_gets_one_error_that_does_not_repeat_it() {
    for (url, expected) in [
        ("grpc://a", "has no port"),
        ("grpcs://me:s3cret@a", "a password"),
        ("wss://me:s3cret@a", "a password"),
        ("ntp://a/s3cret", "has a path"),
        ("ntp://a:0", "1 to 65535"),
    ] {
        let problems = files(url).problems();
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert!(problems[0].contains(expected) && !problems[0].contains("s3cret"), "{problems:?}");
    }
}

#[test]
fn short_default_interval_does_not_apply_to_ntp() {
    for (default, own, expected) in [("5s", "", 64), ("5m", "", 300), ("5m", ", interval: 8s", 8)] {
        let text = format!(
            "defaults: {{interval: {default}}}\nresources: [{{type: SERVICE, name: a, url: 'ntp://a'{own}}}]\n"
        );
        let interval = Files::new(&[("b.yaml", &text)]).load().value.resources[0].interval;
        assert_eq!(interval, model::Millis::from_secs(expected), "{text}");
    }
}
