//! Configuration keys and metrics of `ports` checks.

use std::collections::BTreeSet;

use client::timings;
use kit::host_names;
use model::{
    check::RunsOn,
    kind::{Absent, Check, Key, KeyProblems, Metric, ValueType},
    ports::{MAX_PORTS, Port},
};
use serde::Deserialize;
use serde_json::{Map, Value};

use super::ranges::{RANGES, Ranges};
use crate::machine::runs_on;

const DEFAULT_RATE: u32 = 200;
/// The ports of remote access, file sharing, mail, web servers, databases, queues and container platforms.
pub(super) const COMMON_PORTS: [u16; 80] = [
    21, 22, 23, 25, 53, 80, 88, 110, 111, 135, 139, 143, 179, 389, 443, 445, 465, 502, 515, 554,
    587, 631, 636, 873, 993, 995, 1080, 1433, 1521, 1723, 1883, 2049, 2181, 2222, 2375, 2376, 2379,
    3000, 3128, 3306, 3389, 4444, 5000, 5060, 5432, 5601, 5672, 5900, 5984, 5985, 5986, 6000, 6379,
    6443, 6650, 7001, 8000, 8006, 8008, 8080, 8081, 8086, 8123, 8200, 8291, 8443, 8500, 8888, 9000,
    9042, 9090, 9092, 9100, 9200, 10000, 10250, 11211, 11434, 15672, 27017,
];

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub(super) struct PortsCheck {
    pub(super) host: Option<String>,
    pub(super) expect: Option<Ranges>,
    pub(super) scan: Option<Ranges>,
    #[serde(default)]
    pub(super) ignore: Ranges,
    rate: Option<u32>,
    #[serde(default)]
    pub(super) loopback: bool,
    pub(super) node: Option<String>,
}

impl PortsCheck {
    pub(super) fn rate(&self) -> u32 {
        self.rate.unwrap_or(DEFAULT_RATE).max(1)
    }

    pub(super) fn expected(&self) -> BTreeSet<Port> {
        self.expect.as_ref().map(Ranges::to_set).unwrap_or_default()
    }

    /// Returns the TCP ports to try on `host`, the expected ones first.
    pub(super) fn ports_to_scan(&self) -> Vec<u16> {
        let expected = self.expected();
        let is_selected = |number: &u16| {
            let port = Port { is_udp: false, number: *number };
            let is_common = || COMMON_PORTS.binary_search(number).is_ok();
            self.scan.as_ref().map_or_else(is_common, |scan| scan.contains(port))
                && !self.ignore.contains(port)
                && !expected.contains(&port)
        };
        expected.iter().map(|port| port.number).chain((1..=u16::MAX).filter(is_selected)).collect()
    }
}

impl Check for PortsCheck {
    const NAME: &'static str = model::ports::KIND;
    const ABOUT: &'static str =
        "The open ports of a host, compared with a list or with an accepted baseline.";
    const EXAMPLE: &'static str = "\
resources:
  - type: HOST
    name: exposure
    interval: 5m
    check: { ports: { host: 192.0.2.9, expect: [22, 443] } }
";
    const KEYS: &'static [Key] = &[
        Key::new(
            "host",
            ValueType::Text(255),
            "The name or address to scan over TCP. Without it, the node or agent lists its own TCP and UDP \
             listeners.",
        )
        .target(),
        Key::new(
            "expect",
            RANGES,
            "The ports that must be open; any other is a warning. Without it, the first scan is the baseline.",
        ),
        Key::new(
            "scan",
            RANGES,
            "The ports to examine besides `expect`, such as `[1-1024, 8080]`. By default, 80 common ports of \
             `host`, or all listeners except on ephemeral UDP ports.",
        ),
        Key::new("ignore", RANGES, "Ports to leave out of `scan`."),
        Key::new("rate", ValueType::Integer(1, 1_000), "Connection attempts per second to `host`.")
            .or(Absent::Implied("200")),
        Key::new("loopback", ValueType::Bool, "Without `host`, include listeners on loopback.")
            .or(Absent::Implied("false")),
        Key::new("node", ValueType::Text(100), "Without `host`, the node whose listeners are read.")
            .or(Absent::ThisNode),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        timings::DURATION,
        Metric::new("open_ports", "", "Number of open ports."),
        Metric::new("refused_ports", "", "Ports of `host` that refused the connection.")
            .needing("`host`"),
        Metric::new(
            "silent_ports",
            "",
            "Ports of `host` that did not respond, or were unreachable.",
        )
        .needing("`host`"),
        Metric::new("missing_ports", "", "Expected ports that are not open."),
        Metric::new("unexpected_ports", "", "Open ports that are neither expected nor accepted."),
    ]);

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        let ranges = |key: &str| Ranges::deserialize(document.get(key)?).ok();
        let has_host = document.contains_key("host");
        if ranges("expect").is_some_and(|expect| expect.ports().nth(MAX_PORTS).is_some()) {
            found
                .add("expect", format!("has more than {MAX_PORTS} ports; use `ignore` for ranges"));
        }
        for key in ["expect", "scan"] {
            if has_host && ranges(key).is_some_and(|ranges| ranges.has_udp()) {
                found
                    .add(key, "UDP cannot be scanned; remove `host` and run the check on an agent");
            }
        }
        if has_host && document.contains_key("loopback") {
            found.add("loopback", "has no effect with `host`; remove one of them");
        }
        if !has_host && document.contains_key("rate") {
            found.add("rate", "has no effect without `host`; remove it");
        }
    }

    fn normalize(document: &mut Map<String, Value>) {
        // Any node can scan another host.
        if document.contains_key("host") {
            document.remove("node");
        }
    }

    fn warnings(&self, found: &mut KeyProblems) {
        if let Some(host) = &self.host {
            host_names::host("host", host, found);
        }
    }

    fn runs(&self) -> RunsOn {
        runs_on(self.node.as_deref())
    }
}
