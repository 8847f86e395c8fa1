//! Prints the objects that the API owns as a file. Their credentials become references to secrets.
//!
//! Such a secret exists as long as its object does, so an export changes nothing. It is stored when the file is adopted.

use std::collections::BTreeMap;

use client::secrets::{Secret, SecretValue};
use model::{
    decode::word,
    kind::ValueType,
    origins::SecretDestination,
    redact::{Hiding, is_secret, url_with},
};
use serde_json::{Map, Value, json};

use crate::{
    Build, Configuration, Error, destinations,
    hidden::hide_with,
    kind::{self, Kind},
    schema::{Mapping, walk},
    stored::{self, ApiObject},
};

/// A receiver's keys in which any value may be a credential, whatever its name.
const SECRET_MAPS: [&str; 3] = ["endpoint_params", "http_headers", "proxy_connect_header"];

/// An object without its credentials.
struct Extracted {
    document: Value,
    secrets: BTreeMap<String, Secret>,
}

/// Returns the secrets that an export of these objects refers to.
pub(crate) fn secrets(build: &Build, objects: &[ApiObject]) -> BTreeMap<String, Secret> {
    let stored = stored::secrets(objects);
    let sensitive =
        objects.iter().filter(|object| object.kind.is_sensitive && object.kind.is_listed());
    let extracted = sensitive.filter_map(|object| extract(build, object, &stored).ok());
    extracted.flat_map(|extracted| extracted.secrets).collect()
}

/// `stored` are the secrets whose names are taken.
fn extract(
    build: &Build,
    object: &ApiObject,
    stored: &BTreeMap<String, Secret>,
) -> Result<Extracted, String> {
    let ApiObject { kind, name, .. } = object;
    let mut item = object.document.as_deref()?.clone();
    item[kind.name_key] = name.as_str().into();
    let mut wrapped = json!({});
    kind.items_mut(&mut wrapped).push(item);
    let (mut secrets, mut has_other_keys) = (BTreeMap::new(), false);
    let root = format!("{}/0", kind.list);
    walk(build.keys, &mut wrapped, "", &Vec::new(), &mut |mapping, outer| {
        let recipients = recipients(&mapping, outer);
        let place = mapping
            .at
            .strip_prefix(&root)
            .unwrap_or_default()
            .replace("_configs/", "-")
            .replace('/', ".");
        for key in mapping.credentials() {
            let Some(value) = mapping.values.get(key).and_then(|value| word(value).ok()) else {
                continue;
            };
            let value = SecretValue::Stored(value.into());
            let mut secret_name = format!("{}.{name}{place}.{key}", kind.plural);
            // An earlier object of this name may have been adopted.
            if stored.get(&secret_name).is_some_and(|earlier| earlier.value != value) {
                secret_name = format!("{secret_name}.{:.6}", object.version);
            }
            let origins: Result<Vec<_>, _> =
                recipients.iter().map(|to| to.to_string().parse()).collect();
            let origins = origins.unwrap_or_default();
            has_other_keys |= origins.is_empty();
            mapping.values.remove(key);
            mapping.values.insert(format!("{key}_secret"), secret_name.as_str().into());
            secrets.insert(secret_name, Secret { value, origins });
        }
        has_other_keys |= *kind == kind::RECEIVERS && may_hold_key(&mapping);
        recipients
    });
    // An agent would look for these secrets in its own file.
    let is_set = |key: &str| !kind.items(&wrapped)[0][key].is_null();
    has_other_keys |=
        !secrets.is_empty() && (is_set("probe_agent") || is_set("resource_sd_configs"));
    if has_other_keys
        || *kind == kind::SCRAPE_JOBS
            && hide_with(&wrapped, build.kinds, Hiding::Suspects) != wrapped
    {
        return Err("it has a key that no `_secret` can replace, such as in a header".to_owned());
    }
    Ok(Extracted { document: kind.items(&wrapped)[0].clone(), secrets })
}

fn recipients(mapping: &Mapping<'_>, outer: &[SecretDestination]) -> Vec<SecretDestination> {
    if mapping.declares("job_name") {
        return destinations::static_targets(&Value::Object(mapping.values.clone()));
    }
    if !destinations::has_address(mapping.keys) {
        return outer.to_vec();
    }
    let lookup = |values: &Map<String, Value>, key: &str| match values.get(&format!("{key}_secret"))
    {
        Some(name) if !name.is_null() => Some(String::new()),
        _ => word(values.get(key)?).ok(),
    };
    let own = destinations::of(mapping.keys, mapping.values, &Map::new(), &lookup);
    if mapping.declares("token_url") && !outer.is_empty() { [outer, &own].concat() } else { own }
}

