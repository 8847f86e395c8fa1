//! Database URLs in files: their precedence among checks and templates, and the lines of their errors.

use serde_json::Value;

use super::*;

const SECRET: &str = "secrets: {p: {file: p}}\n";

fn files(text: &str) -> Files {
    Files::new(&[("b.yaml", &format!("{SECRET}{text}")), ("p", "secret\n")])
}

/// Returns the checks of the expanded document.
fn checks(text: &str) -> Vec<Value> {
    let loaded = files(text).load();
    assert_eq!((&loaded.ineffective[..], &loaded.notes[..]), (&[][..], &[][..]));
    let resources = loaded.document["resources"].as_array().unwrap();
    resources.iter().map(|resource| resource["check"].clone()).collect()
}

#[test]
fn url_is_merged_with_the_check_and_a_bare_address_stays_tcp() {
    let found = checks(
        "resources:\n\
         - {type: DATABASE, name: a, url: \"postgres://mon@a/orders\", check: {postgres: {password_secret: p}}}\n\
         - {type: DATABASE, name: b, url: \"mysql://mon@b?ssl-mode=REQUIRED\", check: {mysql: }}\n\
         - {type: DATABASE, name: c, url: \"mysql://mon@c?ssl-mode=REQUIRED\", check: {mysql: {verify: true}}}\n\
         - {type: DATABASE, name: d, address: \"d:1\", check: {postgres: {user: mon}}}\n\
         - {type: DATABASE, name: e, address: \"e:5432\"}\n",
    );
    let expected = [
        json!({"postgres": {"address": "a:5432", "user": "mon", "database": "orders", "password_secret": "p"}}),
        json!({"mysql": {"address": "b:3306", "user": "mon", "tls": true, "verify": false}}),
        json!({"mysql": {"address": "c:3306", "user": "mon", "tls": true, "verify": true}}),
        json!({"postgres": {"address": "d:1", "user": "mon"}}),
        json!({"tcp": {"address": "e:5432"}}),
    ];
    assert_eq!(found, expected);
}

#[test]
fn resource_has_precedence_over_its_template_wherever_the_url_is() {
    let found = checks(
        "templates:\n\
         \x20 login: {type: DATABASE, check: {postgres: {user: mon, password_secret: p}}}\n\
         \x20 main: {type: DATABASE, url: \"postgres://mon@main\"}\n\
         \x20 web: {type: DATABASE, url: \"https://shop.example/\"}\n\
         resources:\n\
         - {use: login, name: a, url: \"postgres://own@a\"}\n\
         - {use: main, name: b, check: {postgres: {user: own}}}\n\
         - {use: main, name: c, address: \"c:1\"}\n\
         - {use: [web, login], name: d, url: \"redis://d/0\"}\n",
    );
    let expected = [
        json!({"postgres": {"address": "a:5432", "user": "own", "password_secret": "p"}}),
        json!({"postgres": {"address": "main:5432", "user": "own"}}),
        json!({"postgres": {"address": "c:1", "user": "mon"}}),
        json!({"redis": {"address": "d:6379"}}),
    ];
    assert_eq!(found, expected);
}

#[test]
fn rejected_url_gives_one_error_at_its_line() {
    let found = files(
        "templates: {t: {type: DATABASE, url: \"redis://a,b\"}}\n\
         resources:\n\
         - {use: t, name: a}\n\
         - {type: DATABASE, name: b, url: \"postgres://mon:hunter2@db\", depends_on: [\"database:a\"]}\n\
         - {type: DATABASE, name: c, url: \"postgres://mon@db\", check: {tcp: }}\n\
         - {type: DATABASE, name: d, url: \"postgres://mon@db\", check: {postgres: {user: other}}}\n\
         - {type: DATABASE, name: e, url: \"postgres://mon@db\", address: \"db:1\"}\n",
    );
    assert_eq!(
        found.problems(),
        [
            "b.yaml:2: templates.t.url: is for several servers, but a check monitors one; declare a resource for each server",
            "b.yaml:5: resources[1].url: must not contain a password; put it in a file, and set `password_file` under \
             `check`, or use `password_secret`",
            "b.yaml:6: resources[2].url: belongs to a check of kind `postgres`, but this one is of kind `tcp`",
            "b.yaml:7: resources[3].url: differs from `check.postgres.user`; remove one of the two values",
            "b.yaml:8: resources[4].url: already has the host and port; remove `address`",
        ]
    );
}

#[test]
fn confusion_of_url_and_address_is_explained() {
    for (target, hint) in [
        ("address: \"postgres://mon:hunter2@db\"", "rename the key to `url`"),
        ("url: \"mongodb://mon:hunter2@db\"", "another database, use `address`"),
        ("url: \"host=db password=hunter2\"", "is not a postgres://"),
    ] {
        let text = format!("resources: [{{type: DATABASE, name: a, {target}}}]\n");
        let found = files(&text).problems().concat();
        assert!(found.contains(hint) && !found.contains("hunter2"), "{found}");
    }
}

#[test]
fn redis_user_without_a_password_gets_a_note() {
    let loaded = files("resources: [{type: DATABASE, name: a, url: \"redis://x@cache\"}]\n").load();
    assert!(loaded.notes[0].detail.contains("redis-cli reads it as a password"));
}

#[test]
fn applied_configuration_accepts_urls_but_no_passwords() {
    let apply = |url: &str| {
        let document = json!({"resources": [{"type": "DATABASE", "name": "a", "url": url}]});
        applied::read(&document, KINDS, &[], Default::default(), &Default::default())
    };
    assert_eq!(apply("rediss://cache").unwrap().resources[0].check.kind(), "redis");
    let problems = apply("redis://:hunter2@cache").unwrap_err();
    let pointers: Vec<_> = problems.iter().map(|problem| &problem.pointer).collect();
    assert_eq!(pointers, ["/resources/0/url"]);
}
