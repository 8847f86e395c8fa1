//! The shared settings that version 0.4.0 does not accept.
//!
//! Invariant: they are not stored while the cluster has such a node, because it would run without their profile.

use alerts::Person;
use model::{check::additions::has_path, fault::FAULT_RULES};
use serde_json::{Map, Value};

use crate::{Configuration, Error, dashboard};

/// The additions to an entry of `profiles`, in the form of [`has_path`]. The last part of each is a key or a value.
const PROFILE_PATHS: [&str; 13] = [
    "adjusts.auto",
    "overrides.disable.cpu-steal",
    "overrides.disable.memory-stall",
    "overrides.disable.mount-missing",
    "overrides.disable.slow-disk",
    "resources.serves_metrics",
    "resources.rules.explained_by",
    "resources.rules.if_present",
    "resources.rules.input",
    "resources.rules.latest",
    "resources.rules.subject",
    "resources.rules.threshold",
    "resources.rules.transient",
];
/// The additions to the integrations of a receiver.
const INTEGRATION_KEYS: [&str; 5] = [
    "poll_acknowledged",
    "rest_token",
    "rest_token_file",
    "rest_token_secret",
    "send_acknowledged",
];
/// The kinds of integration that are additions.
const INTEGRATION_KINDS: [&str; 4] =
    ["incidentio_configs", "rocketchat_configs", "victorops_configs", "webex_configs"];
/// The additions to an integration, `global` or an external server, in the form of [`has_path`].
const CLIENT_PATHS: [&str; 8] = [
    "oauth2|smtp_oauth2",
    "http_config.oauth2|proxy_connect_header",
    "http_config.tls_config.server_name|min_version|max_version",
    "tls_config.server_name|min_version|max_version",
    "smtp_tls_config.server_name|min_version|max_version",
    "auth_secret|auth_secret_file|smtp_auth_secret|smtp_auth_secret_file|update_message|post_updates_to_thread",
    "rocketchat_token|rocketchat_token_file|rocketchat_token_secret|rocketchat_token_id|rocketchat_token_id_file|rocketchat_token_id_secret",
    "victorops_api_key_file|victorops_api_key_secret|wechat_api_corp_id|wechat_api_secret|wechat_api_secret_file|hipchat_api_url|hipchat_auth_token|hipchat_url",
];
/// The number of rules in a kind that version 0.4.0 accepts.
const LEGACY_MAX_RULES: usize = 14;

impl Configuration {
    /// Rejects settings that a node of version 0.4.0 would leave out, as long as the cluster has one.
    pub(crate) fn require_known_keys(&self, settings: &Value) -> Result<(), Error> {
        if self.shards().rules_version() >= FAULT_RULES || self.is_alone() {
            return Ok(());
        }
        match first_addition(settings) {
            Some(addition) => Err(Error::older_nodes(&addition)),
            None => Ok(()),
        }
    }
}

/// Describes the first addition that the settings use.
fn first_addition(settings: &Value) -> Option<String> {
    if !items(&settings["adjustments"]).is_empty() {
        return Some("`adjustments`".to_owned());
    }
    if !items(&settings["teams"]).is_empty() {
        return Some("`teams`".to_owned());
    }
    if !settings["alerts"]["add_receivers"].is_null() {
        return Some("`add_receivers`".to_owned());
    }
    if !settings["alerts"]["default_receiver"].is_null() {
        return Some("`default_receiver`".to_owned());
    }
    if !items(&settings["maintenance"]).is_empty() {
        return Some("`maintenance`".to_owned());
    }
    let files = settings["included"]["alerts"].as_object().into_iter().flat_map(Map::values);
    if let Some(addition) = files.chain([&settings["alerts"]]).find_map(addition_to_notifications) {
        return Some(addition);
    }
    let jobs = items(&settings["history"]["scrape_configs"]);
    if jobs.iter().any(|job| !job["consul_sd_configs"].is_null()) {
        return Some("`consul_sd_configs`".to_owned());
    }
    if let Some(addition) = addition_to_on_call(&settings["alerts"]) {
        return Some(addition);
    }
    if let Some(addition) = items(&settings["dashboards"]).iter().find_map(addition_to_dashboard) {
        return Some(addition);
    }
    items(&settings["profiles"]).iter().find_map(|entry| {
        let name = entry["name"].as_str().unwrap_or_default();
        Some(format!("{} in the profile {name:.60}", addition_to_profile(entry)?))
    })
}

