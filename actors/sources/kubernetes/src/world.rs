//! Cached state of a cluster: its objects and the references between them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound::{Excluded, Included},
    time::Duration,
};

use kit::source::{Found, Look, PROVIDER_ID};
use model::{Labels, ResourceId, ResourceSpec, ResourceType, WallTime, spec::MAX_LABELS};

use crate::{
    Kind, Name, Object,
    annotations::Overrides,
    checked, clock,
    cluster::{self, Control, Counted, Tally},
    events::Explanations,
    kinds::{self, Listed, Tables},
    limits::Limits,
    nodes::Node,
    pulse::Silence,
    reasons::Trouble,
    selection::Selection,
    session::Heard,
    sights::Sights,
    usage::Amount,
    volumes::Rooms,
};

/// The cached state of a cluster.
#[derive(Debug, Default)]
pub(crate) struct World {
    cluster: Box<str>,
    /// The configured overrides for health rules.
    pub(crate) limits: Limits,
    /// True if this node runs inside the cluster and can reach its Services.
    pub(crate) is_inside: bool,
    /// The check kinds that annotations may request.
    pub(crate) check_kinds: model::Kinds,
    tables: Tables,
    /// Reverse index: the objects that refer to each object.
    referring: BTreeMap<Name, BTreeSet<Name>>,
    /// Names of the objects whose ids are hashed.
    hashed: BTreeMap<ResourceId, Name>,
    /// Recent Event messages.
    pub(crate) explanations: Explanations,
    pub(crate) sights: Sights,
    /// Index from pod selectors to workloads.
    pub(crate) selection: Selection,
    pub(crate) tally: Tally,
    pub(crate) rooms: Rooms,
    /// Errors from `metrics.k8s.io`, by kind.
    pub(crate) unmeasured: BTreeMap<&'static str, Trouble>,
    /// Status of the control plane, after the first poll.
    pub(crate) control: Option<Control>,
    /// The last successful liveness request, and the outage since then, if any.
    heard: Option<Heard>,
    silence: Option<Silence>,
}

impl World {
    /// Creates an empty state.
    pub(crate) fn new(cluster: &str) -> Self {
        Self { cluster: cluster.into(), ..Self::default() }
    }

    /// The cluster's name.
    pub(crate) fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Returns the time by the cluster's clock.
    pub(crate) fn now(&self) -> WallTime {
        let ahead = self.heard.map_or(0, |heard| heard.ahead);
        WallTime(clock::now().0.saturating_add(ahead))
    }

    /// Records a successful liveness request.
    pub(crate) fn hear(&mut self, heard: Heard) {
        (self.heard, self.silence) = (Some(heard), None);
    }

    /// Records a failed liveness request. Returns true if the error has changed.
    pub(crate) fn miss(&mut self, trouble: Trouble) -> bool {
        let former = self.silence.as_ref();
        let is_news = former.is_none_or(|silence| silence.trouble != trouble);
        let since = former.map_or_else(|| self.now(), |silence| silence.since);
        self.silence = Some(Silence { since, trouble });
        is_news
    }

    pub(crate) fn heard(&self) -> Option<Heard> {
        self.heard
    }

    pub(crate) fn silence(&self) -> Option<&Silence> {
        self.silence.as_ref()
    }

    /// Returns the resource id of an object.
    pub(crate) fn id(&self, name: &Name) -> ResourceId {
        name.id(&self.cluster)
    }

    /// Returns a cached object.
    pub(crate) fn get<K: Listed>(&self, name: &Name) -> Option<&Object<K>> {
        K::table(&self.tables).get(name).map(|object| &**object)
    }

    /// Returns all objects of a kind.
    pub(crate) fn all<K: Listed>(&self) -> impl Iterator<Item = &Object<K>> {
        K::table(&self.tables).values().map(|object| &**object)
    }

    /// Returns the number of cached objects of a kind.
    pub(crate) fn count<K: Listed>(&self) -> usize {
        K::table(&self.tables).len()
    }

