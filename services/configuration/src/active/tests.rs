use super::*;
use crate::testing::BUILD;

fn object(kind: &'static Kind, name: &str, mut document: Value) -> ApiObject {
    document[kind.name_key] = name.into();
    let document = Ok(Arc::new(document));
    ApiObject { kind, name: name.to_owned(), version: String::new(), document, key_id: None }
}

fn group(name: &str, expr: &str) -> ApiObject {
    object(kind::RULE_GROUPS, name, json!({"rules": [{"alert": "Down", "expr": expr}]}))
}

fn secret(name: &str, value: &str) -> ApiObject {
    object(kind::SECRETS, name, json!({"value": value, "origins": ["https://hook.example"]}))
}

fn receiver(name: &str, mut webhook: Value) -> ApiObject {
    webhook["url"] = "https://hook.example/".into();
    object(kind::RECEIVERS, name, json!({"webhook_configs": [webhook]}))
}

fn job(name: &str, target: &str) -> ApiObject {
    object(kind::SCRAPE_JOBS, name, json!({"static_configs": [{"targets": [target]}]}))
}

fn running() -> Active {
    let objects = vec![
        group("a", "up == 0"),
        group("b", "up == 1"),
        receiver("ann", json!({"http_config": {"bearer_token_secret": "hook"}})),
        receiver("ben", json!({})),
        job("db", "db:9187"),
        job("web", "web:9113"),
        secret("hook", "one"),
    ];
    let active =
        Active::new(&BUILD, None, Layers { files: json!({}), objects, ..Layers::default() });
    assert_eq!(active.errors, []);
    active
}

/// The object becomes the first, so that the others of its kind move in their list.
fn saving(before: &Active, object: ApiObject) -> Active {
    let mut layers = before.layers.clone();
    layers.objects.retain(|other| other.kind != object.kind || other.name != object.name);
    layers.objects.insert(0, object);
    Active::new(&BUILD, None, layers)
}

#[test]
fn a_save_decodes_only_what_it_changes() {
    let mut active = running();
    for (saved, expected) in [
        (secret("unused", "two"), vec![]),
        (object(kind::DASHBOARDS, "shop", json!({"title": "Shop"})), vec![]),
        (group("b", "up == 2"), vec!["rules", "alerts"]),
        (secret("hook", "two"), vec!["receiver", "alerts"]),
        (job("web", "web:80"), vec!["scrape job", "history"]),
        // The first version of the group has not been kept.
        (group("b", "up == 1"), vec!["rules", "alerts"]),
    ] {
        let name = saved.name.clone();
        let after = saving(&active, saved);
        assert_eq!(after.errors, [], "{name}");
        assert_eq!(after.layers.cache.misses(), expected, "{name}");
        // The services restart their work for a new `Arc`.
        let keeps_alerts = Arc::ptr_eq(&active.settings.alerts, &after.settings.alerts);
        assert_eq!(keeps_alerts, !expected.contains(&"alerts"), "{name}");
        assert!(Arc::ptr_eq(&active.settings.profiles, &after.settings.profiles), "{name}");
        active = after;
    }
}

#[test]
fn the_problems_of_an_unchanged_object_follow_it_through_its_list() {
    let slow = saving(&running(), receiver("slow", json!({"timeout": "50m"})));
    let before = saving(&slow, group("broken", "up =="));
    let after = saving(&saving(&before, receiver("new", json!({}))), group("new", "up"));

    assert_eq!(after.layers.cache.misses(), ["rules", "rules", "alerts"]);
    assert_eq!((&after.errors, &after.warnings), (&before.errors, &before.warnings));
    assert_eq!(after.errors[0].layer, Layer::Api(kind::RULE_GROUPS, "broken".to_owned()));
    assert_eq!(after.warnings[0].layer, Layer::Api(kind::RECEIVERS, "slow".to_owned()));
}

#[test]
fn a_stored_dashboard_that_this_version_cannot_read_is_listed_and_breaks_nothing() {
    let document = Err("unreadable".to_owned());
    let newer = ApiObject { document, ..object(kind::DASHBOARDS, "shop", json!({})) };
    let active = saving(&running(), newer);
    assert_eq!(active.errors, []);
    assert!(active.composed.find(kind::DASHBOARDS, "shop").is_some());
}

#[test]
fn the_charts_of_files_and_of_the_api_are_listed_with_their_scope() {
    let panel =
        |kind: &str, expr: &str| json!({"title": "A", "kind": kind, "queries": [{"expr": expr}]});
    let panels = [panel("line", "declared"), panel("stat", "instant")];
    let files = json!({"dashboards": [{"name": "a", "title": "A", "panels": panels}]});
    let saved = json!({"title": "B", "scope": "team=shop", "panels": [panel("line", "saved")]});
    let objects = vec![object(kind::DASHBOARDS, "b", saved)];
    let active = Active::new(&BUILD, None, Layers { files, objects, ..Layers::default() });
    let shop: Scope = "team=shop".parse().unwrap();
    let expected = [("declared".to_owned(), Scope::ALL), ("saved".to_owned(), shop)];
    assert_eq!(active.chart_queries(), expected);
}

#[test]
fn a_job_that_shares_its_credentials_with_the_cache_can_be_restricted() {
    let oauth2 =
        json!({"client_id": "a", "client_secret": "b", "token_url": "https://id.example/"});
    let mut active =
        saving(&running(), object(kind::SCRAPE_JOBS, "shop", json!({"oauth2": oauth2})));
    assert_eq!(active.errors, []);
    let client = Arc::new(client::Client::unrestricted().unwrap());
    active.settings.history.restrict_job("shop", &client);
}
