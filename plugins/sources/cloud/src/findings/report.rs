//! Reports the verdicts of all resources of a source as one assessment.
//!
//! Invariant: every resource of the inventory has results, so only a pass or its removal closes a finding. A failing
//! region does not affect the findings of the others.

use std::{sync::Arc, time::Duration};

use kit::{
    Shared,
    findings::{Assessment, FindingStore, Verdict},
};
use model::{Millis, ResourceId, ResourceType};
use tokio::time::{Instant, sleep};

use super::{ADMIN_PORT, BACKUPS, DATABASE_PORT, ENCRYPTION, IMDS};
use crate::{Kind, inventory::Inventory, source::Cloud};

/// With the default `refresh`, a new resource is reported within a minute.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// The time for which a report waits for first verdicts, as long as a listing may take to respond after a takeover.
const FIRST_VERDICT_TIMEOUT: Duration = Duration::from_secs(45);
/// Several times as long as a takeover and the wait for first verdicts.
const VALID_FOR: Millis = Millis::from_secs(300);
const ASSESSED_KINDS: [Kind; 3] = [Kind::Instance, Kind::Volume, Kind::Database];

/// The destination of a source's findings.
pub struct Reporter {
    pub(crate) store: Arc<dyn FindingStore>,
    pub(crate) source: ResourceId,
}

impl Reporter {
    /// Returns `None` if there is no store, as in a dry run.
    #[must_use]
    pub fn new(shared: &Shared, source: &ResourceId) -> Option<Self> {
        Some(Self { store: shared.findings.clone()?, source: source.clone() })
    }
}

/// Reports until dropped.
pub(crate) async fn run(cloud: &Cloud) {
    let Some(reporter) = &cloud.reporter else { return };
    let mut waiting_since = Instant::now();
    loop {
        sleep(REPORT_INTERVAL.min(cloud.settings.refresh)).await;
        if !reporter.store.is_enabled() {
            waiting_since = Instant::now();
            continue;
        }
        let inventory = cloud.inventory.read();
        let is_waiting = inventory.is_starting()
            || inventory.items.values().any(|item| {
                item.assessed.is_none() && !rules(cloud, item.spec.resource_type).is_empty()
            });
        if !is_waiting {
            waiting_since = Instant::now();
        } else if waiting_since.elapsed() < FIRST_VERDICT_TIMEOUT {
            continue;
        }
        reporter.store.report(&reporter.source, assessment(cloud, &inventory, &reporter.source));
    }
}

/// Returns the rules that can apply to a type of resource.
fn rules(cloud: &Cloud, resource_type: ResourceType) -> &'static [&'static str] {
    match (resource_type, cloud.settings.cloud) {
        (ResourceType::CloudInstance, "aws") => &[ADMIN_PORT, DATABASE_PORT, IMDS],
        (ResourceType::CloudInstance, _) => &[ADMIN_PORT, DATABASE_PORT],
        (ResourceType::Database, "aws") => &[DATABASE_PORT, BACKUPS, ENCRYPTION],
        (ResourceType::Database, _) => &[DATABASE_PORT, BACKUPS],
        (ResourceType::StorageVolume, _) => &[ENCRYPTION],
        _ => &[],
    }
}

fn rules_of_kinds(cloud: &Cloud, is_included: impl Fn(Kind) -> bool) -> Vec<&'static str> {
    let kinds = ASSESSED_KINDS.into_iter().filter(|kind| is_included(*kind));
    let mut all: Vec<_> =
        kinds.flat_map(|kind| rules(cloud, kind.resource_type())).copied().collect();
    all.sort_unstable();
    all.dedup();
    all
}

fn assessment(cloud: &Cloud, inventory: &Inventory, source: &ResourceId) -> Assessment {
    let all_rules = rules_of_kinds(cloud, |_| true);
    let mut assessment = Assessment::new("resources", &all_rules, VALID_FOR);
    let mut unknown = |rules: &[&str], id: &ResourceId, subject: &str, reason: &str| {
        for rule in rules {
            assessment.push(rule, id, subject, Verdict::NotAssessed(reason.to_owned()));
        }
    };
    // Resources that cannot be listed have no id, so the source stands in for them.
    let silent = || "the cloud provider has not responded yet".to_owned();
    if inventory.accounts.is_none() {
        let reason = inventory.accounts_error.as_ref().map_or_else(silent, ToString::to_string);
        unknown(&all_rules, source, "", &reason);
    }
    for (account, scopes) in inventory.accounts.iter().flatten() {
        match scopes {
            Some(Ok(())) => {}
            Some(Err(error)) => unknown(&all_rules, source, account, &error.to_string()),
            None => unknown(&all_rules, source, account, &silent()),
        }
    }
    for (scope, listing) in &inventory.listings {
        let reason = listing.gap().or_else(|| listing.is_starting().then(silent));
        if let Some(reason) = reason {
            let rules = rules_of_kinds(cloud, |kind| cloud.provider.part_of(kind) == scope.part);
            unknown(&rules, source, &scope.to_string(), &reason);
        }
    }
    let max_age = cloud.settings.ttl + cloud.settings.refresh;
    for (id, item) in &inventory.items {
        if let Some(assessed) = item.assessed.as_ref().filter(|last| last.at.elapsed() < max_age) {
            for (rule, verdict) in &assessed.verdicts {
                assessment.push(rule, id, "", verdict.clone());
            }
            continue;
        }
        for rule in rules(cloud, item.spec.resource_type) {
            let reason = format!("{source} has no current data on this resource");
            assessment.push(rule, id, "", Verdict::NotAssessed(reason));
        }
    }
    assessment
}
