//! Compares imported states with the resources that cloud sources have discovered.
//!
//! Invariant: a resource is missing only if a working source would list it. For a state, a resource outside its scope
//! does not exist.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kit::findings::{Assessment, Verdict};
use model::{
    Labels, Millis, Owner, Resource, ResourceId, WallTime, selector::Selector, spec::MAX_LABELS,
};
use serde::Deserialize;

use super::{
    VALID_FOR,
    stored::{Import, Managed},
    unknown,
};

const MISSING: &str = "drift-missing";
const CHANGED: &str = "drift-changed";
const UNMANAGED: &str = "drift-unmanaged";
const CLOUDS: [&str; 3] = ["aws", "azure", "google"];
/// The kinds, as the first part of an id, that `finding import` reads from a state.
const KINDS: [&str; 5] = ["instance", "volume", "balancer", "database", "group"];
/// Prefixes of the tags with which autoscalers and Kubernetes mark the resources that they create.
const CONTROLLER_TAGS: [&str; 10] = [
    "aws:autoscaling:",
    "aws:ec2:fleet-id",
    "eks:",
    "karpenter.sh/",
    "elbv2.k8s.aws/",
    "kubernetes.io/created-for/",
    "kubernetes.io/service-name",
    "kubernetes.io-created-for-",
    "aks-managed-",
    "goog-gke-",
];
/// Prefixes of the backend services that GKE creates for Services, Ingresses and Gateways.
const GKE_BALANCERS: [&str; 5] = ["k8s1-", "k8s2-", "k8s-be-", "gkegw1-", "gkemcg1-"];
/// The default `refresh` of a cloud source.
const REFRESH: Millis = Millis::from_secs(30);

/// The cloud sources and their resources.
pub(super) struct Clouds<'a> {
    sources: BTreeMap<&'a str, Source<'a>>,
    rows: BTreeMap<&'a ResourceId, &'a Resource>,
    now: WallTime,
}

struct Source<'a> {
    row: &'a Resource,
    filters: Filters,
    /// The accounts in which it has found anything.
    accounts: BTreeSet<&'a str>,
    /// The listings that have any resource whose state is known.
    current: BTreeSet<Listing<'a>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Listing<'a> {
    account: &'a str,
    region: &'a str,
    kind: &'a str,
}

impl<'a> Listing<'a> {
    fn of(managed: &'a Managed) -> Self {
        // Google Cloud's states name only the zone.
        let of_zone =
            label(&managed.labels, "zone").rsplit_once('-').map_or("", |(region, _)| region);
        Self {
            account: label(&managed.labels, "account"),
            region: managed.region.as_deref().unwrap_or(of_zone),
            kind: kind(&managed.id),
        }
    }
}

/// The keys of a cloud source that decide what it lists. An empty list selects everything.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Filters {
    regions: Vec<String>,
    zones: Vec<String>,
    kinds: Vec<String>,
    tags: Option<String>,
    refresh: Option<Millis>,
}

impl Source<'_> {
    fn would_list(&self, managed: &Managed) -> bool {
        let Filters { regions, zones, kinds, tags, .. } = &self.filters;
        let zone = label(&managed.labels, "zone");
        let allows =
            |list: &[String], value: &str| list.is_empty() || list.iter().any(|one| one == value);
        let has_tags =
            |text: &str| text.parse::<Selector>().is_ok_and(|tags| tags.matches(&managed.labels));
        self.row.spec.check.kind() == label(&managed.labels, "cloud")
            && self.accounts.contains(label(&managed.labels, "account"))
            && allows(kinds, &format!("{}s", kind(&managed.id)))
            && allows(regions, Listing::of(managed).region)
            && allows(zones, zone)
            && tags.as_deref().is_none_or(has_tags)
    }

    /// A denied region or kind is common, and says nothing about the other listings.
    fn is_working(&self, managed: &Managed) -> bool {
        let all_work = self.row.state.metrics.get("listings_failing") == Some(0.0);
        unknown(self.row).is_none() && (all_work || self.current.contains(&Listing::of(managed)))
    }

    /// Fails, once the source has had the time to see the `apply` that preceded the import.
    fn fail(&self, managed: &Managed, evidence: String, now: WallTime) -> Verdict {
        if now.since(managed.since) < self.filters.refresh.unwrap_or(REFRESH).times(2) {
            return Verdict::NotAssessed(format!(
                "waiting for the next listing to confirm: {evidence}"
            ));
        }
        Verdict::Fail(evidence)
    }
}

