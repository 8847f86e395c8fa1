//! What `dns` checks declare.

use client::timings;
use kit::host_names;
use model::kind::{Absent, Check, Findings, Key, Metric, Takes};
use serde::Deserialize;

/// The kinds of record (RFC 1035 and its successors).
const RECORDS: &[&str] = &["A", "AAAA", "CNAME", "MX", "NS", "PTR", "SOA", "SRV", "TXT"];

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
    const ABOUT: &'static str = "A DNS query, and what its answer must hold.";
    const KEYS: &'static [Key] = &[
        Key::new(
            "name",
            Takes::Text(255),
            "The name to look up; without `server`, a short one by the host's search list.",
        )
        .required(),
        Key::new("type", Takes::OneOf("record type", RECORDS), "The record type.")
            .or(Absent::Filled("\"A\"")),
        Key::new(
            "server",
            Takes::Text(300),
            "The server to ask, with or without a port; those of this host if absent.",
        ),
        Key::new(
            "expect",
            Takes::List(64, &Takes::Text(1_000)),
            "Values that must all be among the answers.",
        ),
    ];
    const METRICS: Option<&'static [Metric]> =
        Some(&[timings::DURATION, Metric::new("answers", "", "Records of that type.")]);

    fn concerns(&self, found: &mut Findings) {
        host_names::host("name", &self.name, found);
    }
}
