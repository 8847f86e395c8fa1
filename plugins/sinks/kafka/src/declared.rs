//! Configuration of Kafka sinks.

use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt, ready};
use kafka::{Kafka, Settings, keys};
use kit::sink::{DeclaredSink, EventSink, SinkContext, SinkError, platform::SchemaVersion};
use model::{
    kind::{Key, KeyProblems},
    spec::Origin,
};
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::{DEFAULT_TOPIC, KafkaSink};

#[derive(Deserialize)]
pub(crate) struct Declared {
    #[serde(flatten)]
    pub(crate) settings: Settings,
    pub(crate) topic: String,
    pub(crate) lifecycle_topic: Option<String>,
    pub(crate) metrics_topic: Option<String>,
    pub(crate) schema_version: SchemaVersion,
}

impl DeclaredSink for Declared {
    const NAME: &'static str = "kafka";
    const ABOUT: &'static str = "A topic of Apache Kafka.";
    const EXAMPLE: &'static str = "\
sinks:
  - kafka:
      brokers: [\"kafka.example:9092\"]
      topic: infrastructure.status
";
    const KEYS: &'static [Key] = &[
        keys::BROKERS,
        Key::new(
            "topic",
            keys::TOPIC_NAME,
            "The topic for events; created with a partition for each shard if it does not exist.",
        )
        .defaults_to(DEFAULT_TOPIC),
        Key::new(
            "lifecycle_topic",
            keys::TOPIC_NAME,
            "A topic for lifecycle messages, such as created, started, stopped and deleted.",
        ),
        Key::new(
            "metrics_topic",
            keys::TOPIC_NAME,
            "A topic for the latest measurements of each resource, sent every 30 s.",
        ),
        SchemaVersion::KEY,
        keys::TLS,
        keys::SASL,
    ];

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        keys::validate(document, found);
        let mut used = vec![document.get("topic").and_then(Value::as_str).unwrap_or(DEFAULT_TOPIC)];
        for key in ["lifecycle_topic", "metrics_topic"] {
            let Some(topic) = document.get(key).and_then(Value::as_str) else { continue };
            if used.contains(&topic) {
                found.add(key, "the sink writes another format to this topic; choose another one");
            }
            used.push(topic);
        }
    }

    fn conflict(&self, other: &Self) -> Option<(&'static str, &'static str)> {
        let shares_broker =
            self.settings.brokers.iter().any(|b| other.settings.brokers.contains(b));
        (shares_broker && self.topic == other.topic)
            .then_some(("topic", "another sink publishes to this topic"))
    }

    fn open(
        self,
        context: SinkContext,
    ) -> BoxFuture<'static, Result<Arc<dyn EventSink>, SinkError>> {
        let kafka = Kafka::new(self.settings.clone(), Arc::clone(&context.client), Origin::Config);
        let sink = KafkaSink { kafka, declared: Arc::new(self), context };
        ready(Ok(Arc::new(sink) as Arc<dyn EventSink>)).boxed()
    }
}
