//! A resource of a cloud, in the words that all clouds share.

use kit::source::PROVIDER_ID;
use model::{
    Labels, Metrics, ResourceId, ResourceSpec, ResourceType,
    outcome::clean,
    selector::{MAX_KEY, MAX_VALUE},
    spec::{MAX_LABELS, MAX_PARENTS},
};

use crate::{Meter, State, Trouble, declared::Settings};

/// What a resource is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A virtual machine.
    Instance,
    /// A disk.
    Volume,
    /// A load balancer.
    Balancer,
    /// What a load balancer sends to.
    Target,
    /// A managed database.
    Database,
    /// Instances that are scaled together.
    Group,
    /// What may be spent in a month.
    Budget,
}

impl Kind {
    /// The id of one. What has no place in an id becomes a hash.
    #[must_use]
    pub fn id(self, account: &str, name: &str) -> ResourceId {
        ResourceId::from_natural(&format!("{}:{account}:{name}", self.parts().0))
    }

    /// The word of `kinds:` that asks for it.
    #[must_use]
    pub const fn word(self) -> &'static str {
        self.parts().1
    }

    const fn parts(self) -> (&'static str, &'static str, ResourceType) {
        match self {
            Self::Instance => ("instance", "instances", ResourceType::CloudInstance),
            Self::Volume => ("volume", "volumes", ResourceType::StorageVolume),
            Self::Balancer => ("balancer", "balancers", ResourceType::LoadBalancer),
            Self::Target => ("target", "balancers", ResourceType::Endpoint),
            Self::Database => ("database", "databases", ResourceType::Database),
            Self::Group => ("group", "groups", ResourceType::Workload),
            Self::Budget => ("budget", "budgets", ResourceType::Service),
        }
    }
}

/// Whether a resource does anything for its money.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Usage {
    /// It may.
    #[default]
    Used,
    /// It does not run, and has no metrics.
    Stopped,
    /// It does not run, and is charged as if it did.
    Parked,
    /// A volume that no machine has.
    Unattached,
    /// A load balancer without targets.
    Empty,
}

/// One resource, as a listing has it.
#[derive(Debug, Clone)]
pub struct Thing {
    /// See [`Kind::id`].
    pub id: ResourceId,
    /// What it is.
    pub kind: Kind,
    /// Its name for people.
    pub name: String,
    /// How it is. An error if it is there and the call for its health has failed.
    pub state: Result<State, Trouble>,
    /// Its region, unless it is global.
    pub region: Option<String>,
    /// What the cloud says of it, such as `zone`. These labels win over tags.
    pub facts: Vec<(&'static str, String)>,
    /// Its tags; absent if the cloud allows it none, and then `tags:` does not leave it out.
    pub tags: Option<Vec<(String, String)>>,
    /// What it follows from.
    pub depends_on: Vec<ResourceId>,
    /// What the listing itself has measured.
    pub metrics: Metrics,
    /// How its metrics are asked for, if it has any now.
    pub meter: Option<Meter>,
    /// What billing exports call it, in lower case.
    pub billed_as: Option<String>,
    /// Whether it does anything.
    pub usage: Usage,
}

impl Thing {
    /// One of which nothing else is known yet.
    #[must_use]
    pub fn new(kind: Kind, id: ResourceId, name: &str, state: Result<State, Trouble>) -> Self {
        Self {
            id,
            kind,
            name: name.to_owned(),
            state,
            region: None,
            facts: Vec::new(),
            tags: None,
            depends_on: Vec::new(),
            metrics: Metrics::default(),
            meter: None,
            billed_as: None,
            usage: Usage::Used,
        }
    }

    /// Adds a label, unless its value is empty.
    pub fn fact(&mut self, name: &'static str, value: &str) {
        if !value.is_empty() {
            self.facts.push((name, value.to_owned()));
        }
    }

    /// Says what Kubernetes calls the machine in a node's `providerID`.
    pub fn known_to_kubernetes_as(&mut self, id: &str) {
        self.fact(PROVIDER_ID, &id.to_lowercase());
    }

    /// Its declaration; none if the source is not to watch it.
    pub(crate) fn spec(
        &self,
        settings: &Settings,
        account: &str,
        feed: &str,
    ) -> Option<ResourceSpec> {
        let labels = self.labels(settings.cloud, account);
        let is_chosen = self.tags.is_none() || settings.tags.matches(&labels);
        let is_there = self.region.as_deref().is_none_or(|region| settings.has_region(region));
        if !is_chosen || !is_there || !settings.has_kind(self.kind) {
            return None;
        }
        let mut spec =
            ResourceSpec::fed(self.id.clone(), self.kind.parts().2, &clean(&self.name), feed);
        spec.labels = self.few(labels, settings);
        spec.region = self.region.as_deref().map(clean);
        spec.depends_on = self.depends_on.iter().take(MAX_PARENTS).cloned().collect();
        spec.policy.thresholds.clone_from(&settings.thresholds);
        Some(spec)
    }

    fn labels(&self, cloud: &str, account: &str) -> Labels {
        let tags = self.tags.iter().flatten().map(|(key, value)| (key.as_str(), value.as_str()));
        let facts = self.facts.iter().map(|(key, value)| (*key, value.as_str()));
        // A budget's listing is named after its source.
        let account = (self.kind != Kind::Budget).then_some(("account", account));
        let all = tags.chain(facts).chain([("cloud", cloud)]).chain(account);
        let all = all.filter(|(key, _)| !key.is_empty());
        all.map(|(key, value)| (cut(key, MAX_KEY), cut(value, MAX_VALUE))).collect()
    }

    /// No more labels than a resource may have. Those that somebody relies on stay.
    fn few(&self, labels: Labels, settings: &Settings) -> Labels {
        if labels.len() <= MAX_LABELS {
            return labels;
        }
        let is_needed = |key: &str| {
            ["cloud", "account"].contains(&key)
                || self.facts.iter().any(|(fact, _)| *fact == key)
                || settings.names_tag(key)
        };
        let (needed, others): (Vec<_>, Vec<_>) = labels.iter().partition(|(key, _)| is_needed(key));
        let kept = needed.into_iter().chain(others).take(MAX_LABELS);
        kept.map(|(key, value)| (key, value.clone())).collect()
    }
}

fn cut(text: &str, characters: usize) -> Box<str> {
    let end = text.char_indices().nth(characters).map_or(text.len(), |(at, _)| at);
    text[..end].into()
}
