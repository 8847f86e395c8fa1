//! Reads the history for recommendations: requests of Kubernetes workloads, sizes, and signs of coming failure.
//!
//! Invariant: the series of one resource are in memory at a time; everything else is a summary of bounded size.

mod failures;
mod footprints;
mod requests;
mod sizes;
mod smart;
mod workloads;

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use analysis::{MINUTE, Point, rightsizing::Change};
use model::{Resource, ResourceId};
use serde::{Deserialize, Serialize};
use series::{Labels, Matcher, NAME, Operator, Samples};
use xxhash_rust::xxh3::Xxh3;

pub use self::footprints::Footprint;
use crate::reader::{Interrupted, Reader};

/// Maximum number of recommendations. The least urgent ones are dropped.
const MAX_RECOMMENDATIONS: usize = 5_000;
/// A series without a sample for this long has ended.
const MAX_SILENCE: i64 = 15 * MINUTE;

/// A recommended action and its evidence.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Recommendation {
    /// `failure`, `requests` or `size`.
    pub kind: String,
    /// The name of the finding, such as `memory_growth`.
    pub finding: String,
    /// True if something may fail.
    pub is_warning: bool,
    /// The resource, if the series belong to one.
    pub resource_id: Option<ResourceId>,
    /// The name of the workload, container, host or drive.
    pub subject: String,
    /// The Kubernetes cluster.
    pub cluster: Option<String>,
    /// The Kubernetes namespace.
    pub namespace: Option<String>,
    /// The finding in one line.
    pub summary: String,
    /// The observations that support it.
    pub evidence: Vec<String>,
    /// The action to take.
    pub action: String,
    /// The requests and limits to change.
    pub changes: Vec<QuantityChange>,
    /// A strategic merge patch with the changes, as JSON.
    pub patch: Option<String>,
    /// The shell command that applies the patch.
    pub command: Option<String>,
    /// The result of [`Footprint::freed`] for all the changes. Version 0.4.0 does not send this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub freed: Option<f64>,
}

/// A change to a request or limit, in Kubernetes' notation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuantityChange {
    /// The container's name in a Kubernetes workload; otherwise empty.
    pub container: String,
    /// The setting, such as `requests.cpu`.
    pub field: String,
    /// The current quantity.
    pub current: Option<String>,
    /// The new quantity.
    pub recommended: String,
    /// `current` in millicores or bytes, for actions on the same node.
    #[serde(skip)]
    pub from: Option<u64>,
    /// `recommended` in the same unit.
    #[serde(skip)]
    pub to: u64,
}

/// The inputs of one pass.
struct Scan<'a> {
    reader: &'a Reader<'a>,
    resources: &'a [Arc<Resource>],
    ids: HashSet<&'a ResourceId>,
    now: i64,
}

/// The result of one pass.
pub(crate) struct Scanned {
    /// The recommendations, most urgent first.
    pub(crate) items: Vec<Recommendation>,
    pub(crate) footprints: BTreeMap<ResourceId, Footprint>,
}

/// Examines the history once.
pub(crate) fn scan(
    reader: &Reader<'_>,
    resources: &[Arc<Resource>],
    now: i64,
) -> Result<Scanned, Interrupted> {
    let scan = Scan { reader, resources, ids: resources.iter().map(|one| one.id()).collect(), now };
    let mut all = failures::memory(&scan)?;
    all.extend(failures::restarts(&scan)?);
    all.extend(smart::drives(&scan)?);
    let workloads = workloads::read(&scan)?;
    let footprints = footprints::read(&scan, &workloads)?;
    for observed in workloads {
        let Some(mut advice) = requests::recommend(&scan, &observed) else { continue };
        let footprint = advice.resource_id.as_ref().and_then(|id| footprints.get(id));
        advice.freed = footprint.map(|footprint| footprint.freed_by(&advice.changes));
        all.push(advice);
    }
    all.extend(sizes::recommend(&scan)?);
    all.sort_by_key(|one| (!one.is_warning, one.finding == requests::NOT_ENOUGH_DATA));
    all.truncate(MAX_RECOMMENDATIONS);
    Ok(Scanned { items: all, footprints })
}

impl Scan<'_> {
    /// Reads the last `span` milliseconds of the metrics that match `name`, whose labels match the patterns.
    fn read(
        &self,
        name: &str,
        patterns: &[(&str, &str)],
        span: i64,
        each: impl FnMut(&Labels, &Samples),
    ) -> Result<(), Interrupted> {
        let matcher = |(label, pattern): &(&str, &str)| {
            Matcher::new(label, Operator::Matches, pattern).expect("the patterns are constants")
        };
        let matchers: Vec<_> = [(NAME, name)].iter().chain(patterns).map(matcher).collect();
        self.reader.read(&matchers, self.now - span..=self.now, each)
    }

    /// Returns the last value of a series that has not ended.
    fn current(&self, samples: &Samples) -> Option<f64> {
        let (time, value) = samples.floats().next_back()?;
        (value.is_finite() && self.now - time <= MAX_SILENCE).then_some(value)
    }

    /// Returns the id if the resource exists.
    fn existing(&self, id: &str) -> Option<ResourceId> {
        Some(ResourceId::from_natural(id)).filter(|id| self.ids.contains(id))
    }
}

impl QuantityChange {
    fn of(container: &str, change: &Change) -> Self {
        let factor = if change.field.path().contains(&"cpu") { 1_000.0 } else { 1.0 };
        let amount = |value: f64| (value * factor).round() as u64;
        Self {
            container: container.to_owned(),
            field: change.field.path().join("."),
            current: change.current.map(|value| change.field.quantity(value)),
            recommended: change.field.quantity(change.recommended),
            from: change.current.map(amount),
            to: amount(change.recommended),
        }
    }
}

/// Identifies a Kubernetes object by a hash, because a week can have hundreds of thousands of pods.
fn object_key(labels: &Labels, names: &[&str]) -> u64 {
    let mut hash = Xxh3::new();
    for part in [labels.get("cluster"), labels.get("namespace")].iter().chain(names) {
        hash.update(part.as_bytes());
        hash.update(&[0xff]);
    }
    hash.digest()
}

fn container_key(labels: &Labels) -> u64 {
    object_key(labels, &[labels.get("pod"), labels.get("container")])
}

fn finite(samples: &Samples) -> impl DoubleEndedIterator<Item = Point> {
    samples.floats().filter(|(_, value)| value.is_finite())
}

fn non_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}
