//! Scrape targets and a remote write client that remember every sample, so that the stored ones can be counted.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context, Result};
use bellwether_tests::{
    history::{Api, now},
    receiver::{Receiver, Reply},
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio_util::task::AbortOnDropHandle;

use crate::support::body;

pub(super) const TARGETS: usize = 6;
const PUSH_INTERVAL: Duration = Duration::from_millis(250);

/// Serves the metric `load`. The integer part of a value is the number of its scrape, among those of all targets.
pub(super) struct Exporter {
    server: Receiver,
    served: Arc<Mutex<Served>>,
}

struct Served {
    series_per_target: usize,
    /// The number of samples in each response.
    scrapes: Vec<usize>,
}

/// The samples of some scrapes.
#[derive(Debug, Default)]
pub(super) struct ScrapeCount {
    pub(super) served: usize,
    pub(super) stored: usize,
    pub(super) duplicates: usize,
    /// The numbers of the scrapes of which samples are missing.
    pub(super) incomplete: Vec<usize>,
}

impl Exporter {
    pub(super) fn start(series_per_target: usize) -> Result<Self> {
        let served = Arc::new(Mutex::new(Served { series_per_target, scrapes: Vec::new() }));
        let shared = Arc::clone(&served);
        let server = Receiver::listen(Ipv4Addr::LOCALHOST.into(), move |_| {
            let Served { series_per_target, scrapes } = &mut *shared.lock();
            let number = scrapes.len();
            scrapes.push(*series_per_target);
            // Four random bytes, which no compression can hide if they pass through Raft.
            let line = |id| format!("load{{id=\"{id}\"}} {number}.{:010}\n", rand::random::<u32>());
            Reply::of(200, &(0..*series_per_target).map(line).collect::<String>())
        })?;
        Ok(Self { server, served })
    }

    pub(super) fn scrape_configs(&self) -> Value {
        let address = self.server.url.trim_start_matches("http://");
        let target = |n: usize| json!({"targets": [address], "labels": {"target": n.to_string()}});
        let targets: Value = (0..TARGETS).map(target).collect();
        json!([{"job_name": "app", "scrape_interval": "2s", "static_configs": targets}])
    }

    pub(super) fn set_series_per_target(&self, count: usize) {
        self.served.lock().series_per_target = count;
    }

    pub(super) fn scrapes(&self) -> usize {
        self.served.lock().scrapes.len()
    }

    /// Compares the first `scrapes` responses with the samples that a node returns.
    pub(super) async fn count(&self, reader: &Api, scrapes: usize) -> Result<ScrapeCount> {
        let mut stored = BTreeMap::<usize, usize>::new();
        for value in raw_values(reader, "load").await? {
            *stored.entry(value).or_default() += 1;
        }
        let mut count = ScrapeCount::default();
        for (number, served) in self.served.lock().scrapes[..scrapes].iter().enumerate() {
            let found = stored.get(&number).copied().unwrap_or(0);
            count.served += served;
            count.stored += found;
            count.duplicates += found.saturating_sub(*served);
            count.incomplete.extend((found < *served).then_some(number));
        }
        Ok(count)
    }
}

/// Pushes numbered samples of the metric `pushed` to each node in turn, without retries.
pub(super) struct Pusher {
    /// For each push, true if it was acknowledged.
    outcomes: Arc<Mutex<Vec<bool>>>,
    _task: AbortOnDropHandle<()>,
}

impl Pusher {
    pub(super) fn start(nodes: Vec<Api>) -> Self {
        let outcomes = Arc::new(Mutex::new(Vec::new()));
        let shared = Arc::clone(&outcomes);
        let task = tokio::spawn(async move {
            for number in 0_usize.. {
                let sample = body("pushed", &[("a", now(), number as f64)]);
                let response = nodes[number % nodes.len()].send_samples(sample).await;
                shared.lock().push(response.is_ok_and(|response| response.status.is_success()));
                tokio::time::sleep(PUSH_INTERVAL).await;
            }
        });
        Self { outcomes, _task: AbortOnDropHandle::new(task) }
    }

    pub(super) fn sent(&self) -> usize {
        self.outcomes.lock().len()
    }

    /// Returns the numbers of the acknowledged pushes.
    pub(super) fn acknowledged(&self) -> BTreeSet<usize> {
        let outcomes = self.outcomes.lock();
        (0..outcomes.len()).filter(|number| outcomes[*number]).collect()
    }
}

/// Returns the integer part of every stored sample of a metric.
pub(super) async fn raw_values(reader: &Api, metric: &str) -> Result<Vec<usize>> {
    let result = reader.query(&format!("{metric}[1h]"), now()).await?;
    let mut values = Vec::new();
    for series in result.as_array().context("no series")? {
        for sample in series["values"].as_array().context("no values")? {
            let value: f64 = sample[1].as_str().context("no value")?.parse()?;
            values.push(value as usize);
        }
    }
    Ok(values)
}