impl<'a> Clouds<'a> {
    pub(super) fn new(all: &'a [Arc<Resource>], now: WallTime) -> Self {
        let mut clouds = Self { sources: BTreeMap::new(), rows: BTreeMap::new(), now };
        for row in all.iter().filter(|row| CLOUDS.contains(&row.spec.check.kind())) {
            if let Ok(filters) = serde_json::from_value(row.spec.check.document()) {
                clouds.sources.insert(
                    row.id().as_str(),
                    Source { row, filters, accounts: BTreeSet::new(), current: BTreeSet::new() },
                );
            }
        }
        for row in all {
            if let Some(source) = clouds.sources.get_mut(source_of(row)) {
                let account = label(&row.spec.labels, "account");
                source.accounts.insert(account);
                if unknown(row).is_none() {
                    let region = row.spec.region.as_deref().unwrap_or_default();
                    source.current.insert(Listing { account, region, kind: kind(row.id()) });
                }
                clouds.rows.insert(row.id(), row);
            }
        }
        clouds
    }

    /// Finds the missing and the changed resources of one state.
    pub(super) fn compare(&self, state: &Import) -> Assessment {
        let mut assessment = Assessment::new("state", &[MISSING, CHANGED], VALID_FOR);
        assessment.problem = state.expired(self.now);
        if assessment.problem.is_some() {
            return assessment;
        }
        let reporter = state.reporter();
        for managed in state.resources() {
            let address = &managed.address;
            let Some(row) =
                self.rows.get(&managed.id).filter(|row| state.scope.contains(&row.spec))
            else {
                assessment.push(MISSING, &reporter, address, self.absent(state, managed));
                continue;
            };
            let unknown = unknown(row).map(Verdict::NotAssessed);
            assessment.push(MISSING, row.id(), address, unknown.clone().unwrap_or(Verdict::Pass));
            assessment.push(
                CHANGED,
                row.id(),
                address,
                unknown.unwrap_or_else(|| self.changed(row, managed)),
            );
        }
        assessment
    }

    fn absent(&self, state: &Import, managed: &Managed) -> Verdict {
        // The provider's id. Ours would be redacted only if another team has the resource, and so reveal that.
        let id = managed.id.as_str().rsplit(':').next().unwrap_or_default();
        if !state.scope.matches(&managed.labels) {
            return Verdict::NotAssessed(format!("the tags of {id} are outside {}", state.scope));
        }
        let sources = self.sources.values().filter(|source| source.would_list(managed));
        let source = match sources.max_by_key(|source| source.is_working(managed)) {
            Some(source) if source.is_working(managed) => source,
            Some(_) => {
                return Verdict::NotAssessed(format!("the source that would list {id} is failing"));
            }
            None => {
                return Verdict::NotAssessed(format!(
                    "no source covers the account, region, kind and tags of {id}"
                ));
            }
        };
        let is_filtered = source.filters.tags.is_some() || !state.scope.is_empty();
        let alternative = if is_filtered { ", or has lost the tags that select it" } else { "" };
        source.fail(managed, format!("{id} does not exist{alternative}"), self.now)
    }

    fn changed(&self, row: &Resource, managed: &Managed) -> Verdict {
        let labels = &row.spec.labels;
        let differences = managed.labels.iter().filter_map(|(key, wanted)| match labels.get(key) {
            Some(found) if found == wanted => None,
            Some(found)
                if ["size", "engine"].contains(&key) && found.eq_ignore_ascii_case(wanted) =>
            {
                None
            }
            Some(found) => Some(format!("{key} is {found:?}, but {wanted:?} in the state")),
            // The source has dropped the tags beyond the limit.
            None if labels.len() >= MAX_LABELS => None,
            None => Some(format!("{key} is absent, but {wanted:?} in the state")),
        });
        let differences: Vec<String> = differences.collect();
        if differences.is_empty() {
            return Verdict::Pass;
        }
        self.sources[source_of(row)].fail(managed, differences.join("; "), self.now)
    }

