//! Lists the objects of one source, and stores the valid ones.
//!
//! Invariant: a record is read before the list that changes it, and written by compare-and-swap. A node that no longer
//! runs the source therefore cannot overwrite a newer version.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::{ResourceSpec, fault::FAULT_RULES, selector::Selector};
use parking_lot::Mutex;
use raft::Shards;
use serde_json::Value;
use source_kubernetes::RequestError;
use store::{LimitError, Record};
use tokio::{task::spawn_blocking, time::Instant};
use tracing::debug;

use crate::{
    checks,
    cluster::Settings,
    jobs::Jobs,
    object::{Kind, OBJECTS, Object, describe},
    rejections::{self, ByKind},
    report::{Ignored, Report},
    unused, windows,
};

/// A kind that has not been served for this long has no objects. A starting API server may also return 404.
const UNINSTALL_DELAY: Duration = Duration::from_secs(300);
/// First rules version that release 0.2.0, which would not evaluate stored rules, does not support.
const MIN_RULES_VERSION: u32 = 7;

type Records = BTreeMap<String, Record<Object>>;

pub(crate) struct Controller<'a> {
    source: &'a ResourceSpec,
    settings: &'a Settings,
    jobs: &'a Jobs,
    shards: &'a Shards,
    /// The first of the consecutive 404 responses for each kind.
    missing_since: BTreeMap<Kind, Instant>,
    rejected: Arc<Mutex<ByKind>>,
}

impl<'a> Controller<'a> {
    pub(crate) fn new(source: &'a ResourceSpec, settings: &'a Settings, jobs: &'a Jobs) -> Self {
        Self {
            source,
            settings,
            jobs,
            shards: &jobs.clusters.shards,
            missing_since: BTreeMap::new(),
            rejected: jobs.rejections.add_source(),
        }
    }

    /// Updates the records of a kind, and returns its manifests.
    pub(crate) async fn sync(
        &mut self,
        kind: Kind,
        report: &mut Report,
    ) -> Result<Vec<Value>, String> {
        let records = OBJECTS.records(self.shards, &kind.prefix(&self.source.id));
        let mut records: Records =
            records.into_iter().map(|record| (record.name().to_owned(), record)).collect();
        let Some(manifests) = self.list(kind, report).await? else { return Ok(Vec::new()) };
        let exclude = self.settings.exclude.as_ref().and_then(|text| text.parse::<Selector>().ok());
        let mut unlisted = records.clone();
        let mut rejected = Vec::new();
        for manifest in &manifests {
            let object = Object::new(kind, (&self.source.id, &self.source.name), manifest);
            let key = object.record_name();
            let rejection = if exclude.as_ref().is_some_and(|one| one.matches(&object.labels())) {
                Some(("it matches the source's `exclude`".to_owned(), false))
            } else if let Some((reason, is_alerted)) = unused::of_unapplied(&object) {
                rejected.extend(is_alerted.then(|| rejections::entry(&object, &reason, false)));
                Some((reason, false))
            } else {
                let has_previous = unlisted.remove(&key).is_some();
                let reason = self.store(&object, &mut records).await?;
                let found = reason.map(|reason| (reason, has_previous));
                found.or_else(|| self.jobs.error(&key)).inspect(|(reason, has_previous)| {
                    rejected.push(rejections::entry(&object, reason, *has_previous));
                })
            };
            let name = format!("{}/{}", object.namespace, object.name);
            if let Some((reason, has_previous)) = rejection {
                report.ignored.insert(key, Ignored { kind, object: name, reason, has_previous });
            } else {
                let reasons = self.jobs.without_targets(&object).into_iter();
                report.without_targets.extend(reasons.map(|reason| (kind, name.clone(), reason)));
                let gaps = [self.jobs.discovery_error(&key), unused::of_monitor(&object)];
                let reason = gaps.into_iter().flatten().collect::<Vec<_>>().join("; ");
                if !reason.is_empty() {
                    rejected.push(rejections::partial_entry(&object, &reason));
                    report.partial.push((kind, name, reason));
                }
            }
        }
        self.rejected.lock().insert(kind, rejected);
        for (name, record) in unlisted {
            debug!(name, "deleting a custom resource that is no longer listed");
            self.swap(&name, Some(&record), None).await?;
        }
        Ok(manifests)
    }

