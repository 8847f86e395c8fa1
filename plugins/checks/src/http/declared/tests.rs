use model::{
    CheckSpec, Kinds,
    decode::{Problem, Problems},
    kind::Kind,
    spec::{Defaults, Origin, SpecDecoder},
};
use serde_json::{Value, json};

use super::HttpCheck;
use crate::tls::TlsCheck;

const KINDS: Kinds = Kinds::new(&[Kind::of::<HttpCheck>(), Kind::of::<TlsCheck>()]);

fn read(origin: Origin, check: &Value) -> Result<(CheckSpec, Vec<Problem>), Vec<String>> {
    let decoder = SpecDecoder {
        kinds: KINDS,
        defaults: &Defaults::default(),
        origin,
        node: "n1",
        region: None,
        secrets: &["shop".to_owned()].into(),
    };
    let problems = Problems::default();
    let declaration = json!({"type": "ENDPOINT", "name": "x", "check": check});
    let spec = decoder.decode(&declaration, "", None, &problems);
    let found = problems.into_vec().into_iter().map(|p| format!("{}: {}", p.pointer, p.detail));
    spec.map(|spec| (spec.check.clone(), spec.warnings(KINDS))).ok_or_else(|| found.collect())
}

fn http(keys: &Value) -> CheckSpec {
    read(Origin::Config, &json!({ "http": keys }))
        .unwrap_or_else(|problems| panic!("{problems:?}"))
        .0
}

fn with(base: &Value, more: &Value) -> Value {
    let mut whole = base.clone();
    whole.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    whole
}

#[test]
fn check_round_trips_through_json() {
    for document in [
        json!({"http": {"url": "https://10.0.0.1/", "server_name": "shop.example",
            "headers": {"Accept": "text/html", "X-Api-Key": {"secret": "shop"}},
            "basic_auth": {"username": "jörg", "password_secret": "shop"},
            "proxy_url": "http://proxy:3128", "equals": [1, null], "json_path": "$.a",
            "proxy_auth": {"username": "me", "password_file": "p"},
            "client_cert_file": "me.pem", "client_key_file": "me.key"}}),
        json!({"tls": {"address": "mail:25", "min_days": 14, "starttls": "smtp", "client_cert_file": "me.pem"}}),
    ] {
        assert_eq!(read(Origin::Config, &document).unwrap().0.to_json(), document);
    }
}

#[test]
fn one_status_may_be_written_in_several_ways() {
    let check =
        http(&json!({"url": "http://a/", "status": [200, "301", "400 - 404"], "method": "head"}));
    assert_eq!(check.document()["status"], json!(["200", "301", "400-404"]));
    assert_eq!(check.document()["method"], "HEAD");
    for invalid in [json!([99]), json!(["300-200"]), json!(["ok"]), json!([200.5]), json!([null])] {
        assert!(
            read(Origin::Config, &json!({"http": {"url": "http://a/", "status": invalid}}))
                .is_err()
        );
    }
}

#[test]
fn equivalent_checks_have_one_canonical_form() {
    let plain = http(&json!({"url": "https://a/", "client_cert_file": "me.pem"}));
    let both =
        json!({"url": "https://a/", "client_cert_file": "me.pem", "client_key_file": "me.pem"});
    assert_eq!(http(&both), plain);
    for equals in [json!([]), json!({}), json!(false)] {
        let check = http(&json!({"url": "http://a/", "json_path": "$.a", "equals": equals}));
        assert_eq!(check.document()["equals"], equals);
    }
}

#[test]
fn all_invalid_headers_are_reported_at_once() {
    let headers = json!({"Bad Name": "x", "Authorization": "Bearer y"});
    let problems = read(Origin::Config, &json!({"http": {"url": "http://a/", "headers": headers}}))
        .unwrap_err();
    assert_eq!(problems.len(), 2, "{problems:?}");
}

#[test]
fn conflicting_or_forbidden_keys_are_rejected() {
    let password = json!({"username": "me", "password_secret": "shop"});
    for (origin, more, wrong) in [
        (Origin::Config, json!({"basic_auth": {"username": "me"}}), "basic_auth"),
        (
            Origin::Config,
            json!({"basic_auth": {"username": "a:b", "password_secret": "shop"}}),
            "basic_auth/username",
        ),
        (
            Origin::Config,
            json!({"basic_auth": password, "bearer_token_secret": "shop"}),
            "basic_auth",
        ),
        (Origin::Config, json!({"proxy_auth": password}), "proxy_auth"),
        (Origin::Config, json!({"proxy_url": "http://a:b@proxy:1"}), "proxy_url"),
        (Origin::Config, json!({"proxy_url": "socks5://proxy:1"}), "proxy_url"),
        (Origin::Config, json!({"client_key_file": "me.key"}), "client_key_file"),
        (Origin::Config, json!({"headers": {"X-Api-Key": {}}}), "headers/X-Api-Key"),
        (
            Origin::Config,
            json!({"headers": {"authorization": "Basic eA=="}}),
            "headers/authorization",
        ),
        (
            Origin::Config,
            json!({"headers": {"Authorization": {"secret": "shop"}}, "bearer_token_secret": "shop"}),
            "headers",
        ),
        (Origin::Config, json!({"equals": 1}), "equals"),
        (Origin::Api, json!({"client_cert_file": "me.pem"}), "client_cert_file"),
    ] {
        let keys = with(&json!({"url": "https://shop.example/"}), &more);
        let problems = read(origin, &json!({ "http": keys })).unwrap_err();
        let at = format!("/check/http/{wrong}: ");
        assert!(problems.len() == 1 && problems[0].starts_with(&at), "{more}: {problems:?}");
    }
}