/// Takes the section `alerts`, or a file in Alertmanager's format.
fn addition_to_notifications(alerts: &Value) -> Option<String> {
    if has_labels(&alerts["route"]) {
        return Some("`labels` in a route".to_owned());
    }
    if !alerts["event_recorder"].is_null() {
        return Some("`event_recorder`".to_owned());
    }
    let of_client = ["global", "heartbeat", "alertmanagers"].into_iter().find_map(|section| {
        Some(format!("`{}` in `{section}`", addition_to_client(&alerts[section])?))
    });
    of_client.or_else(|| items(&alerts["receivers"]).iter().find_map(addition_to_receiver))
}

fn has_labels(route: &Value) -> bool {
    !route["labels"].is_null() || items(&route["routes"]).iter().any(has_labels)
}

/// Returns the first key of [`CLIENT_PATHS`] that the settings have.
fn addition_to_client(settings: &Value) -> Option<&'static str> {
    CLIENT_PATHS.into_iter().find_map(|path| {
        let (parents, names) = path.split_at(path.rfind('.').map_or(0, |at| at + 1));
        names.split('|').find(|name| has_path(settings, &format!("{parents}{name}")))
    })
}

fn addition_to_dashboard(entry: &Value) -> Option<String> {
    let name = entry["name"].as_str().unwrap_or_default();
    Some(format!("`{}` in the dashboard {name:.60}", dashboard::first_addition(entry)?))
}

fn addition_to_on_call(alerts: &Value) -> Option<String> {
    let mut names: Vec<&Value> = Vec::new();
    for schedule in items(&alerts["schedules"]) {
        if !schedule["edits_apply"].is_null() {
            return Some("`edits_apply`".to_owned());
        }
        names.extend(items(&schedule["rotation"]));
        names.extend(items(&schedule["overrides"]).iter().map(|one| &one["receiver"]));
    }
    for escalation in items(&alerts["escalations"]) {
        names.extend(items(&escalation["steps"]).iter().map(|step| &step["notify"]));
    }
    let receivers = items(&alerts["receivers"]);
    names.retain(|name| receivers.iter().all(|receiver| receiver["name"] != **name));
    let mut texts = names.into_iter().filter_map(Value::as_str);
    texts.find(|name| name.starts_with(Person::PREFIX)).map(|name| format!("`{name:.120}`"))
}

fn addition_to_receiver(receiver: &Value) -> Option<String> {
    let lists = receiver.as_object()?.values();
    let of_integration = lists.flat_map(items).find_map(|integration| {
        let own = INTEGRATION_KEYS.into_iter().find(|key| !integration[*key].is_null());
        own.or_else(|| addition_to_client(integration))
    });
    let mut own = INTEGRATION_KINDS.into_iter().chain(["contacts"]);
    let key = own.find(|key| !receiver[*key].is_null()).or(of_integration)?;
    Some(format!("`{key}` in the receiver {:.60}", receiver["name"].as_str().unwrap_or_default()))
}

