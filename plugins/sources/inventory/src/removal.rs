//! Decides which of the resources that a complete list does not have may still exist. A server silently omits what a
//! token may no longer read, such as a site or a tenant.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
    time::Duration,
};

use kit::source::ResourceLookup;
use model::{HealthStatus, Labels, Resource, ResourceId};

/// The time for which a doubtful removal is delayed. It outlasts a weekend, so that someone sees the warning.
pub(crate) const DELAY: Duration = Duration::from_secs(3 * 86_400);
/// A removal of this many resources, as for cloud sources, and of more than this share, is doubtful.
const MASS_REMOVAL_COUNT: usize = 5;
const MASS_REMOVAL_PERCENT: usize = 10;

/// The reason to delay the removal of a resource.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Doubt {
    /// Many resources have left at once.
    Many,
    /// No listed resource has this label any more.
    LastOf { key: String, value: String },
    /// The removal would end its alert.
    Unhealthy,
}

impl fmt::Display for Doubt {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Many => formatter.write_str("many have left at once"),
            Self::LastOf { key, value } => write!(formatter, "none with {key}={value:.60} is left"),
            Self::Unhealthy => formatter.write_str("it is unhealthy"),
        }
    }
}

/// Returns the stored resources that are not listed, and whose removal is doubtful.
pub(crate) fn doubts(
    stored: &[Arc<Resource>],
    listed: &BTreeMap<ResourceId, ResourceLookup>,
) -> BTreeMap<ResourceId, Doubt> {
    let (present, absent): (Vec<&Resource>, Vec<&Resource>) =
        stored.iter().map(|row| &**row).partition(|row| listed.contains_key(row.id()));
    let is_mass = absent.len() >= MASS_REMOVAL_COUNT
        && absent.len() * 100 > stored.len() * MASS_REMOVAL_PERCENT;

    // An invalid item has only its stored labels, and a new one only its listed labels.
    let mut remaining: BTreeSet<_> =
        present.iter().flat_map(|row| pairs(&row.spec.labels)).collect();
    for lookup in listed.values() {
        if let ResourceLookup::Checked(spec) = lookup {
            remaining.extend(pairs(&spec.labels));
        }
    }
    let grouping = grouping_keys(stored);

    let mut doubts = BTreeMap::new();
    for row in absent {
        let lost = pairs(&row.spec.labels)
            .find(|pair| grouping.contains(pair.0) && !remaining.contains(pair));
        let doubt = if let Some((key, value)) = lost {
            Doubt::LastOf { key: key.to_owned(), value: value.to_owned() }
        } else if is_mass {
            Doubt::Many
        } else if matches!(
            row.state.health.status(),
            HealthStatus::Warning | HealthStatus::Critical
        ) {
            Doubt::Unhealthy
        } else {
            continue;
        };
        doubts.insert(row.id().clone(), doubt);
    }
    doubts
}

/// Returns the labels of which any value is shared. Every removal takes the last value of others, such as a serial number.
fn grouping_keys(stored: &[Arc<Resource>]) -> BTreeSet<&str> {
    let mut seen = BTreeSet::new();
    let all = stored.iter().flat_map(|row| pairs(&row.spec.labels));
    all.filter(|pair| !seen.insert(*pair)).map(|(key, _)| key).collect()
}

fn pairs(labels: &Labels) -> impl Iterator<Item = (&str, &str)> {
    labels.iter().map(|(key, value)| (key, &**value))
}
