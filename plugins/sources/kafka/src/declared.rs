//! Configuration of a `kafka` source.

use client::dial::Endpoint;
use config::message_templates;
use kafka::{Settings, Tls, keys};
use model::{
    kind::{Check, Key, KeyProblems, Metric, ValueType},
    origins::SecretDestination,
};
use serde::Deserialize;
use serde_json::{Map, Value};

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub(crate) struct Declaration {
    #[serde(flatten)]
    pub(crate) settings: Settings,
    pub(crate) topic: String,
    #[serde(default)]
    pub(crate) templates: Map<String, Value>,
    #[serde(default)]
    pub(crate) ignore_stalls: bool,
}

impl Check for Declaration {
    const NAME: &'static str = "kafka";
    const ABOUT: &'static str =
        "Declares, pauses and removes resources as a provisioning service reports them to Kafka.";
    const EXAMPLE: &'static str = r#"templates:
  nginx_cluster:
    type: CONTAINER
    name: "${metadata.cluster_name}"
    url: "http://${metadata.cluster_name}.internal/"
sources:
  - kafka: { name: provisioning, brokers: ["kafka:9092"], topic: infrastructure.lifecycle }
"#;
    const KEYS: &'static [Key] = &[
        keys::BROKERS,
        Key::new("topic", keys::TOPIC_NAME, "The topic with the lifecycle messages.").required(),
        message_templates::KEY,
        Key::new(
            "ignore_stalls",
            ValueType::Bool,
            "Do not warn about a partition that has unread messages but returns none.",
        ),
        kit::source::MAX_RESOURCES,
        keys::TLS,
        keys::SASL,
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("resources", "", "Resources that the source has declared."),
        Metric::new("lag_messages", "", "Messages that have not been read yet."),
        Metric::new("invalid_messages", "", "Messages that were skipped as invalid, in total."),
        Metric::new("lost_messages", "", "Messages that were deleted unread, in total."),
    ]);
    const IS_SOURCE: bool = true;
    const RUNS_ON_AGENTS: bool = false;

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        keys::validate(document, found);
    }

    fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        let secret = self.settings.sasl.as_ref().and_then(|sasl| sasl.password_secret.as_ref());
        let brokers = self.settings.brokers.iter().filter_map(|broker| Endpoint::parse(broker));
        let destinations: Vec<_> = brokers.flat_map(|broker| broker.destinations()).collect();
        let certificates = self.settings.tls.as_ref().map(Tls::certificates).unwrap_or_default();
        let mut used = certificates.secrets_used(&destinations);
        used.extend(destinations.into_iter().filter_map(|to| Some((secret?.clone(), to))));
        used
    }
}
