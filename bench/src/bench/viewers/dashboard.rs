//! Reads the queries of a Grafana dashboard, and generates a host that has the series they select.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::BufReader,
    path::Path,
};

use anyhow::{Context, Result, ensure};
use flate2::read::GzDecoder;
use harness::history::INTERVAL;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use regex::{Captures, Regex};
use serde_json::Value;
use series::{Datum, Labels, NAME, Operator};
use wire::remote_write::Message;

/// The step for 24 hours in a panel of about 720 pixels, in milliseconds.
pub(super) const STEP: i64 = 120_000;

/// Labels of the node exporter that queries do not name, by the prefix of the metric.
const DIMENSIONS: [(&str, &str, &str); 7] = [
    ("node_cpu_", "cpu", "0 1 2 3 4 5 6 7"),
    ("node_schedstat_", "cpu", "0 1 2 3 4 5 6 7"),
    ("node_softnet_", "cpu", "0 1 2 3 4 5 6 7"),
    ("node_disk_", "device", "sda sdb"),
    ("node_network_", "device", "lo eth0 eth1"),
    ("node_filesystem_", "mountpoint", "/ /boot /var"),
    ("node_hwmon_", "chip", "a b"),
];

/// The panels of a modest dashboard for one host.
const BUILT_IN: [&str; 10] = [
    r#"avg(rate(node_cpu_seconds_total{mode="user"}[5m]))"#,
    r#"avg(rate(node_cpu_seconds_total{mode="system"}[5m]))"#,
    r#"avg(rate(node_cpu_seconds_total{mode="iowait"}[5m]))"#,
    "node_load1",
    "1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes",
    "1 - node_filesystem_avail_bytes / node_filesystem_size_bytes",
    "rate(node_disk_read_bytes_total[5m])",
    "rate(node_disk_written_bytes_total[5m])",
    "rate(node_network_receive_bytes_total[5m])",
    "rate(node_network_transmit_bytes_total[5m])",
];

pub(super) struct PanelQuery {
    pub(super) expr: String,
    pub(super) is_instant: bool,
}

/// Returns the queries to use if no dashboard file is named.
pub(super) fn built_in() -> Vec<PanelQuery> {
    BUILT_IN.map(|expr| PanelQuery { expr: expr.to_owned(), is_instant: false }).into()
}

/// Returns the queries of all panels. A variable of the dashboard has its own name as its value.
pub(super) fn read(path: &Path) -> Result<Vec<PanelQuery>> {
    let file = File::open(path).with_context(|| format!("cannot open {}", path.display()))?;
    let dashboard: Value = if path.extension().is_some_and(|extension| extension == "gz") {
        serde_json::from_reader(BufReader::new(GzDecoder::new(file)))?
    } else {
        serde_json::from_reader(BufReader::new(file))?
    };
    let variable = Regex::new(r"\$([A-Za-z_]\w*)|\$\{(\w+)[^}]*\}")?;
    let value = |found: &Captures<'_>| match found.extract().1 {
        ["__rate_interval"] => format!("{}ms", STEP + INTERVAL),
        ["__interval" | "interval"] => format!("{STEP}ms"),
        ["__range"] => "1d".to_owned(),
        [name] => name.to_owned(),
    };
    let (mut queries, mut pending) = (Vec::new(), vec![&dashboard]);
    while let Some(item) = pending.pop() {
        pending.extend(
            ["panels", "targets"].iter().filter_map(|key| item[key].as_array()).flatten().rev(),
        );
        if let Some(expr) =
            item["expr"].as_str().filter(|expr| !expr.is_empty() && item["hide"] != true)
        {
            let expr = variable.replace_all(expr, value).into_owned();
            queries.push(PanelQuery { expr, is_instant: item["instant"] == true });
        }
    }
    ensure!(!queries.is_empty(), "{} has no PromQL queries", path.display());
    Ok(queries)
}

pub(super) struct Host {
    series: Vec<(Labels, f64)>,
    random: StdRng,
    /// The time of the latest scrape.
    pub(super) time: i64,
}

impl Host {
    /// Gives each metric all combinations of the label values that the queries select.
    pub(super) fn new(queries: &[PanelQuery], time: i64) -> Result<Self> {
        let mut metrics = BTreeMap::<String, BTreeMap<String, BTreeSet<String>>>::new();
        for PanelQuery { expr, .. } in queries {
            for mut matchers in
                promql::Query::parse(expr).with_context(|| expr.clone())?.selectors()
            {
                matchers.retain(|one| matches!(one.operator, Operator::Equal | Operator::Matches));
                matchers.retain(|one| {
                    one.operator == Operator::Equal || one.value.chars().all(char::is_alphanumeric)
                });
                let Some(name) = matchers.iter().find(|one| one.name == NAME) else { continue };
                let labels = metrics.entry(name.value.clone()).or_default();
                for (_, label, values) in
                    DIMENSIONS.iter().filter(|one| name.value.starts_with(one.0))
                {
                    labels
                        .entry((*label).to_owned())
                        .or_default()
                        .extend(values.split(' ').map(str::to_owned));
                }
                for matcher in matchers {
                    labels.entry(matcher.name).or_default().insert(matcher.value);
                }
            }
        }
        let series = metrics.values().flat_map(combinations).map(|labels| (labels, 1e9)).collect();
        Ok(Self { series, random: StdRng::seed_from_u64(1), time })
    }

    pub(super) fn series_count(&self) -> usize {
        self.series.len()
    }

    /// Returns the next scrapes as a remote write request. All values increase, so that any can be a counter.
    pub(super) fn scrape(&mut self, count: i64) -> Vec<u8> {
        let mut message = Message::default();
        for (labels, value) in &mut self.series {
            for scrape in 1..=count {
                *value += f64::from(self.random.random_range(0..1_000));
                message.push(labels.view(), self.time + scrape * INTERVAL, &Datum::Float(*value));
            }
        }
        self.time += count * INTERVAL;
        message.body()
    }
}

fn combinations(labels: &BTreeMap<String, BTreeSet<String>>) -> Vec<Labels> {
    labels.iter().fold(vec![Labels::default()], |all, (name, values)| {
        all.iter().flat_map(|one| values.iter().map(|value| one.with(name, value))).collect()
    })
}
