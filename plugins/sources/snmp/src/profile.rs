//! Profiles: data that says where a family of devices reports its health.
//!
//! Invariant: all profiles that match a device apply, the user's before the built-in ones and longer prefixes first.
//! The first one that yields a value or uses a name takes precedence.

mod keys;
#[cfg(test)]
mod tests;

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    ops::Deref,
    sync::{Arc, LazyLock},
};

use serde::Deserialize;

pub(crate) use self::keys::{KEY, validate};

/// The built-in profiles. The one for all devices has the standard MIBs.
static BUILT_IN: LazyLock<Vec<Arc<Profile>>> = LazyLock::new(|| {
    let parse = |file| serde_json::from_str::<Vec<Profile>>(file).unwrap_or_default();
    let profiles = BUILT_IN_JSON.into_iter().flat_map(parse);
    profiles.map(|profile| Arc::new(Profile { is_built_in: true, ..profile })).collect()
});
const BUILT_IN_JSON: [&str; 5] = [
    include_str!("profile/built_in.json"),
    include_str!("profile/power.json"),
    include_str!("profile/servers.json"),
    include_str!("profile/storage.json"),
    include_str!("profile/wireless.json"),
];
/// Maximum number of arcs in an OID (RFC 2578).
const MAX_ARCS: usize = 128;

/// The profiles that a source declares. Clones share them.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(from = "Vec<Profile>")]
pub(crate) struct Profiles(Vec<Arc<Profile>>);

impl From<Vec<Profile>> for Profiles {
    fn from(profiles: Vec<Profile>) -> Self {
        Self(profiles.into_iter().map(Arc::new).collect())
    }
}

impl Profiles {
    /// Returns the declared and built-in profiles that apply to a `sysObjectID`, in order of precedence.
    pub(crate) fn matching(&self, object_id: &[u32]) -> Vec<Arc<Profile>> {
        let all = self.0.iter().chain(BUILT_IN.iter());
        let mut found: Vec<_> = all.filter_map(|one| Some((one.prefix(object_id)?, one))).collect();
        found.sort_by_key(|(length, profile)| (profile.is_built_in, Reverse(*length)));
        found.into_iter().map(|(_, profile)| Arc::clone(profile)).collect()
    }
}

/// See [`KEY`] for the fields of this and the following types.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Profile {
    pub(crate) name: String,
    object_ids: Vec<Oid>,
    pub(crate) cpu: Vec<Reading>,
    pub(crate) memory: Vec<Reading>,
    pub(crate) temperature: Vec<Reading>,
    pub(crate) states: Vec<Reading>,
    pub(crate) metrics: Vec<Reading>,
    pub(crate) sensors: Option<SensorColumns>,
    pub(crate) bgp: Option<PeerColumns>,
    pub(crate) ignore_storage: Vec<String>,
    pub(crate) ignore_memory: bool,
    #[serde(skip)]
    pub(crate) is_built_in: bool,
}

impl Profile {
    /// Returns true if it describes the parts of particular models.
    pub(crate) fn has_vendor_hardware(&self) -> bool {
        !self.object_ids.is_empty() && (!self.states.is_empty() || self.sensors.is_some())
    }

    /// Returns the length of its longest prefix of a `sysObjectID`, if it applies.
    fn prefix(&self, object_id: &[u32]) -> Option<usize> {
        let prefixes = self.object_ids.iter().filter(|prefix| object_id.starts_with(prefix));
        prefixes.map(|prefix| prefix.len()).max().or(self.object_ids.is_empty().then_some(0))
    }
}

/// The objects of one value or one table of values, and their meaning. Each section permits some of the fields.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Reading {
    pub(crate) name: Option<String>,
    pub(crate) oid: Option<Oid>,
    pub(crate) label: Option<Oid>,
    pub(crate) index_label: Option<String>,
    pub(crate) only: Option<Filter>,
    pub(crate) unless: Option<Filter>,
    pub(crate) scale: Option<f64>,
    pub(crate) used: Option<Oid>,
    pub(crate) free: Option<Oid>,
    pub(crate) total: Option<Oid>,
    pub(crate) after: Option<String>,
    pub(crate) idle: bool,
    pub(crate) average: bool,
    pub(crate) limit: Option<Oid>,
    pub(crate) part: Option<String>,
    pub(crate) ok: Vec<String>,
    pub(crate) warning: BTreeMap<String, String>,
    pub(crate) critical: BTreeMap<String, String>,
    pub(crate) after_working: BTreeMap<String, String>,
    pub(crate) bits: bool,
    pub(crate) per_port: bool,
    pub(crate) count: Option<Oid>,
    pub(crate) self_test: Option<Filter>,
    pub(crate) metric: Option<String>,
    pub(crate) min: Option<f64>,
    pub(crate) max: Option<f64>,
    pub(crate) warning_above: Option<f64>,
    pub(crate) critical_above: Option<f64>,
    pub(crate) warning_below: Option<f64>,
    pub(crate) critical_below: Option<f64>,
}

impl Reading {
    /// Returns false if no state is a fault, which is how a profile turns off a built-in entry.
    pub(crate) fn judges_states(&self) -> bool {
        let meanings = [&self.warning, &self.critical, &self.after_working];
        !self.ok.is_empty() || meanings.iter().any(|listed| !listed.is_empty())
    }
}

/// A test of another column of the same row.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Filter {
    pub(crate) oid: Oid,
    pub(crate) is: Vec<String>,
}

/// A vendor's additions to ENTITY-SENSOR-MIB.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct SensorColumns {
    pub(crate) table: Option<Oid>,
    pub(crate) thresholds: Option<Oid>,
    pub(crate) warning: Option<Oid>,
    pub(crate) critical: Option<Oid>,
    pub(crate) minimum: Option<Oid>,
}

/// A vendor's table of BGP peers, which also lists those of IPv6 and of VRFs.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PeerColumns {
    pub(crate) state: Oid,
    pub(crate) admin_status: Oid,
}

/// A numeric OID. A final `.0` is dropped, so that a scalar is a column whose only row is 0.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Oid(Arc<[u32]>);

impl Oid {
    /// Returns the column of a table's entry.
    pub(crate) fn column(entry: &[u32], column: u32) -> Self {
        Self(entry.iter().copied().chain([column]).collect())
    }
}

impl Deref for Oid {
    type Target = [u32];

    fn deref(&self) -> &[u32] {
        &self.0
    }
}

impl TryFrom<String> for Oid {
    type Error = String;

    /// Accepts the notations of `snmpwalk` without MIB files: `1.3.6`, `.1.3.6` and `iso.3.6`.
    fn try_from(text: String) -> Result<Self, String> {
        let dotted = text.trim().trim_start_matches('.').replacen("iso.", "1.", 1);
        let arcs = dotted.strip_suffix(".0").unwrap_or(&dotted).split('.').map(str::parse);
        let arcs: Vec<u32> = arcs.collect::<Result<_, _>>().unwrap_or_default();
        if matches!(arcs[..], [1, 0..40, _, ..] | [2, 0..1_000, _, ..]) && arcs.len() <= MAX_ARCS {
            return Ok(Self(arcs.into()));
        }
        Err("expected a numeric OID such as 1.3.6.1.4.1.9; `snmptranslate -On` converts a name"
            .into())
    }
}