#[test]
fn secret_names_are_suggested_only_for_the_configuration_file() {
    for more in [
        json!({"bearer_token_secret": "shap"}),
        json!({"basic_auth": {"username": "me", "password_secret": "shap"}}),
        json!({"headers": {"X-Api-Key": {"secret": "shap"}}}),
    ] {
        let document = json!({"http": with(&json!({"url": "https://shop.example/"}), &more)});
        for (origin, is_listed) in [(Origin::Config, true), (Origin::Api, false)] {
            let problems = read(origin, &document).unwrap_err();
            assert!(problems.len() == 1 && problems[0].contains("`shap`"), "{problems:?}");
            assert_eq!(problems[0].contains("`shop`"), is_listed, "{problems:?}");
        }
    }
}

#[test]
fn redacted_value_is_not_restored_for_another_server() {
    let key = json!({"X-Api-Key": "k3y"});
    let previous = http(&json!({"url": "https://shop.example/", "headers": key}));
    for (more, is_kept) in [
        (json!({"url": "https://shop.example/other"}), true),
        (json!({"url": "https://evil.example/"}), false),
        (json!({"url": "http://shop.example/"}), false),
        (json!({"verify": false}), false),
        (json!({"proxy_url": "http://evil.example:3128"}), false),
        (json!({"server_name": "evil.example"}), false),
        (json!({"headers": {"X-Api-Key": "***", "Host": "evil.example"}}), false),
        (json!({"headers": {"X-Other-Key": "***"}}), false),
    ] {
        let mut again = http(&with(&KINDS.redacted(&previous)["http"], &more));
        let retained = KINDS.restore_redacted(&mut again, Some(&previous));
        assert_eq!(retained.is_ok(), is_kept, "{more}: {retained:?}");
    }
}

/// Returns the keys that have warnings in an accepted check.
fn wrong(check: &Value) -> Vec<String> {
    let read = read(Origin::Config, check);
    let (_, concerns) =
        read.unwrap_or_else(|problems| panic!("the check must be accepted: {check}: {problems:?}"));
    concerns.into_iter().map(|problem| problem.pointer).collect()
}

#[test]
fn setting_that_never_works_gets_a_warning_at_its_key() {
    let site = "https://shop.example/";
    for (check, key) in [
        (json!({"url": "http://shop.example:99999/"}), "url"),
        (json!({"url": "http://127.0.0.256/"}), "url"),
        (json!({"url": "http://[::1/"}), "url"),
        (json!({"url": "http://shop.example/", "min_days": 14}), "min_days"),
        (json!({"url": site, "verify": false, "ca_file": "ca.pem"}), "ca_file"),
        (json!({"url": site, "headers": {"Connection": "close"}}), "headers/Connection"),
        (json!({"url": site, "method": "HEAD", "body_contains": "ok"}), "body_contains"),
        (json!({"url": site, "method": "HEAD", "json_path": "$.a"}), "json_path"),
        (
            json!({"url": site, "method": "HEAD", "assert": [{"header": "Age", "below": 9}, {"body": {"not_contains": "a"}}]}),
            "assert/1",
        ),
        (json!({"url": site, "status": [204], "body_regex": "ok"}), "body_regex"),
        (json!({"url": site, "status": [301, 302], "follow_redirects": 3}), "status"),
        (json!({"url": site, "status": ["100-199"]}), "status"),
    ] {
        assert_eq!(wrong(&json!({"http": check})), [format!("/check/http/{key}")], "{check}");
    }
    for (check, key) in [
        (json!({"address": "shop.example:443", "server_name": "*.example"}), "server_name"),
        (json!({"address": "shop.example:443", "server_name": "a.example:443"}), "server_name"),
        (json!({"address": "shop..example:443"}), "address"),
        (json!({"address": "a:443", "verify": false, "ca_file": "ca.pem"}), "ca_file"),
    ] {
        assert_eq!(wrong(&json!({"tls": check})), [format!("/check/tls/{key}")], "{check}");
    }
}

#[test]
fn working_check_has_no_warnings() {
    for check in [
        json!({"http": {"url": "http://shop.example/", "min_days": 14, "follow_redirects": 1}}),
        json!({"http": {"url": "https://müller.example/", "status": ["200-399"], "follow_redirects": 1}}),
        json!({"http": {"url": "https://[::1]:8443/", "method": "HEAD", "status": [204]}}),
        json!({"http": {"url": "http://shop.example/", "verify": false}}),
        json!({"tls": {"address": "[::1]:443", "server_name": "müller.example"}}),
        json!({"tls": {"address": "db_1.example.:5432"}}),
    ] {
        assert_eq!(wrong(&check), [""; 0], "{check}");
    }
}
