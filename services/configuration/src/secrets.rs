//! Replaces each `X_secret` of the settings with `X_file` or `X`, so that decoders know only those.
//!
//! Invariant: a secret with `origins` is resolved only if all its destinations are among them. A scrape job discovers
//! its targets later, so it gets the origins to check for each request.

use std::{collections::BTreeMap, rc::Rc};

use client::secrets::{Secret, SecretValue};
use model::{
    decode::{InvalidValue, ProblemCode, Problems, child, did_you_mean, word},
    kind::Key,
    origins::{AllowedOrigin, SecretDestination},
};
use serde_json::{Map, Value};

use crate::{
    destinations,
    schema::{Mapping, walk},
};

/// The origins of each secret that a job sends to its targets, by job.
pub(crate) type JobBindings = BTreeMap<String, BTreeMap<String, Vec<AllowedOrigin>>>;

pub(crate) struct Resolver<'a> {
    pub(crate) secrets: &'a BTreeMap<String, Secret>,
    /// True if an unknown name is valid, because the cluster cannot be queried.
    pub(crate) accepts_any: bool,
    /// Returns true if the value at a pointer comes from a node's file.
    pub(crate) is_of_file: &'a dyn Fn(&str) -> bool,
    /// Returns true if the value at a pointer may name a secret. Any other one appears not to exist.
    pub(crate) may_use: &'a dyn Fn(&str, &str) -> bool,
}

/// The parties that get the credentials within a mapping.
#[derive(Clone, Default)]
struct Recipients {
    servers: Vec<SecretDestination>,
    /// True if there is a further server, whose address is invalid or in a file.
    has_unknown_server: bool,
    job: Option<String>,
    /// True if an agent sends the requests, and so looks up the secrets.
    is_on_agent: bool,
    /// The job's targets, as far as they are known before it runs.
    targets: Rc<[SecretDestination]>,
    /// The `global` that receivers inherit from, as it is written.
    global: Map<String, Value>,
    /// The receivers that inherit from it.
    receivers: Vec<Value>,
}