    /// Finds the resources that are in no state, in the accounts that any state uses.
    pub(super) fn unmanaged(&self, imports: &[Arc<Import>]) -> Assessment {
        let states = imports.iter().filter(|import| !import.resources().is_empty());
        let states: Vec<_> = states.map(|state| Coverage::of(state)).collect();
        // The disks of an instance are usually part of its declaration.
        let parents = self.rows.values().flat_map(|row| &row.spec.depends_on);
        let attached: BTreeSet<_> = parents.filter(|id| kind(id) == "volume").collect();
        let mut assessment = Assessment::new("unmanaged", &[UNMANAGED], VALID_FOR);
        for (&id, row) in self.rows.iter().filter(|(id, _)| KINDS.contains(&kind(id))) {
            let states: Vec<_> =
                states.iter().filter(|state| state.applies_to(&row.spec)).collect();
            let expired =
                |state: &&Coverage<'_>| state.import.expired(self.now).map(Verdict::NotAssessed);
            let manager = states
                .iter()
                .filter(|state| state.manages(row))
                .max_by_key(|state| state.import.expires_at);
            let verdict = match manager {
                Some(state) => expired(state).unwrap_or(Verdict::Pass),
                None if states.is_empty() || attached.contains(id) || has_controller(row) => {
                    continue;
                }
                None => states.iter().find_map(expired).unwrap_or_else(|| {
                    Verdict::Fail(format!(
                        "no imported state has the {} {}",
                        kind(id),
                        row.spec.name
                    ))
                }),
            };
            assessment.push(UNMANAGED, id, "", unknown(row).map_or(verdict, Verdict::NotAssessed));
        }
        assessment
    }
}

/// The resources that one state accounts for.
struct Coverage<'a> {
    import: &'a Import,
    accounts: BTreeSet<&'a str>,
    ids: BTreeSet<&'a ResourceId>,
    member_prefixes: Vec<&'a str>,
}

impl<'a> Coverage<'a> {
    fn of(import: &'a Import) -> Self {
        let all = import.resources();
        Self {
            import,
            accounts: all.iter().map(|one| label(&one.labels, "account")).collect(),
            ids: all.iter().map(|one| &one.id).collect(),
            member_prefixes: all.iter().filter_map(|one| one.member_prefix.as_deref()).collect(),
        }
    }

    fn applies_to(&self, spec: &model::ResourceSpec) -> bool {
        self.accounts.contains(label(&spec.labels, "account")) && self.import.scope.contains(spec)
    }

    fn manages(&self, row: &Resource) -> bool {
        let is_member =
            || self.member_prefixes.iter().any(|prefix| row.spec.name.starts_with(prefix));
        self.ids.contains(row.id()) || kind(row.id()) == "instance" && is_member()
    }
}

fn has_controller(row: &Resource) -> bool {
    let labels = &row.spec.labels;
    labels.iter().any(|(key, _)| CONTROLLER_TAGS.iter().any(|tag| key.starts_with(tag)))
        || label(labels, "cloud") == "google" && is_named_by_gke(kind(row.id()), &row.spec.name)
}

/// Google Cloud's groups and backend services cannot have labels, so only their names show who created them.
fn is_named_by_gke(kind: &str, name: &str) -> bool {
    match kind {
        // `gk3` is Autopilot.
        "group" => (name.starts_with("gke-") || name.starts_with("gk3-")) && name.ends_with("-grp"),
        "balancer" => {
            // An internal load balancer is named `a`, followed by the start of its Service's UID.
            let is_uid = name.len() == 32 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
            is_uid || GKE_BALANCERS.iter().any(|prefix| name.starts_with(prefix))
        }
        _ => false,
    }
}

fn kind(id: &ResourceId) -> &str {
    id.as_str().split(':').next().unwrap_or_default()
}

fn label<'a>(labels: &'a Labels, key: &str) -> &'a str {
    labels.get(key).map_or("", |value| value)
}

fn source_of(row: &Resource) -> &str {
    if let Owner::Source(id) = &row.identity.owner { id } else { "" }
}
