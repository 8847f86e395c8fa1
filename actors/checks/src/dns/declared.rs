//! Configuration keys and metrics of `dns` checks.

use client::timings;
use kit::host_names;
use model::kind::{Absent, Check, Key, KeyProblems, Metric, ValueType};
use serde::Deserialize;

/// Supported record types (RFC 1035 and later).
const RECORD_TYPES: &[&str] = &["A", "AAAA", "CNAME", "MX", "NS", "PTR", "SOA", "SRV", "TXT"];

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub struct DnsCheck {
    pub(super) name: String,
    #[serde(rename = "type")]
    pub(super) record_type: String,
    pub(super) server: Option<String>,
    #[serde(default)]
    pub(super) expect: Vec<String>,
}

impl Check for DnsCheck {
    const NAME: &'static str = "dns";
    const ABOUT: &'static str = "A DNS query and the values expected in its answer.";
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
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        timings::DURATION,
        Metric::new("answers", "", "Number of records of the queried type."),
    ]);

    fn warnings(&self, found: &mut KeyProblems) {
        host_names::host("name", &self.name, found);
    }
}