impl Resolver<'_> {
    /// Resolves all secrets in a document with these keys.
    pub(crate) fn resolve(
        &self,
        keys: &'static [Key],
        document: &mut Value,
        problems: &Problems,
    ) -> JobBindings {
        let mut bindings = JobBindings::new();
        walk(keys, document, "", &Recipients::default(), &mut |mut mapping, outer| {
            let recipients = self.recipients(&mapping, outer);
            for key in mapping.credentials().into_iter().filter(|_| !recipients.is_on_agent) {
                self.resolve_key(&mut mapping, key, &recipients, &mut bindings, problems);
            }
            recipients
        });
        bindings
    }

    fn recipients(&self, mapping: &Mapping<'_>, outer: &Recipients) -> Recipients {
        let values = &*mapping.values;
        let mut inner = Recipients {
            servers: outer.servers.clone(),
            has_unknown_server: outer.has_unknown_server,
            job: outer.job.clone(),
            is_on_agent: outer.is_on_agent,
            targets: Rc::clone(&outer.targets),
            global: outer.global.clone(),
            receivers: Vec::new(),
        };
        if mapping.at.ends_with("/smtp_oauth2") {
            inner = self.inheriting(outer, &|key| key.global == Some("smtp_oauth2"));
        }
        if mapping.declares("global") {
            inner.global =
                values.get("global").and_then(Value::as_object).cloned().unwrap_or_default();
            if !inner.global.is_empty() {
                inner.receivers =
                    values.get("receivers").and_then(Value::as_array).cloned().unwrap_or_default();
            }
        } else if mapping.declares("resolve_timeout") {
            inner.receivers.clone_from(&outer.receivers);
            inner = self.inheriting(&inner, &|_| true);
        } else if mapping.at.ends_with("/smtp_tls_config") {
            inner = self.inheriting(outer, &|key| key.global == Some("smtp_tls_config"));
        } else if mapping.declares("job_name") {
            inner.job = values.get("job_name").and_then(|name| word(name).ok());
            inner.has_unknown_server = inner.job.is_none();
            inner.is_on_agent = values.get("probe_agent").is_some_and(|name| !name.is_null());
            inner.targets = destinations::static_targets(&Value::Object(values.clone())).into();
        } else if destinations::has_address(mapping.keys) {
            // Only integrations inherit, and only they have this key.
            let none = Map::new();
            let global = if mapping.declares("send_resolved") { &outer.global } else { &none };
            let own = destinations::of(mapping.keys, values, global, &|values, key| {
                self.text(mapping.at, values, key)
            });
            // The token from an OAuth server goes on to the outer server.
            if !mapping.declares("token_url") {
                inner = Recipients { global: inner.global, ..Recipients::default() };
            }
            inner.has_unknown_server |= own.is_empty();
            inner.servers.extend(own);
        }
        inner
    }

    /// Returns the recipients of a key of `global`: the servers of the integrations whose kind has a key that `inherits`
    /// selects.
    fn inheriting(&self, global: &Recipients, inherits: &dyn Fn(&Key) -> bool) -> Recipients {
        let kinds =
            pager::RECEIVER.iter().filter(|kind| kind.value_type.keys().iter().any(inherits));
        let mut found =
            Recipients { servers: Vec::new(), has_unknown_server: false, ..global.clone() };
        for kind in kinds {
            let all = global.receivers.iter().filter_map(|receiver| receiver[kind.name].as_array());
            for values in all.flatten().filter_map(Value::as_object) {
                let lookup = |values: &Map<String, Value>, key: &str| self.text("", values, key);
                let servers =
                    destinations::of(kind.value_type.keys(), values, &global.global, &lookup);
                found.has_unknown_server |= servers.is_empty();
                found.servers.extend(servers);
            }
        }
        found
    }

    /// Returns the present value of `X` or `X_secret`. The value of `X_file` is unknown here.
    fn text(&self, at: &str, values: &Map<String, Value>, key: &str) -> Option<String> {
        let Some(name) = values.get(&format!("{key}_secret")).filter(|name| !name.is_null()) else {
            let has_file = values.get(&format!("{key}_file")).is_some_and(|file| !file.is_null());
            return if has_file { Some(String::new()) } else { word(values.get(key)?).ok() };
        };
        let text = self.find(at, &word(name).ok()?).and_then(|secret| match &secret.value {
            SecretValue::Stored(text) => Some(text.expose().to_owned()),
            SecretValue::File(file) => pager::read_template(file).ok(),
        });
        Some(text.unwrap_or_default())
    }

    fn resolve_key(
        &self,
        mapping: &mut Mapping<'_>,
        key: &'static str,
        recipients: &Recipients,
        bindings: &mut JobBindings,
        problems: &Problems,
    ) {
        let (secret_key, file_key) = (format!("{key}_secret"), format!("{key}_file"));
        let Some(written) = mapping.values.remove(&secret_key).filter(|name| !name.is_null())
        else {
            return;
        };
        let at = child(mapping.at, &secret_key);
        let Ok(name) = word(&written) else {
            return problems.report(at, "expected the name of a secret");
        };
        let is_set = |key: &str| mapping.values.get(key).is_some_and(|value| !value.is_null());
        if is_set(key) || is_set(&file_key) {
            return problems
                .report(at, format!("set only one of `{key}`, `{file_key}` and `{secret_key}`"));
        }
        let narrowed = mapping
            .declares("resolve_timeout")
            .then(|| self.inheriting(recipients, &|own| own.global == Some(key)));
        let recipients = narrowed.as_ref().unwrap_or(recipients);
        let (key, value) = match self.authorize(&name, &at, recipients) {
            Ok(secret) => {
                if let Some(job) = recipients.job.clone().filter(|_| !secret.origins.is_empty()) {
                    // Only a warning, because the job's other targets work.
                    if let Err(detail) = check_origins(&name, secret, &recipients.targets) {
                        problems.warn(at, detail);
                    }
                    bindings.entry(job).or_default().insert(name, secret.origins.clone());
                }
                match &secret.value {
                    SecretValue::Stored(text) => (key.to_owned(), text.expose().trim().into()),
                    SecretValue::File(file) => (file_key, file.to_string_lossy().into()),
                }
            }
            Err(error) => {
                if !self.accepts_any {
                    problems.add(error.at(at));
                }
                // Each use then fails with this path in its error.
                (file_key, format!("{UNAVAILABLE}{name}").into())
            }
        };
        mapping.values.insert(key, value);
    }

    fn find(&self, at: &str, name: &str) -> Option<&Secret> {
        self.secrets.get(name).filter(|_| (self.may_use)(at, name))
    }

    fn authorize(
        &self,
        name: &str,
        at: &str,
        recipients: &Recipients,
    ) -> Result<&Secret, InvalidValue> {
        let is_of_file = (self.is_of_file)(at);
        let secret = self.find(at, name).ok_or_else(|| {
            let known = self.secrets.keys().map(String::as_str);
            let known: Vec<_> = known.filter(|known| (self.may_use)(at, known)).collect();
            let detail = format!("there is no secret `{name}`");
            match did_you_mean(name, &known) {
                Some(hint) => InvalidValue::new(ProblemCode::MisspelledSecret, detail + &hint),
                None => InvalidValue::from(detail),
            }
        })?;
        if secret.origins.is_empty() {
            let is_free = is_of_file && matches!(secret.value, SecretValue::File(_));
            return is_free.then_some(secret).ok_or_else(|| {
                format!("the secret `{name}` has no `origins`, so only the nodes' files can use it")
                    .into()
            });
        }
        if recipients.has_unknown_server {
            return Err(format!(
                "the secret `{name}` has `origins`, so its destination must be a valid address that is written here or \
                 is a secret"
            ).into());
        }
        check_origins(name, secret, &recipients.servers)?;
        Ok(secret)
    }
}

