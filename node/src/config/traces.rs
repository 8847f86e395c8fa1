//! Decodes the `tracing` section.

use std::{path::PathBuf, sync::LazyLock};

use history::Endpoint;
use model::kind::{CustomType, Key, Table, ValueType};
use serde_json::json;

use super::BUILD;

/// The path at which OTLP/HTTP receives traces.
const TRACES_PATH: &str = "/v1/traces";

const OWN_KEYS: &[Key] = &[
    Key::new(
        "otlp_url",
        Endpoint::URL_TYPE,
        "OTLP/HTTP receiver, such as `http://collector:4318`. `/v1/traces` is appended if it is missing.",
    )
    .required(),
    Key::new(
        "sample_ratio",
        RATIO,
        "Share of traces to record. A request with a `traceparent` header follows the caller's decision.",
    )
    .defaults_to("1"),
];

/// [`ValueType::Number`] would exclude 1.
const RATIO: ValueType = ValueType::Custom(&CustomType {
    read: |value| match value.as_f64() {
        Some(0.0..=1.0) => Ok(value.clone()),
        _ => Err(format!("expected a number from 0 to 1, found {value}")),
    },
    schema: || json!({"title": "number", "type": "number", "minimum": 0, "maximum": 1}),
});

static KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| [OWN_KEYS, Endpoint::HTTP_KEYS].concat());

/// The `tracing` section.
#[derive(Debug, Clone)]
pub(crate) struct Tracing {
    /// The complete URL for traces, and the credentials.
    pub(crate) collector: Endpoint,
    /// The share of new traces that are recorded.
    pub(crate) sample_ratio: f64,
}

pub(super) fn key() -> Key {
    let about =
        "Export of traces of this node's requests, checks and notifications. Off if absent.";
    Key::new("tracing", ValueType::Object(&KEYS), about)
}

pub(super) fn decode(
    root: &Table<'_>,
    resolve_path: &dyn Fn(&str, &str) -> PathBuf,
) -> Option<Tracing> {
    let table = root.table("tracing")?;
    let context = configuration::history_context(&BUILD, resolve_path);
    let mut collector = Endpoint::decode(&table, "otlp_url", &context)?;
    let base = collector.url.path().trim_end_matches('/').trim_end_matches(TRACES_PATH);
    let path = format!("{base}{TRACES_PATH}");
    collector.url.set_path(&path);
    Some(Tracing { collector, sample_ratio: table.value("sample_ratio") })
}
