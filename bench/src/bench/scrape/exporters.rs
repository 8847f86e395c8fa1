//! Simulated node exporters. A page has 399 series in 263 families: about 30 % change in every scrape, 30 % are
//! constants that differ between hosts, and the rest are zero.

use std::{
    io::{self, Write},
    sync::Arc,
    time::Instant,
};

use anyhow::Result;
use axum::{Router, body::Bytes, extract::Path, routing::get};
use flate2::{Compression, write::GzEncoder};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};
use tokio::{net::TcpListener, sync::Mutex, task::JoinSet};

use super::INTERVAL;

/// Series per target, including the five about the scrape.
pub(super) const SERIES: usize = 404;
/// Further targets share ports, to stay within the limit of open files.
const MAX_PORTS: usize = 200;
const WORDS: [&str; 17] = [
    "active", "bytes", "cached", "dropped", "errors", "free", "huge", "inuse", "merged", "packets",
    "pages", "queue", "receive", "seconds", "time", "transmit", "written",
];
/// Subsystem, number of families, series per family, and their labels, in which `#` is the series' number.
const COLLECTORS: [(&str, usize, usize, &str); 8] = [
    ("cpu", 2, 16, r##"{cpu="#",mode="user"}"##),
    ("disk", 18, 2, r#"{device="nvme#n1"}"#),
    ("filesystem", 7, 3, r#"{device="/dev/nvme0n1p#",fstype="ext4",mountpoint="/srv/volume#"}"#),
    ("memory", 60, 1, ""),
    ("netstat", 80, 1, ""),
    ("network", 34, 2, r#"{device="eth#"}"#),
    ("scrape", 2, 21, r#"{collector="collector#"}"#),
    ("sockstat", 60, 1, ""),
];

/// Returns the text before each value of a page.
fn template() -> Vec<String> {
    let mut lines = Vec::new();
    for (subsystem, families, series, labels) in COLLECTORS {
        for family in 0..families {
            let [one, other] = [family, family / WORDS.len() + 3 * family + subsystem.len()]
                .map(|n| WORDS[n % WORDS.len()]);
            let name = format!("node_{subsystem}_{one}_{other}");
            let mut header = format!(
                "# HELP {name} Statistic {one} {other} of {subsystem}.\n# TYPE {name} gauge\n"
            );
            lines.extend((0..series).map(|n| {
                format!(
                    "{}{name}{} ",
                    std::mem::take(&mut header),
                    labels.replace('#', &n.to_string())
                )
            }));
        }
    }
    lines
}

struct Host {
    random: StdRng,
    numbers: Vec<u32>,
    /// The number of the interval, and its page. All scrapers get the same values.
    page: Option<(u64, Bytes)>,
}

impl Host {
    fn new(seed: usize) -> Self {
        let mut random = StdRng::seed_from_u64(seed as u64);
        let numbers = (0..SERIES).map(|n| random.random_range(0..1 << (4 + n % 23))).collect();
        Self { random, numbers, page: None }
    }

    fn next_page(&mut self, template: &[String]) -> io::Result<Bytes> {
        let mut page = Vec::new();
        for (n, (text, number)) in template.iter().zip(&mut self.numbers).enumerate() {
            let mut grow = |max: u32| {
                *number = number.wrapping_add(self.random.random_range(1..max));
                f64::from(*number)
            };
            // CPU seconds, events, bytes, memory, durations, and constants.
            let value = match n % 20 {
                0 => grow(500) / 100.0,
                1 => grow(100),
                2 => grow(1_000_000),
                3 => f64::from(*number + self.random.random_range(0..2_000)) * 4_096.0,
                4 | 5 => f64::from(self.random.random_range(10_000..900_000)) / 1e9,
                6..12 => f64::from(*number),
                _ => 0.0,
            };
            writeln!(page, "{text}{value}")?;
        }
        let mut packed = GzEncoder::new(Vec::new(), Compression::new(3));
        packed.write_all(&page)?;
        packed.finish().map(Bytes::from)
    }
}

/// Serves the targets until the returned tasks are dropped, and returns their `static_configs`.
pub(super) async fn start(count: usize) -> Result<(JoinSet<io::Result<()>>, Vec<Value>)> {
    let hosts: Arc<[_]> = (0..count).map(|n| Mutex::new(Host::new(n))).collect();
    let (template, began) = (Arc::new(template()), Instant::now());
    let serve = move |Path(n): Path<usize>| async move {
        let (mut host, round) =
            (hosts[n % count].lock().await, began.elapsed().as_secs() / INTERVAL.as_secs());
        let page = match host.page.take() {
            Some((of, page)) if of == round => page,
            _ => host.next_page(&template).unwrap_or_default(),
        };
        host.page = Some((round, page.clone()));
        ([("content-type", "text/plain; version=0.0.4"), ("content-encoding", "gzip")], page)
    };
    let (routes, mut servers, mut addresses) =
        (Router::new().route("/{n}", get(serve)), JoinSet::new(), Vec::new());
    for _ in 0..count.min(MAX_PORTS) {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        addresses.push(listener.local_addr()?.to_string());
        servers.spawn(axum::serve(listener, routes.clone()).into_future());
    }
    let target = |n: usize| {
        let labels = json!({"instance": format!("host{n}.example:9100"), "__metrics_path__": format!("/{n}")});
        json!({"targets": [addresses[n % MAX_PORTS]], "labels": labels})
    };
    Ok((servers, (0..count).map(target).collect()))
}