fn addition_to_profile(entry: &Value) -> Option<String> {
    if let Some(path) = PROFILE_PATHS.into_iter().find(|path| has_path(entry, path)) {
        return path.rsplit('.').next().map(|last| format!("`{last}`"));
    }
    if let Some(key) = dashboard::first_addition(&entry["dashboard"]) {
        return Some(format!("`{key}`"));
    }
    let is_large = |kind: &Value| items(&kind["rules"]).len() > LEGACY_MAX_RULES;
    let has_large_kind = items(&entry["resources"]).iter().any(is_large);
    has_large_kind.then(|| format!("a kind with more than {LEGACY_MAX_RULES} rules"))
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn adjustments_are_an_addition_unless_there_are_none() {
        assert_eq!(first_addition(&json!({"adjustments": []})), None);
        let settings = json!({"adjustments": [{"name": "a"}]});
        assert_eq!(first_addition(&settings).as_deref(), Some("`adjustments`"));
    }

    #[test]
    fn an_addition_to_an_integration_is_named_with_its_receiver() {
        let first = |integration: Value| {
            let receiver = json!({"name": "ops", "pagerduty_configs": [integration]});
            first_addition(&json!({"alerts": {"receivers": [receiver]}}))
        };
        assert_eq!(first(json!({"routing_key": "k"})), None);
        let expected = "`rest_token` in the receiver ops";
        assert_eq!(first(json!({"rest_token": "t"})).as_deref(), Some(expected));
    }

    #[test]
    fn oauth2_new_kinds_and_route_labels_are_additions_in_included_files_too() {
        let hook = json!({"name": "a", "webhook_configs": [{"http_config": {"oauth2": {}}}]});
        for (alerts, expected) in [
            (json!({"receivers": [hook]}), "`oauth2` in the receiver a"),
            (
                json!({"receivers": [{"name": "a", "webex_configs": []}]}),
                "`webex_configs` in the receiver a",
            ),
            (json!({"global": {"smtp_oauth2": {}}}), "`smtp_oauth2` in `global`"),
            (json!({"route": {"routes": [{"labels": {}}]}}), "`labels` in a route"),
        ] {
            let included = json!({"included": {"alerts": {"/am.yml": alerts}}});
            assert_eq!(first_addition(&included).as_deref(), Some(expected));
            assert_eq!(first_addition(&json!({"alerts": alerts})).as_deref(), Some(expected));
        }
    }

    #[test]
    fn contacts_is_an_addition_to_a_receiver() {
        let settings = json!({"alerts": {"receivers": [{"name": "sms", "contacts": false}]}});
        assert_eq!(first_addition(&settings).as_deref(), Some("`contacts` in the receiver sms"));
    }

    #[test]
    fn an_addition_to_a_panel_is_named_with_its_dashboard() {
        let settings = json!({"dashboards": [{"name": "shop", "panels": [{"style": {}}]}]});
        assert_eq!(first_addition(&settings).as_deref(), Some("`style` in the dashboard shop"));
    }

    #[test]
    fn teams_are_an_addition_and_quotas_are_not() {
        assert_eq!(first_addition(&json!({"teams": [], "quotas": [{"series": 1}]})), None);
        let settings = json!({"teams": [{"name": "shop"}]});
        assert_eq!(first_addition(&settings).as_deref(), Some("`teams`"));
    }

    #[test]
    fn an_addition_to_profiles_is_named_with_its_profile() {
        let with_rules = |rule: Value, count| json!({"resources": [{"rules": vec![rule; count]}]});
        for (mut entry, expected) in [
            (with_rules(json!({"name": "latest", "optional": true}), 14), None),
            (with_rules(json!({"name": "a"}), 15), Some("a kind with more than 14 rules")),
            (with_rules(json!({"subject": []}), 1), Some("`subject`")),
            (json!({"resources": [{"serves_metrics": false}]}), Some("`serves_metrics`")),
            (json!({"dashboard": {"panels": [{"kind": "gauge"}]}}), Some("`gauge`")),
            (json!({"adjusts": "auto"}), Some("`auto`")),
            (json!({"adjusts": "node", "overrides": [{"disable": ["raid"]}]}), None),
            (json!({"overrides": [{"disable": ["mount-missing"]}]}), Some("`mount-missing`")),
        ] {
            entry["name"] = "shop".into();
            let settings = json!({"profiles": [{"name": "node"}, entry]});
            let expected = expected.map(|addition| format!("{addition} in the profile shop"));
            assert_eq!(first_addition(&settings), expected);
        }
    }
}