    /// Returns `None` while it is unclear whether the kind has been uninstalled.
    async fn list(
        &mut self,
        kind: Kind,
        report: &mut Report,
    ) -> Result<Option<Vec<Value>>, String> {
        if !self.settings.reads(kind) {
            return Ok(Some(Vec::new()));
        }
        if self.shards.rules_version() < MIN_RULES_VERSION {
            return Err("custom resources are read once all nodes have been upgraded".to_owned());
        }
        // A node of version 0.4.0 would not scrape its share of the targets.
        if kind == Kind::ScrapeConfig && self.shards.rules_version() < FAULT_RULES {
            let fact = "read once all nodes have been upgraded".to_owned();
            report.facts.push((format!("{kind:?}"), fact));
            return Ok(None);
        }
        let cluster = self.jobs.clusters.get(&self.source.id)?;
        let mut listed = cluster.list(kind).await;
        // Permissions are checked first, and a role from before the upgrade need not cover a kind that is not installed.
        let is_forbidden = matches!(listed, Err(RequestError::Forbidden(_)));
        if is_forbidden && kind.is_addition() && cluster.is_uninstalled(kind).await {
            listed = Err(RequestError::NotFound);
        }
        let since = self.missing_since.remove(&kind).unwrap_or_else(Instant::now);
        let (fact, list) = match listed {
            Ok(all) => (format!("{} found", all.len()), Some(all)),
            Err(RequestError::NotFound) => {
                self.missing_since.insert(kind, since);
                ("not installed".to_owned(), (since.elapsed() >= UNINSTALL_DELAY).then(Vec::new))
            }
            Err(error) => {
                let reason = error.explain("list", (kind.group(), &kind.plural()), None);
                return Err(format!("cannot list {}: {reason}", kind.plural()));
            }
        };
        report.facts.push((format!("{kind:?}"), fact));
        Ok(list)
    }

    /// Stores an object if it has changed. Returns the reason if it is rejected.
    async fn store(
        &self,
        object: &Object,
        records: &mut Records,
    ) -> Result<Option<String>, String> {
        let name = object.record_name();
        let record = OBJECTS.encode(&name, object);
        if records.get(&name) == Some(&record) {
            return Ok(None);
        }
        if let Err(limit) = record.check_limits(records.values()) {
            return Ok(Some(describe_limit(limit)));
        }
        if let Err(reason) = self.validate(object).await {
            return Ok(Some(reason));
        }
        debug!(name, "storing a changed custom resource");
        self.swap(&name, records.get(&name), Some(&record)).await?;
        records.insert(name, record);
        Ok(None)
    }

    async fn validate(&self, object: &Object) -> Result<(), String> {
        if Kind::MONITORS.contains(&object.kind) {
            return self.jobs.build(object).await.map(drop);
        }
        let (object, kinds) = (object.clone(), self.jobs.clusters.shared.kinds);
        let decode = move || match object.kind {
            Kind::Check => checks::decode(&object, kinds).map(drop),
            Kind::MaintenanceWindow => windows::decode(&object).map(drop),
            _ => pager::decode_rule_object(&object.name, &object.spec)
                .map(drop)
                .map_err(|problems| describe("spec", &problems)),
        };
        spawn_blocking(decode).await.map_err(|error| error.to_string())?
    }

    /// After a conflict, the next pass starts from the other node's record.
    async fn swap(
        &self,
        name: &str,
        before: Option<&Record<Object>>,
        after: Option<&Record<Object>>,
    ) -> Result<(), String> {
        let written = OBJECTS.swap(self.shards, name, before, after).await;
        written.map(drop).map_err(|error| format!("cannot store custom resources: {error}"))
    }
}

fn describe_limit(limit: LimitError) -> String {
    match limit {
        LimitError::RecordBytes(max) => format!("it is larger than {} KiB; split it", max >> 10),
        LimitError::Records(_) | LimitError::TotalBytes(_) => format!(
            "the limit of {} objects or {} MiB for this kind is reached; delete some",
            OBJECTS.limits.records,
            OBJECTS.limits.total_bytes >> 20
        ),
    }
}