/// Returns true if a receiver's headers, payload or URLs seem to contain a credential.
fn may_hold_key(mapping: &Mapping<'_>) -> bool {
    fn has_key(value: &Value) -> bool {
        match value {
            Value::Array(items) => items.iter().any(has_key),
            Value::Object(map) => map.iter().any(|(name, value)| is_secret(name) || has_key(value)),
            Value::String(text) => url_with(text, Hiding::Keys) != *text,
            _ => false,
        }
    }
    /// A template takes its content from the alerts.
    fn has_text(value: &Value) -> bool {
        match value {
            Value::Array(items) => items.iter().any(has_text),
            Value::Object(map) => map.values().any(has_text),
            Value::String(text) => !text.contains("{{") && is_secret(text),
            _ => false,
        }
    }
    let leaves = mapping
        .keys
        .iter()
        .filter(|key| !matches!(key.value_type, ValueType::Object(_) | ValueType::List(..)));
    let mut written = leaves.filter_map(|key| Some((key.name, mapping.values.get(key.name)?)));
    written.any(|(key, value)| {
        SECRET_MAPS.contains(&key) || key == "payload" && has_text(value) || has_key(value)
    })
}

impl Configuration {
    /// Returns a document with the objects that the API owns, except for resources, and a note for each that is left out.
    ///
    /// # Errors
    /// `meta` has no reachable leader.
    pub async fn export(&self) -> Result<(Value, Vec<String>), Error> {
        self.shards().meta_barrier().await?;
        self.blocking(|this| {
            let active = this.current();
            let secrets = stored::secrets(&active.layers.objects);
            let (mut document, mut omitted) = (json!({}), Vec::new());
            let is_owned = |kind: &Kind, name: &str| {
                active.composed.find(kind, name).is_none_or(|one| one.is_from_api(kind))
            };
            let objects = active.layers.objects.iter().filter(|object| object.kind.is_listed());
            for object in objects.filter(|object| is_owned(object.kind, &object.name)) {
                match extract(this.0.build, object, &secrets) {
                    Ok(Extracted { document: mut item, .. }) => {
                        // Without this key, a file's `route` would decide alone what the receiver gets.
                        if object.kind == kind::RECEIVERS && item["matchers"].is_null() {
                            item["matchers"] = json!([]);
                        }
                        object.kind.items_mut(&mut document).push(item);
                    }
                    Err(reason) => {
                        omitted.push(format!("{} {}: {reason}", object.kind.noun, object.name));
                    }
                }
            }
            this.export_windows(&series::Scope::ALL, &mut document);
            (document, omitted)
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use model::decode::Problems;

    use super::*;
    use crate::{secrets::Resolver, testing::BUILD};

    fn extracted(kind: &'static Kind, document: &Value) -> Result<Extracted, String> {
        let object = ApiObject {
            kind,
            name: "a".to_owned(),
            version: String::new(),
            document: Ok(document.clone().into()),
            key_id: None,
        };
        extract(&BUILD, &object, &BTreeMap::new())
    }

    #[test]
    fn an_exported_object_resolves_to_the_original() {
        let webhook =
            json!({"url": "https://chat.example/k3y", "http_config": {"bearer_token": "k3y"}});
        let mail = json!({"smarthost": "mail.example:587", "auth_password": "k3y"});
        let receiver = json!({"name": "a", "webhook_configs": [webhook], "email_configs": [mail],
            "pagerduty_configs": [{"routing_key": "k3y"}]});
        let job = json!({"job_name": "a", "bearer_token": "k3y", "static_configs": [{"targets": ["db:9187"]}]});
        for (kind, original) in [(kind::RECEIVERS, receiver), (kind::SCRAPE_JOBS, job)] {
            let Extracted { document, secrets } = extracted(kind, &original).unwrap();
            assert!(!document.to_string().contains("k3y"), "{document}");

            let (mut file, problems) = (json!({}), Problems::default());
            kind.items_mut(&mut file).push(document);
            Resolver {
                secrets: &secrets,
                accepts_any: false,
                is_of_file: &|_| false,
                may_use: &|_, _| true,
            }
            .resolve(BUILD.keys, &mut file, &problems);
            assert_eq!((problems.into_vec(), kind.items(&file)), (Vec::new(), &[original][..]));
        }
    }

    #[test]
    fn an_object_with_a_key_that_cannot_be_replaced_is_left_out() {
        let webhook = |more: (&str, Value)| json!({"webhook_configs": [{"url": "https://a.example/", more.0: more.1}]});
        for (kind, document) in [
            (kind::RECEIVERS, webhook(("payload", json!({"api_key": "k3y"})))),
            (
                kind::RECEIVERS,
                webhook(("http_config", json!({"http_headers": {"X-Org": {"values": ["k3y"]}}}))),
            ),
            (kind::SCRAPE_JOBS, json!({"bearer_token": "k3y", "dns_sd_configs": []})),
            (kind::SCRAPE_JOBS, json!({"params": {"token": ["k3y"]}})),
        ] {
            assert!(extracted(kind, &document).is_err(), "{document}");
        }
    }
}
