//! What a kind of object is to this source. Each has a folder, and a line in `kinds.rs`.

use std::{fmt, time::Duration};

use model::{
    Labels, Millis, ResourceType, WallTime,
    sighting::{Fault, Sighting},
};
use serde::de::DeserializeOwned;

use crate::{
    Name, Object, World, checked::Address, cluster::Counted, selection::Pods, usage::Amount,
};

/// One kind of object: how the API serves it, which of its fields are looked at, and what follows from them.
///
/// The type itself holds `spec`, `status` and whatever else stands beside `metadata`, as small structs of its own with
/// `#[serde(default, rename_all = "camelCase")]`. What an [`Object`] has of all kinds is read for it.
pub(crate) trait Kind:
    DeserializeOwned + Clone + fmt::Debug + Send + Sync + 'static
{
    /// Where the API has it.
    const SERVED: Served;
    /// What the ids of its resources begin with, such as `pod`.
    const PREFIX: &'static str;
    /// What its resources are; `None` for a kind that is watched for the sake of others alone.
    const TYPE: Option<ResourceType>;
    /// Feeds without which nothing can be said of it, kinds by their names in paths: while one of them cannot be seen,
    /// it cannot either.
    const NEEDS: &'static [&'static str] = &[];

    /// Whether `metrics.k8s.io` has how much CPU and memory its objects use.
    const IS_MEASURED: bool = false;

    /// How much of both an object may use, as far as it is limited.
    fn room(object: &Object<Self>) -> Amount {
        let _ = object;
        Amount::default()
    }

    /// Whether somebody looks at this annotation.
    fn keeps(annotation: &str) -> bool {
        let _ = annotation;
        false
    }

    /// Drops what nobody looks at, but cannot be left out of the type.
    fn slim(&mut self) {}

    /// Takes over what is remembered of how the same object was before. Whoever has just begun to watch has nothing to
    /// remember, and has to come to the same health.
    fn remember(&mut self, former: &Self) {
        let _ = former;
    }

    /// Whether it is a resource of its own. What another one tells of is none.
    fn is_resource(object: &Object<Self>) -> bool {
        let _ = object;
        true
    }

    /// Whether its status is still that of a former `spec`. It counts as it was until its controller has caught up.
    fn lags(object: &Object<Self>) -> bool {
        let _ = object;
        false
    }

    /// How long an object has to be there before it becomes a resource. What is gone by then is none.
    fn settles(object: &Object<Self>) -> Millis {
        let _ = object;
        Millis(0)
    }

    /// What it refers to: its node, what made it, its claims. [`World::referring`] finds it from there, and they are
    /// looked at whenever it changes. They need not exist.
    fn refers(object: &Object<Self>) -> Vec<Name> {
        let _ = object;
        Vec::new()
    }

    /// Whether those that refer to it may look otherwise after this change. `None` is before it was made, or after it
    /// has gone.
    fn stirs(former: Option<&Object<Self>>, now: Option<&Object<Self>>) -> bool {
        let _ = (former, now);
        true
    }

    /// The pods that it makes, if it makes any. What selects some of them finds it in [`World::selection`].
    fn makes(object: &Object<Self>) -> Option<Pods<'_>> {
        let _ = object;
        None
    }

    /// What it counts as in the cluster as a whole, such as a pod that runs.
    fn counted(object: &Object<Self>) -> Option<Counted> {
        let _ = object;
        None
    }

    /// The labels by which it selects pods of its namespace. It is looked at whenever somebody makes such pods, or
    /// other ones than before.
    fn selects(object: &Object<Self>) -> Option<&Labels> {
        let _ = object;
        None
    }

    /// What it cannot be well without, beside the cluster itself: while one of these is down, this one pages nobody.
    fn parents(object: &Object<Self>, world: &World) -> Vec<Name> {
        let _ = (object, world);
        Vec::new()
    }

    /// What its cloud calls the machine that it is ([`kit::source::PROVIDER_ID`]).
    fn machine(object: &Object<Self>) -> Option<String> {
        let _ = object;
        None
    }

    /// Where it is.
    fn region<'a>(object: &'a Object<Self>, world: &'a World) -> Option<&'a str> {
        let _ = world;
        object.labels.get("topology.kubernetes.io/region").map(|region| &**region)
    }

    /// Where a check reaches it, or why none can.
    fn address(object: &Object<Self>, world: &World) -> Result<Address, &'static str> {
        let _ = (object, world);
        Err("is for Services and Ingresses")
    }

    /// What is wrong with it by itself, each by a name of `limits.rs`. [`Object::faults`] gives them by the limits that
    /// people have set.
    fn faults(object: &Object<Self>, world: &World, now: WallTime) -> Faults {
        let _ = (object, world, now);
        Faults::default()
    }

    /// How it is at this time. Texts say times as they are, not how long ago: a text that changes by itself is news.
    fn judge(object: &Object<Self>, world: &World, now: WallTime) -> Judgement {
        let _ = (object, world, now);
        Judgement::default()
    }
}

/// Faults, and when there may be others by time alone.
pub(crate) type Faults = (Vec<Fault>, Option<Duration>);

/// How an object is, and when it may look otherwise by time alone. Steps of its faults need no look.
pub(crate) type Judgement = (Sighting, Option<Duration>);

/// Where the API has a kind.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Served {
    /// Its group; empty for the core.
    pub(crate) group: &'static str,
    /// The version that its fields are read of.
    pub(crate) version: &'static str,
    /// Its name, such as `Pod`.
    pub(crate) kind: &'static str,
    /// Its name in paths, such as `pods`: that of the feed, too.
    pub(crate) plural: &'static str,
    /// Whether its objects are in namespaces.
    pub(crate) scope: Scope,
}

impl Served {
    /// The path of its objects, in one namespace or in all.
    pub(crate) fn path(&self, namespace: Option<&str>) -> String {
        let Self { group, version, plural, .. } = self;
        let root = if group.is_empty() { "/api".to_owned() } else { format!("/apis/{group}") };
        match namespace {
            Some(namespace) => format!("{root}/{version}/namespaces/{namespace}/{plural}"),
            None => format!("{root}/{version}/{plural}"),
        }
    }
}

/// Where the objects of a kind are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// In the cluster as a whole.
    Cluster,
    /// Each in a namespace.
    Namespaced,
    /// They are the namespaces.
    Namespaces,
}