    /// Returns the objects of kind `K` that refer to `to` ([`Kind::refers`]), such as the pods of a node.
    pub(crate) fn referring<K: Listed>(&self, to: &Name) -> impl Iterator<Item = &Object<K>> {
        // Names start with their kind, so each kind is a contiguous range.
        let (from, until) = (format!("{}:", K::PREFIX), format!("{};", K::PREFIX));
        let kind = (Included(from.as_str()), Excluded(until.as_str()));
        let names = self.referring.get(to).map(|names| names.range::<str, _>(kind));
        names.into_iter().flatten().filter_map(|name| self.get(name))
    }

    /// Returns true if the cache of a kind is synced. Otherwise a missing object may still arrive.
    pub(crate) fn sees<K: Kind>(&self) -> bool {
        self.sights.sees(K::SERVED.plural)
    }

    /// Inserts or updates an object. Returns the objects to re-evaluate.
    pub(crate) fn put<K: Listed>(&mut self, mut object: Object<K>) -> BTreeSet<Name> {
        let name = object.name.clone();
        if let Some(former) = self.get::<K>(&name).filter(|former| former.uid == object.uid) {
            if former.version == object.version {
                return BTreeSet::new();
            }
            object.usage = former.usage;
            if K::lags(&object) {
                object = object.keeping(former);
            } else {
                object.remember(former);
            }
        }
        for name in std::iter::once(name.clone()).chain(checked::name_for(&name)) {
            if name.is_hashed(&self.cluster) {
                self.hashed.insert(self.id(&name), name);
            }
        }
        let former = K::table_mut(&mut self.tables).insert(name.clone(), Box::new(object));
        self.changed(&name, former.as_deref())
    }

    /// Removes an object. Returns the objects to re-evaluate.
    pub(crate) fn remove<K: Listed>(&mut self, name: &Name) -> BTreeSet<Name> {
        let Some(former) = K::table_mut(&mut self.tables).remove(name) else {
            return BTreeSet::new();
        };
        if K::PREFIX == "pod" && early(&former, self.now()).is_some() {
            self.tally.skip();
        }
        self.hashed.remove(&self.id(name));
        if let Some(check) = checked::name_for(name) {
            self.hashed.remove(&self.id(&check));
        }
        self.explanations.forget(name);
        self.rooms.forget(name);
        self.changed(name, Some(&*former))
    }

    /// Updates the usage of all objects of a kind. Returns those whose reported usage has changed.
    pub(crate) fn measure<K: Listed>(&mut self, measured: &BTreeMap<Name, Amount>) -> Vec<Name> {
        let mut changed = Vec::new();
        for (name, object) in K::table_mut(&mut self.tables) {
            let now = measured.get(name).copied().unwrap_or_default();
            let told = now.told(object.usage, K::room(object));
            if told != object.usage {
                object.usage = told;
                changed.push(name.clone());
            }
        }
        changed
    }

    fn changed<K: Listed>(&mut self, name: &Name, former: Option<&Object<K>>) -> BTreeSet<Name> {
        let now = K::table(&self.tables).get(name).map(|object| &**object);
        let (made, makes) = (former.and_then(K::makes), now.and_then(K::makes));
        let selecting = self.selection.make(name, made, makes);
        self.selection.select(name, former.and_then(K::selects), now.and_then(K::selects));
        let stirs = K::stirs(former, now);
        let refers = |object| K::refers(object).into_iter().collect::<BTreeSet<Name>>();
        let (before, after) =
            (former.map(refers).unwrap_or_default(), now.map(refers).unwrap_or_default());
        let counted = (former.and_then(K::counted), now.and_then(K::counted));
        for to in before.difference(&after) {
            self.unlink(name, to);
        }
        for to in after.difference(&before) {
            self.referring.entry(to.clone()).or_default().insert(name.clone());
        }
        let mut others = before;
        others.extend(after);
        others.extend(selecting);
        others.insert(name.clone());
        others.extend(self.recount(name, counted));
        if stirs {
            others.extend(self.referring.get(name).into_iter().flatten().cloned());
        }
        others
    }

