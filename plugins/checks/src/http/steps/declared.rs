//! Configuration keys and metrics of `http_steps` checks.

use std::collections::BTreeMap;

use client::timings;
use model::{
    kind::{Absent, Check, Key, KeyProblems, Metric, ValueType},
    origins::SecretDestination,
};
use serde::Deserialize;
use serde_json::{Map, Value};

use super::{
    capture::{self, CaptureKeys},
    validate,
};
use crate::http::{HttpCheck, http_key};

const METHODS: &[&str] = &["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

/// A step has no `assert`: an agent of version 0.4.0 rejects unknown keys only at the top level, and would ignore it.
const STEP: &[Key] = &[
    Key::new("name", ValueType::Text(40), "The step's name in failure reasons."),
    Key::new("url", ValueType::Url, "An http or https URL; its path and query can use variables.")
        .required(),
    Key::new("method", ValueType::OneOf("method", METHODS), "The request method.")
        .or(Absent::Implied("\"GET\"")),
    http_key("headers"),
    http_key("body"),
    Key::new(
        "capture",
        ValueType::Map(8, &ValueType::Object(capture::KEYS)),
        "Values of the response, by variable name. Later steps use them as `{{name}}`.",
    ),
    Key::new(
        "body_secrets",
        ValueType::Map(8, &ValueType::Secret),
        "Entries of `secrets:`, by variable name, for this step's `body`.",
    ),
    http_key("status"),
    http_key("body_contains"),
    http_key("body_regex"),
    http_key("json_path"),
    http_key("equals"),
    http_key("follow_redirects"),
    http_key("bearer_token_file"),
    http_key("bearer_token_secret"),
    http_key("basic_auth"),
    http_key("verify"),
    http_key("ca_file"),
    http_key("ca_secret"),
    http_key("min_days"),
    http_key("server_name"),
    http_key("client_cert_file"),
    http_key("client_cert_secret"),
    http_key("client_key_file"),
    http_key("client_key_secret"),
    http_key("proxy_url"),
    http_key("proxy_auth"),
];

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub struct StepsCheck {
    pub(super) steps: Vec<StepKeys>,
}

#[derive(Deserialize)]
pub(super) struct StepKeys {
    pub(super) name: Option<String>,
    #[serde(default)]
    pub(super) capture: BTreeMap<String, CaptureKeys>,
    #[serde(default)]
    pub(super) body_secrets: BTreeMap<String, String>,
    #[serde(flatten)]
    pub(super) request: HttpCheck,
}

impl StepsCheck {
    /// Returns the request of each step. It counts as sending the secrets of all earlier steps, because a cookie or
    /// token that was obtained with a secret grants the same access.
    pub(super) fn requests(&self) -> impl Iterator<Item = HttpCheck> {
        let mut secrets = Vec::new();
        self.steps.iter().map(move |StepKeys { request, body_secrets, .. }| {
            secrets.extend(body_secrets.values().cloned());
            let guarded = HttpCheck { other_secrets: secrets.clone(), ..request.clone() };
            secrets.extend(request.server_secrets().map(str::to_owned));
            secrets.extend(request.certificates.client_secrets().map(str::to_owned));
            guarded
        })
    }
}

impl Check for StepsCheck {
    const NAME: &'static str = "http_steps";
    const ABOUT: &'static str =
        "A sequence of HTTP requests that share cookies and captured values.";
    const EXAMPLE: &'static str = "\
resources:
  - type: ENDPOINT
    name: cart
    check:
      http_steps:
        steps:
          - url: https://shop.example/api/carts
            method: POST
            capture: { cart: { json_path: $.id } }
          - url: https://shop.example/api/carts/{{cart}}
            method: DELETE
";
    const KEYS: &'static [Key] = &[Key::new(
        "steps",
        ValueType::List(10, &ValueType::Object(STEP)),
        "The requests, in order. The first failure ends the check.",
    )
    .required()];
    const METRICS: Option<&'static [Metric]> = Some(&[
        timings::DURATION,
        Metric::new("step_duration_ms:*", "ms", "Duration of each step, numbered from 1."),
        timings::CERTIFICATE,
    ]);

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        if let Some(Value::Array(steps)) = document.get("steps") {
            validate::steps(steps, found);
        }
    }

    fn normalize(document: &mut Map<String, Value>) {
        let steps = document.get_mut("steps").and_then(Value::as_array_mut).into_iter().flatten();
        steps.filter_map(Value::as_object_mut).for_each(HttpCheck::normalize);
    }

    fn warnings(&self, found: &mut KeyProblems) {
        for (n, step) in self.steps.iter().enumerate() {
            found.within_item("steps", n, |found| step.request.warnings(found));
        }
    }

    fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        self.requests().flat_map(|request| request.secrets_used()).collect()
    }

    fn has_same_destinations(&self, previous: &Self) -> bool {
        let mut pairs = self.steps.iter().zip(&previous.steps);
        self.steps.len() <= previous.steps.len()
            && pairs.all(|(new, old)| new.request.has_same_destinations(&old.request))
    }
}
