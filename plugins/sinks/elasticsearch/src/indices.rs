//! The daily indices: their names, their template, and the retention of metrics.
//!
//! Invariant: only an index named exactly `PREFIX-metrics-YYYY.MM.DD` is ever deleted, and never by a wildcard.

use std::collections::BTreeMap;

use client::clock::now;
use kit::sink::SinkError;
use model::{Millis, WallTime};
use reqwest::{Method, StatusCode};
use serde::{Deserialize, Serialize, de::IgnoredAny};
use serde_json::{Value, json};
use tracing::info;

use crate::server::Server;

const DAY_MILLIS: i64 = 86_400_000;
/// Above Elasticsearch's built-in templates, and below the 200 that its manual suggests for those of users.
const TEMPLATE_PRIORITY: u32 = 150;

/// The mapped fields by type. Others are stored but not indexed, so that no document can change the mapping.
const FIELDS: [(&str, &str); 5] = [
    ("date", "timestamp health.last_check faults.since ended_faults.since ended_faults.ended_at"),
    ("text", "reason rejection health.message faults.text ended_faults.text"),
    (
        "keyword",
        "event_id metric_id infrastructure_id cluster_id user_id type action status previous_status \
         container_id container_name metadata.cluster_name metadata.version metadata.triggered_by health.status \
         event_type health_status previous_health_status suppressed_by bellwether_cluster incarnation \
         resource.id resource.type resource.name resource.namespace resource.cluster resource.labels \
         reason_code faults.code faults.subject faults.severity \
         ended_faults.code ended_faults.subject ended_faults.severity ended_faults.ending",
    ),
    (
        "long",
        "shard offset sequence gap_from metadata.node_count memory.used_bytes memory.limit_bytes network.rx_bytes \
         network.tx_bytes network.rx_packets network.tx_packets disk.read_bytes disk.write_bytes",
    ),
    ("double", "cpu.usage_percent cpu.cores memory.usage_percent"),
];

/// The content of an index. The order is part of stored cursors.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Family {
    Events,
    Health,
    Metrics,
}

impl Family {
    /// Returns the part of an index name before the day.
    fn start(self, prefix: &str) -> String {
        let family = match self {
            Self::Events => "events",
            Self::Health => "health",
            Self::Metrics => "metrics",
        };
        format!("{prefix}-{family}-")
    }
}

/// A daily index. Older ones sort first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Index {
    /// Days since 1970, in UTC.
    day: i64,
    family: Family,
}

impl Index {
    pub(crate) fn at(family: Family, time: WallTime) -> Self {
        Self { day: time.0 / DAY_MILLIS, family }
    }

    /// Returns today's index of the same family.
    pub(crate) fn current(self) -> Self {
        Self::at(self.family, now())
    }

    pub(crate) fn name(self, prefix: &str) -> String {
        self.family.start(prefix) + &day(WallTime(self.day.saturating_mul(DAY_MILLIS)))
    }
}

/// Formats a day as `YYYY.MM.DD`, which sorts by time.
fn day(time: WallTime) -> String {
    time.to_string()[..10].replace('-', ".")
}

/// Installs the template unless there is one, which its administrator may have changed.
pub(crate) async fn ensure_template(server: &Server) -> Result<(), SinkError> {
    let prefix = &server.prefix;
    let path = format!("_index_template/{prefix}");
    let mut response = server.send(Method::GET, &path, None).await?;
    if response.status == StatusCode::NOT_FOUND {
        let mut template = template(prefix);
        response = server.send(Method::PUT, &path, Some(template.to_string())).await?;
        // Elastic Cloud Serverless manages replicas itself, and rejects their settings.
        if response.status == StatusCode::BAD_REQUEST {
            template["template"]["settings"] = json!({});
            response = server.send(Method::PUT, &path, Some(template.to_string())).await?;
        }
    }
    server.decode::<IgnoredAny>(&response).map(drop)
}

fn template(prefix: &str) -> Value {
    let mut properties = json!({});
    for (kind, fields) in FIELDS {
        for field in fields.split(' ') {
            properties[field] = json!({"type": kind});
            if kind == "keyword" {
                // Lucene rejects a document with a term of more than 32,766 bytes.
                properties[field]["ignore_above"] = 8_191.into();
            }
        }
    }
    let families = [Family::Events, Family::Health, Family::Metrics];
    json!({
        // With the year's first digit, the patterns do not overlap those of a prefix such as `infra-events`.
        "index_patterns": families.map(|family| family.start(prefix) + "2*"),
        "priority": TEMPLATE_PRIORITY,
        "template": {
            "settings": {"auto_expand_replicas": "0-1"},
            "mappings": {"dynamic": false, "properties": properties},
        },
    })
}

/// Deletes the metrics indices whose day ended before the retention period.
pub(crate) async fn expire(server: &Server, retention: Millis) -> Result<(), SinkError> {
    let start = Family::Metrics.start(&server.prefix);
    let path = format!("{start}*/_alias?expand_wildcards=open,closed");
    let listed: BTreeMap<String, IgnoredAny> =
        server.decode(&server.send(Method::GET, &path, None).await?)?;
    let oldest = day(now().minus(retention));
    let is_expired = |suffix: &str| is_day(suffix) && suffix < oldest.as_str();
    for index in listed.keys().filter(|index| index.strip_prefix(&start).is_some_and(is_expired)) {
        let response = server.send(Method::DELETE, index, None).await?;
        if response.status != StatusCode::NOT_FOUND {
            server.decode::<IgnoredAny>(&response)?;
            info!(index, "deleted an expired metrics index");
        }
    }
    Ok(())
}

fn is_day(text: &str) -> bool {
    let midnight = format!("{}T00:00:00Z", text.replace('.', "-"));
    WallTime::parse_rfc3339(&midnight).is_some_and(|time| day(time) == text)
}
