//! Names the cgroup that uses most of a resource for which tasks have to wait (the kernel's
//! Documentation/admin-guide/cgroup-v2.rst and cgroup-v1).
//!
//! Invariant: cgroups are only read while there is contention.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use model::{Metrics, details::Table};
use serde_json::json;
use tokio::time::Instant;

use super::{
    periodic::{Background, Periodic, blocking},
    sample::Sample,
};
use crate::machine::{Root, field, numbers};

const MAX_CGROUPS: usize = 1_000;
/// The number of cgroups in the table of each resource.
const TOP: usize = 5;
/// The time that the first rates cover.
const FIRST_WINDOW: Duration = Duration::from_secs(1);

/// A resource that cgroups compete for.
struct Resource {
    name: &'static str,
    title: &'static str,
    /// There is contention if one of these metrics reaches its value, which is below the usual thresholds.
    triggers: &'static [(&'static str, f64)],
    /// The name and unit of the column with the usage.
    column: (&'static str, &'static str),
    /// True if the files have counters, whose rate is the usage.
    is_counter: bool,
    /// The controller's directory in cgroup v1, and its file.
    v1: (&'static str, UsageFile),
    v2: UsageFile,
}

/// The name of a file in a cgroup, and its parser.
type UsageFile = (&'static str, fn(&str) -> Option<f64>);

const RESOURCES: [Resource; 3] = [
    Resource {
        name: "cpu",
        title: "CPU",
        triggers: &[("pressure_cpu_some_percent", 25.0), ("cpu_usage_percent", 80.0)],
        column: ("share_of_one_cpu", "%"),
        is_counter: true,
        v1: ("/cpuacct", ("cpuacct.usage", |text| Some(numbers(text).first()? / 1e7))),
        v2: ("cpu.stat", |text| Some(field(text, "usage_usec")? / 1e4)),
    },
    Resource {
        name: "memory",
        title: "Memory",
        triggers: &[
            ("pressure_memory_some_percent", 5.0),
            ("pressure_memory_full_percent", 2.0),
            ("memory_usage_percent", 80.0),
        ],
        column: ("memory", "bytes"),
        is_counter: false,
        v1: ("/memory", ("memory.usage_in_bytes", |text| numbers(text).first().copied())),
        v2: ("memory.current", |text| numbers(text).first().copied()),
    },
    Resource {
        name: "io",
        title: "I/O",
        triggers: &[
            ("pressure_io_some_percent", 20.0),
            ("pressure_io_full_percent", 10.0),
            ("cpu_iowait_percent", 20.0),
        ],
        column: ("bytes_per_second", "bytes"),
        is_counter: true,
        v1: ("/blkio", ("blkio.throttle.io_service_bytes", |text| field(text, "Total"))),
        v2: ("io.stat", io_bytes),
    },
];

fn io_bytes(stat: &str) -> Option<f64> {
    let pairs = stat.split_ascii_whitespace().filter_map(|pair| pair.split_once('='));
    let moved = pairs.filter(|(key, _)| matches!(*key, "rbytes" | "wbytes"));
    moved.flat_map(|(_, bytes)| numbers(bytes)).reduce(|sum, bytes| sum + bytes)
}

/// The readers of the resources that are currently contended.
#[derive(Default)]
pub(super) struct Contention(Periodic<Cgroups<0>>, Periodic<Cgroups<1>>, Periodic<Cgroups<2>>);

impl Contention {
    /// Requires the sample's CPU, memory and pressure metrics.
    pub(super) fn poll(&mut self, root: &Arc<Root>, sample: &mut Sample) {
        poll(&mut self.0, root, sample);
        poll(&mut self.1, root, sample);
        poll(&mut self.2, root, sample);
    }
}

fn poll<const R: usize>(reader: &mut Periodic<Cgroups<R>>, root: &Arc<Root>, sample: &mut Sample) {
    if RESOURCES[R].is_contended(&sample.metrics) {
        reader.poll(root, sample);
    } else {
        reader.reset();
    }
}

/// Holds the previous values of the resource at index `R` of [`RESOURCES`].
#[derive(Default)]
pub(super) struct Cgroups<const R: usize>(Option<(Instant, BTreeMap<String, f64>)>);

impl<const R: usize> Background for Cgroups<R> {
    const PERIOD: Duration = Duration::from_secs(30);

    async fn read(mut self, root: Arc<Root>) -> (Self, Sample) {
        // A rate needs two readings. Waiting a period for the second would leave the first alert without a name.
        if RESOURCES[R].is_counter && self.0.is_none() {
            self = blocking(self, Arc::clone(&root), Self::rank).await.0;
            tokio::time::sleep(FIRST_WINDOW).await;
        }
        blocking(self, root, Self::rank).await
    }
}

impl<const R: usize> Cgroups<R> {
    pub(super) fn rank(&mut self, root: &Root, sample: &mut Sample) {
        let (resource, now) = (&RESOURCES[R], Instant::now());
        let values = resource.read(root);
        let usage = |(cgroup, value): (&String, &f64)| match &self.0 {
            _ if !resource.is_counter => Some(*value),
            Some((at, before)) => Some((value - before.get(cgroup)?) / (now - *at).as_secs_f64()),
            None => None,
        };
        let ranked = values.iter().filter_map(|entry| Some((entry.0.as_str(), usage(entry)?)));
        let mut ranked: Vec<_> = ranked.filter(|(_, usage)| *usage > 0.0).collect();
        ranked.sort_by(|a, b| b.1.total_cmp(&a.1));
        resource.report(&ranked, sample);
        self.0 = Some((now, values));
    }
}

impl Resource {
    fn is_contended(&self, metrics: &Metrics) -> bool {
        self.triggers.iter().any(|(name, limit)| metrics.get(name) >= Some(*limit))
    }

    /// Returns the value of each service, container and other leaf of the hierarchy.
    fn read(&self, root: &Root) -> BTreeMap<String, f64> {
        let is_v2 = root.has("/sys/fs/cgroup/cgroup.controllers");
        let (controller, (file, parse)) = if is_v2 { ("", self.v2) } else { self.v1 };
        let (mut values, mut pending) = (BTreeMap::new(), VecDeque::from([String::new()]));
        let mut remaining = MAX_CGROUPS;
        while let Some(cgroup) = pending.pop_front() {
            let dir = format!("/sys/fs/cgroup{controller}{cgroup}");
            let is_unit = cgroup.ends_with(".service") || cgroup.ends_with(".scope");
            let children = if is_unit { Vec::new() } else { root.list(&dir) };
            // Beyond the limit, a cgroup stands for its children.
            if !children.is_empty() && children.len() <= remaining {
                remaining -= children.len();
                pending.extend(children.iter().map(|child| format!("{cgroup}/{child}")));
            } else if !cgroup.is_empty() {
                values.extend(parse(&root.text(&format!("{dir}/{file}"))).map(|v| (cgroup, v)));
            }
        }
        values
    }

    fn report(&self, ranked: &[(&str, f64)], sample: &mut Sample) {
        let Some((top, _)) = ranked.first() else { return };
        let title = format!("{} contention", self.title);
        sample.add_fact(&title, &format!("{top} uses the most"));
        // The full paths of containers are longer than a reason allows.
        let subject = format!("top cgroup: {}", top.rsplit('/').next().unwrap_or(top));
        self.triggers.iter().for_each(|(metric, _)| sample.set_hint(metric, &subject));
        sample.series.push("node_contention_info", &[("kind", self.name), ("cgroup", top)], 1.0);
        let name = format!("{}_contention", self.name);
        let mut table = Table::new(&name, &title, &[("cgroup", ""), self.column]);
        for (cgroup, usage) in ranked.iter().take(TOP) {
            table.push([json!(cgroup), json!(usage)]);
        }
        sample.add_table(table);
    }
}
