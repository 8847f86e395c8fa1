//! Traffic and errors of network interfaces, from `/proc/net/dev` and `/sys/class/net`.

use std::{collections::BTreeMap, time::Duration};

use model::details::Table;
use serde_json::json;
use tokio::time::Instant;

use super::sample::{Sample, flag, increases};
use crate::machine::{Root, numbers};

/// Maximum number of interfaces that are reported individually.
const MAX_INTERFACES: usize = 64;
/// The time for which the state and speed of interfaces are cached.
const LINK_TTL: Duration = Duration::from_secs(60);
/// Name prefixes of the host's ends of container links. Each container would create new series.
const CONTAINER_LINKS: [&str; 3] = ["veth", "cali", "lxc"];
/// Series name and column.
const SERIES: [(&str, usize); 8] = [
    ("node_network_receive_bytes_total", 0),
    ("node_network_receive_packets_total", 1),
    ("node_network_receive_errs_total", 2),
    ("node_network_receive_drop_total", 3),
    ("node_network_transmit_bytes_total", 8),
    ("node_network_transmit_packets_total", 9),
    ("node_network_transmit_errs_total", 10),
    ("node_network_transmit_drop_total", 11),
];

type Columns = [f64; 12];

/// Holds the counters of the previous sample.
#[derive(Default)]
pub(super) struct Interfaces {
    counters: BTreeMap<String, Columns>,
    links: BTreeMap<String, Link>,
}

struct Link {
    read_at: Instant,
    /// True if it is backed by physical or virtual hardware, and is not a member of another such interface.
    is_device: bool,
    state: String,
    bytes_per_sec: Option<f64>,
}

/// The rates of an interface between two samples, per second.
#[derive(Clone, Copy, Default)]
struct Rates {
    received: f64,
    sent: f64,
    errors: f64,
    drops: f64,
}

impl Interfaces {
    /// `seconds` is the time since the last call.
    pub(super) fn read(&mut self, root: &Root, seconds: f64, sample: &mut Sample) {
        let current = root.namespaced("net/dev").lines().filter_map(parse).collect();
        let before = std::mem::replace(&mut self.counters, current);
        self.refresh_links(root);
        let rates = self.counters.iter().map(|(name, now)| {
            let rates = before.get(name).and_then(|before| Rates::of(now, before, seconds));
            (name.as_str(), rates.unwrap_or_default())
        });
        let rates: BTreeMap<&str, Rates> = rates.collect();
        if !rates.is_empty() {
            self.report_totals(&rates, sample);
            self.report_each(&rates, sample);
        }
    }

    fn refresh_links(&mut self, root: &Root) {
        let Self { counters, links } = self;
        links.retain(|name, link| counters.contains_key(name) && link.read_at.elapsed() < LINK_TTL);
        for name in counters.keys().filter(|name| !is_container_link(name)) {
            links.entry(name.clone()).or_insert_with(|| Link::read(root, name));
        }
    }

    /// Only devices count, because traffic of containers, bridges and bonds also passes a device. Without devices, as
    /// in a container, all interfaces but loopback count.
    fn report_totals(&self, rates: &BTreeMap<&str, Rates>, sample: &mut Sample) {
        let has_devices = self.links.values().any(|link| link.is_device);
        let is_device = |name: &str| self.links.get(name).is_some_and(|link| link.is_device);
        let (mut bytes, mut errors, mut most_errors) = (0.0, 0.0, 0.0);
        for (name, rates) in rates {
            if if has_devices { is_device(name) } else { *name != "lo" } {
                bytes += rates.received + rates.sent;
                errors += rates.errors;
                if rates.errors > most_errors {
                    most_errors = rates.errors;
                    sample.set_hint("network_errors_per_sec", name);
                }
            }
            if is_device(name) {
                sample.offer(&format!("network_errors_per_sec:{name}"), rates.errors);
            }
        }
        sample.metrics.network_io_bytes_per_sec = Some(bytes);
        sample.metrics.set("network_errors_per_sec", errors);
    }

    fn report_each(&self, rates: &BTreeMap<&str, Rates>, sample: &mut Sample) {
        let columns = [
            ("interface", ""),
            ("state", ""),
            ("received_per_second", "bytes"),
            ("sent_per_second", "bytes"),
            ("errors_per_second", ""),
            ("drops_per_second", ""),
        ];
        let mut table = Table::new("interfaces", "Network interfaces", &columns);
        let mut links: Vec<_> = self.links.iter().collect();
        links.sort_by_key(|(_, link)| !link.is_device);
        for (name, link) in links.into_iter().take(MAX_INTERFACES) {
            link.write_series(name, &self.counters[name], sample);
            let Rates { received, sent, errors, drops } = rates[name.as_str()];
            let values = [received, sent, errors, drops].map(Into::into);
            table.push([json!(name), json!(link.state)].into_iter().chain(values));
        }
        sample.add_table(table);
    }
}

pub(super) fn is_container_link(name: &str) -> bool {
    CONTAINER_LINKS.iter().any(|prefix| name.starts_with(prefix))
}

fn parse(line: &str) -> Option<(String, Columns)> {
    let (name, columns) = line.rsplit_once(':')?;
    Some((name.trim().to_owned(), *numbers(columns).first_chunk()?))
}

impl Link {
    fn read(root: &Root, name: &str) -> Self {
        let path = |file: &str| format!("/sys/class/net/{name}/{file}");
        // The speed is in Mbit/s, or -1 if it is unknown.
        let speed = numbers(&root.text(&path("speed")));
        Self {
            read_at: Instant::now(),
            is_device: root.has(&path("device")) && !root.has(&path("master/device")),
            state: root.value(&path("operstate")),
            bytes_per_sec: speed.first().map(|megabits| megabits * 125_000.0),
        }
    }

    fn write_series(&self, name: &str, counters: &Columns, Sample { series, .. }: &mut Sample) {
        let labels = [("device", name)];
        for (name, column) in SERIES {
            series.push(name, &labels, counters[column]);
        }
        series.push("node_network_up", &labels, flag(self.state == "up"));
        if let Some(speed) = self.bytes_per_sec {
            series.push("node_network_speed_bytes", &labels, speed);
        }
    }
}

impl Rates {
    fn of(now: &Columns, before: &Columns, seconds: f64) -> Option<Self> {
        let counters = |c: &Columns| [c[0], c[8], c[2] + c[10], c[3] + c[11]];
        let increases = increases(counters(now), counters(before))?;
        let [received, sent, errors, drops] = increases.map(|increase| increase / seconds);
        Some(Self { received, sent, errors, drops })
    }
}
