//! Configuration keys and metrics of `dns` checks.

use client::{dns::names, timings};
use hickory_proto::rr::{Name, RecordType};
use kit::host_names;
use model::{
    Millis,
    kind::{Absent, Check, Key, KeyProblems, Metric, ValueType},
};
use serde::Deserialize;
use serde_json::{Map, Value};

use super::question_name;

/// Maximum number of servers in a comparison.
pub(super) const MAX_SERVERS: usize = 16;
/// Supported record types (RFC 1035 and later).
const RECORD_TYPES: &[&str] = &["A", "AAAA", "CNAME", "MX", "NS", "PTR", "SOA", "SRV", "TXT"];

/// The keys without which the metrics of a comparison are absent.
const COMPARISON: &str = "`servers` or `zone`";

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub struct DnsCheck {
    pub(super) name: String,
    #[serde(rename = "type")]
    pub(super) record_type: String,
    pub(super) server: Option<String>,
    #[serde(default)]
    pub(super) expect: Vec<String>,
    #[serde(flatten)]
    pub(super) comparison: ComparisonKeys,
}

/// The keys that make the check compare several servers. None has a stored default, so that other checks retain the
/// format that older nodes read.
#[derive(Clone, Default, Deserialize)]
pub(super) struct ComparisonKeys {
    #[serde(default)]
    pub(super) servers: Vec<String>,
    pub(super) zone: Option<String>,
    pub(super) grace: Option<Millis>,
    pub(super) compare_values: Option<bool>,
    pub(super) compare_serials: Option<bool>,
}

impl ComparisonKeys {
    pub(super) fn is_set(&self) -> bool {
        !self.servers.is_empty() || self.zone.is_some()
    }
}

impl Check for DnsCheck {
    const NAME: &'static str = "dns";
    const ABOUT: &'static str = "A DNS query and the values expected in its answer, from one server or from several that must agree.";
    const EXAMPLE: &'static str = "\
resources:
  - type: SERVICE
    name: shop-dns
    check:
      dns: { name: shop.example, type: A, expect: [192.0.2.10] }
";
    const KEYS: &'static [Key] = &[
        Key::new(
            "name",
            ValueType::Text(255),
            "The name to look up. Without `server`, short names use the host's search list.",
        )
        .required(),
        Key::new("type", ValueType::OneOf("record type", RECORD_TYPES), "The record type.")
            .or(Absent::Filled("\"A\"")),
        Key::new(
            "server",
            ValueType::Text(300),
            "The name server to query, with an optional port; defaults to this host's name servers.",
        ),
        Key::new(
            "expect",
            ValueType::List(64, &ValueType::Text(1_000)),
            "Values that must all be in the answer. For MX and SRV, the host name alone also matches.",
        ),
        Key::new(
            "servers",
            ValueType::List(MAX_SERVERS, &ValueType::Text(300)),
            "Name servers whose answers are compared, each with an optional port. Replaces `server`.",
        ),
        Key::new(
            "zone",
            ValueType::Text(255),
            "The zone of `name`. Compares the answers and SOA serials of the servers in its NS records, or of \
             `servers`, which must all be authoritative.",
        ),
        Key::new(
            "grace",
            ValueType::Duration(Millis(0), Millis::from_secs(7 * 86_400)),
            "The time for which compared servers may differ before that is a warning.",
        )
        .or(Absent::Implied("15m")),
        Key::new(
            "compare_values",
            ValueType::Bool,
            "Set to false for geo-DNS: each server must then only have a record, and the values of `expect`.",
        )
        .or(Absent::Implied("true")),
        Key::new(
            "compare_serials",
            ValueType::Bool,
            "Set to false if the servers number the zone independently, as several providers do.",
        )
        .or(Absent::Implied("true")),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        timings::DURATION,
        Metric::new("answers", "", "Number of records of the queried type.")
            .needing("a check without `servers` and `zone`"),
        Metric::new("servers", "", "Number of addresses of compared servers.").needing(COMPARISON),
        Metric::new(
            "servers_failed",
            "",
            "Number of those addresses that are silent or lame, or return an error.",
        )
        .needing(COMPARISON),
        Metric::new(
            "distinct_answers",
            "",
            "Number of different answers among the compared servers.",
        )
        .needing(COMPARISON),
        Metric::new("serial_lag", "", "Difference between the newest and the oldest SOA serial.")
            .needing("`compare_serials`, and `zone` or the SOA records of `servers`"),
    ]);

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        let has = |key: &str| document.contains_key(key);
        if has("server") && has("servers") {
            found.add("servers", "set `server` or `servers`, not both");
        }
        if is_outside_zone(document) == Some(true) {
            found.add(
                "zone",
                "does not contain `name`; write `name` in full, such as www.shop.example",
            );
        }
        for key in ["grace", "compare_values", "compare_serials"] {
            if has(key) && !has("servers") && !has("zone") {
                found.add(key, "applies only to a comparison; set `servers` or `zone`");
            }
        }
    }

    fn warnings(&self, found: &mut KeyProblems) {
        host_names::host("name", &self.name, found);
        if let Some(zone) = &self.comparison.zone {
            host_names::host("zone", zone, found);
        }
    }

    fn is_repeatable(&self) -> bool {
        true
    }
}

pub(super) fn zone_name(text: &str) -> Option<Name> {
    let mut zone = names::parse(text)?;
    zone.set_fqdn(true);
    Some(zone)
}

fn is_outside_zone(document: &Map<String, Value>) -> Option<bool> {
    let text = |key: &str| document.get(key)?.as_str();
    let kind = if text("type") == Some("PTR") { RecordType::PTR } else { RecordType::A };
    Some(!zone_name(text("zone")?)?.zone_of(&question_name(text("name")?, kind)?))
}