fn check_origins(name: &str, secret: &Secret, servers: &[SecretDestination]) -> Result<(), String> {
    let is_allowed = |to: &SecretDestination| secret.origins.iter().any(|origin| origin.allows(to));
    match servers.iter().find(|to| !is_allowed(to)) {
        Some(to) => Err(format!("the `origins` of the secret `{name}` do not include {to}")),
        None => Ok(()),
    }
}

/// The start of the path that replaces a secret that cannot be used. No file can exist below it.
pub(crate) const UNAVAILABLE: &str = "/dev/null/unavailable secret ";

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::BUILD;

    fn resolved(mut document: Value, is_of_file: bool) -> (Value, Vec<String>, JobBindings) {
        let stored = |text: &str, origin: &str| Secret {
            value: SecretValue::Stored(text.into()),
            origins: vec![origin.parse().unwrap()],
        };
        let secrets = BTreeMap::from([
            ("hook".to_owned(), stored("https://chat.example/k3y", "https://chat.example")),
            ("token".to_owned(), stored("k3y", "https://chat.example")),
            ("mail".to_owned(), stored("k3y", "mail.example:587")),
            (
                "free".to_owned(),
                Secret { value: SecretValue::File("/run/free".into()), origins: Vec::new() },
            ),
        ]);
        let problems = Problems::default();
        let resolver = Resolver {
            secrets: &secrets,
            accepts_any: false,
            is_of_file: &|_| is_of_file,
            may_use: &|_, _| true,
        };
        let bindings = resolver.resolve(BUILD.keys, &mut document, &problems);
        (
            document,
            problems.into_vec().into_iter().map(|problem| problem.detail).collect(),
            bindings,
        )
    }

    fn alerts(global: &Value, kind: &str, integration: &Value) -> Value {
        json!({"alerts": {"global": global, "receivers": [{"name": "a", kind: [integration]}]}})
    }

    #[test]
    fn a_secret_is_resolved_for_its_origins() {
        let (none, bearer) = (Value::Null, json!({"bearer_token_secret": "token"}));
        for document in [
            alerts(&none, "webhook_configs", &json!({"url_secret": "hook", "http_config": bearer})),
            alerts(&json!({"slack_api_url_secret": "hook"}), "slack_configs", &json!({})),
            alerts(
                &json!({"smtp_auth_password_secret": "mail"}),
                "email_configs",
                &json!({"smarthost": "mail.example:587"}),
            ),
            json!({"history": {"remote_write": [{"url": "https://chat.example/write", "bearer_token_secret": "token"}]}}),
        ] {
            let (document, problems, _) = resolved(document, false);
            assert_eq!(problems, [""; 0], "{document}");
            assert!(
                document.to_string().contains("k3y") && !document.to_string().contains("_secret")
            );
        }
    }

    #[test]
    fn a_secret_never_reaches_another_server() {
        let (none, url) = (Value::Null, "https://chat.example/");
        let webhook = |url: &str, mut http: Value| {
            http["bearer_token_secret"] = "token".into();
            alerts(&none, "webhook_configs", &json!({"url": url, "http_config": http}))
        };
        let proxy = "http://other.example:3128";
        let unverified = json!({"proxy_url": proxy, "tls_config": {"insecure_skip_verify": true}});
        let oauth2 = json!({"token_url": url, "client_secret_secret": "token"});
        for document in [
            webhook("https://other.example/", json!({})),
            webhook("http://chat.example/", json!({})),
            webhook("https://{{ .Status }}/", json!({})),
            webhook(url, unverified.clone()),
            alerts(
                &json!({"http_config": {"bearer_token_secret": "token"}}),
                "webhook_configs",
                &json!({"url": "https://other.example/", "url_secret": null}),
            ),
            alerts(
                &json!({"http_config": {"bearer_token_secret": "token"}}),
                "webhook_configs",
                &json!({"url_file": "hook.url"}),
            ),
            alerts(&none, "slack_configs", &json!({"api_url": url, "app_token_secret": "token"})),
            json!({"history": {"scrape_configs": [{"bearer_token_secret": "token"}]}}),
            webhook(url, json!({"proxy_url": proxy, "tls_config": {"ca": "mine"}})),
            webhook(url, json!({"http_headers": {"Host": {"values": ["other.example"]}}})),
            alerts(
                &json!({"http_config": unverified}),
                "webhook_configs",
                &json!({"url_secret": "hook"}),
            ),
            alerts(
                &none,
                "pagerduty_configs",
                &json!({"routing_key": "k", "rest_token_secret": "token"}),
            ),
            alerts(&none, "telegram_configs", &json!({"bot_token_secret": "token"})),
            alerts(
                &json!({"smtp_auth_password_secret": "mail"}),
                "email_configs",
                &json!({"smarthost": "other.example:587"}),
            ),
            json!({"history": {"remote_write": [{"url": "https://other.example/", "oauth2": oauth2}]}}),
        ] {
            let (document, problems, _) = resolved(document, true);
            assert!(
                problems.len() == 1 && problems[0].contains("`origins`"),
                "{document}: {problems:?}"
            );
            assert!(!document.to_string().contains("k3y"), "{document}");
        }
    }

    #[test]
    fn only_files_use_a_secret_without_origins_and_jobs_are_bound_to_the_others() {
        let job = |name: &str| json!({"history": {"scrape_configs": [{"job_name": "j", "bearer_token_secret": name}]}});
        let (document, problems, bindings) = resolved(job("free"), true);
        assert_eq!(document["history"]["scrape_configs"][0]["bearer_token_file"], "/run/free");
        assert!(problems.is_empty() && bindings.is_empty());
        assert_eq!(resolved(job("free"), false).1.len(), 1);
        assert_eq!(
            resolved(job("token"), false).2["j"]["token"][0].to_string(),
            "https://chat.example"
        );
    }
}