    /// Updates the cluster-wide counts for an object. Returns further objects to re-evaluate.
    fn recount(
        &mut self,
        name: &Name,
        (former, now): (Option<Counted>, Option<Counted>),
    ) -> Vec<Name> {
        let is_node = |counted: &Option<Counted>| matches!(counted, Some(Counted::Node(..)));
        let is_of_node = is_node(&former) || is_node(&now);
        if former == now {
            return Vec::new();
        }
        let was_deaf = self.tally.deaf_until().is_some();
        self.tally.change(name, former.as_ref(), now.as_ref());
        let mut others = Vec::new();
        // Pods change constantly, so they update the cluster resource only once per poll.
        if is_of_node {
            others.push(Name::cluster());
        }
        if self.tally.deaf_until().is_some() != was_deaf {
            others.extend(self.all::<Node>().map(|node| node.name.clone()));
        }
        others
    }

    /// Returns until when unreachable nodes are attributed to the control plane, if they are.
    pub(crate) fn deaf_until(&self, now: WallTime) -> Option<WallTime> {
        self.tally.deaf_until().filter(|until| now < *until && self.sees::<Node>())
    }

    fn unlink(&mut self, from: &Name, to: &Name) {
        if let Some(referring) = self.referring.get_mut(to) {
            referring.remove(from);
            if referring.is_empty() {
                self.referring.remove(to);
            }
        }
    }

    /// Returns the current view of a resource.
    pub(crate) fn look_at(&self, id: &ResourceId, now: WallTime) -> Look {
        let name = self.hashed.get(id).cloned().or_else(|| Name::read(id, &self.cluster));
        match name {
            Some(name) => {
                checked::look(self, &name, now).unwrap_or_else(|| kinds::look(self, &name, now))
            }
            None if *id == self.id(&Name::cluster()) => cluster::look(self, now),
            None => Look::Unsure,
        }
    }

    /// Returns the current view of an object of kind `K`.
    pub(crate) fn look<K: Listed>(&self, name: &Name, now: WallTime) -> Look {
        match (self.get::<K>(name), K::TYPE) {
            _ if !self.sees::<K>() => Look::Unsure,
            (Some(object), Some(of)) if K::is_resource(object) => {
                self.found(object, of, now).map_or(Look::Gone, |found| Look::There(Box::new(found)))
            }
            _ => Look::Gone,
        }
    }

    /// Builds the resource for an object; `None` if it is annotated to be ignored.
    fn found<K: Kind>(&self, object: &Object<K>, of: ResourceType, now: WallTime) -> Option<Found> {
        let (name, id) = (&object.name, self.id(&object.name));
        let mut overrides = Overrides::read(&object.annotations, &id);
        if overrides.ignored {
            return None;
        }
        overrides.unreadable.extend(checked::read(object, self).err());
        let fed = (K::SERVED.plural, Some(&*object.uid));
        let mut spec = ResourceSpec::of_object(id, of, name.short(), fed);
        spec.namespace = name.namespace().map(str::to_owned);
        spec.cluster_id = Some(self.cluster.to_string());
        let machine = K::machine(object);
        spec.labels = few(&object.labels, MAX_LABELS - usize::from(machine.is_some()));
        if let Some(machine) = &machine {
            spec.labels.insert(PROVIDER_ID, machine.as_str().into());
        }
        spec.region = K::region(object, self).map(str::to_owned);
        let parents = K::parents(object, self).into_iter().chain([Name::cluster()]);
        spec.depends_on = overrides.parents(parents.map(|parent| self.id(&parent)));
        let (mut sighting, again) = overrides.apply(K::judge(object, self, now), now);
        object.usage.show(K::room(object), &mut sighting.metrics);
        Some(Found {
            spec,
            sighting: sighting.sanitized(),
            again,
            early: early(object, now),
            machine,
        })
    }
}

/// Returns the time left until the object is old enough to become a resource.
fn early<K: Kind>(object: &Object<K>, now: WallTime) -> Option<Duration> {
    let settles = K::settles(object);
    let age = object.created.map_or(settles, |made| now.since(made));
    let early = settles.as_duration().checked_sub(age.as_duration());
    early.filter(|early| !early.is_zero())
}

/// Truncates the labels to at most `room`.
fn few(labels: &Labels, room: usize) -> Labels {
    if labels.len() <= room {
        return labels.clone();
    }
    labels.iter().take(room).map(|(name, value)| (name, value.clone())).collect()
}
