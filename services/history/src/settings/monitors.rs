//! Scrape jobs that come from the Prometheus Operator's objects instead of the configuration file.
//!
//! Invariant: every request of such a job is subject to the address policy.

use std::{path::PathBuf, sync::Arc};

use client::Client;
use model::{
    decode::{Problem, Problems},
    kind::{Key, PATH, Table, ValueType},
};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use super::{MAX_ENTRIES, SettingsContext, restrict::restrict, scrape};
use crate::scrape::{Discovery, Job, discovery::kubernetes::KubernetesApi};

const FILE: &[Key] = &[
    Key::new("source", ValueType::Text(200), "Name of the `kubernetes` source.").required(),
    Key::new("namespace", ValueType::Text(63), "Namespace of the monitors.").required(),
    Key::new("path", ValueType::Text(4_096), "Path as the monitors write it.").required(),
    Key::new("file", PATH, "File to read instead. Defaults to `path`."),
];

pub(super) const KEY: Key = Key::new(
    "monitor_files",
    ValueType::List(MAX_ENTRIES, &ValueType::Object(FILE)),
    "Files that the ServiceMonitors of a namespace may use, and so send to any target.",
);

/// An entry of `monitor_files`.
#[derive(Debug, Clone)]
pub struct MonitorFile {
    /// Name of the source.
    pub source: String,
    /// Namespace of the monitors.
    pub namespace: String,
    /// The path in a monitor.
    pub path: String,
    /// The file that is read.
    pub file: PathBuf,
}

pub(super) fn file(table: &Table<'_>, context: &SettingsContext<'_>) -> Option<MonitorFile> {
    let path: String = table.get("path")?;
    let written = table.get("file").unwrap_or_else(|| path.clone());
    let file = (context.resolve_path)(&table.at("file"), &written);
    Some(MonitorFile {
        source: table.get("source")?,
        namespace: table.get("namespace")?,
        path,
        file,
    })
}

/// The scrape job of one endpoint of a monitor.
#[derive(Debug, Clone)]
pub struct MonitorJob(pub(crate) Job);

impl MonitorJob {
    /// Decodes an entry of `scrape_configs` that discovers its targets through the `api` of a source. The caller must
    /// have authorized its files, and must set no proxy.
    ///
    /// # Errors
    /// Every problem, each with its pointer.
    pub fn decode(
        config: &Value,
        (source, api): (&str, &Arc<dyn KubernetesApi>),
        client: &Arc<Client>,
    ) -> Result<Self, Vec<Problem>> {
        let context = SettingsContext {
            resolve_path: &|_, written| written.into(),
            parse_yaml: |_| Err("a monitor cannot read targets from files".to_owned()),
            read_file: &|_, _| Vec::new(),
            find_files: &|_| Ok(Vec::new()),
            ec2: |_| Err("a monitor cannot discover EC2 instances".to_owned()),
            is_prometheus_file: true,
        };
        let problems = Problems::default();
        let job = Table::new(scrape::JOB, config, "", &problems)
            .and_then(|table| scrape::job(&table, &context));
        let mut job = job.filter(|_| problems.is_empty()).ok_or_else(|| problems.into_vec())?;
        job.name = format!("{source}/{}", job.name);
        job.access.restrict(client);
        for discovery in &mut job.discoveries {
            restrict(discovery, client);
            if let Discovery::Kubernetes(cluster) = discovery {
                cluster.api = Some(Arc::clone(api));
                cluster.connection = xxh3_64(source.as_bytes());
            }
        }
        Ok(Self(job))
    }
}
