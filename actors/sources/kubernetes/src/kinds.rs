//! The watched kinds, in the order in which they are listed.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use kit::source::Look;
use model::WallTime;

use crate::{
    Kind, Name, Object, World,
    autoscalers::Autoscaler,
    claims::{Claim, StorageClass},
    ingresses::Ingress,
    namespaces::Namespace,
    nodes::Node,
    pods::Pod,
    quotas::Quota,
    services::{EndpointSlice, Service},
    watch::Round,
    workloads::{CronJob, DaemonSet, Deployment, Job, StatefulSet},
};

/// The cached objects of one kind.
pub(crate) type Table<K> = BTreeMap<Name, Box<Object<K>>>;

/// A kind that is registered in this module.
pub(crate) trait Listed: Kind {
    #[doc(hidden)]
    fn table(tables: &Tables) -> &Table<Self>;
    #[doc(hidden)]
    fn table_mut(tables: &mut Tables) -> &mut Table<Self>;
}

macro_rules! kinds {
    ($($table:ident: $kind:ty,)*) => {
        /// The cached objects of all kinds.
        #[derive(Debug, Default)]
        pub(crate) struct Tables { $($table: Table<$kind>,)* }

        $(impl Listed for $kind {
            fn table(tables: &Tables) -> &Table<Self> {
                &tables.$table
            }

            fn table_mut(tables: &mut Tables) -> &mut Table<Self> {
                &mut tables.$table
            }
        })*

        /// The plural name of each kind, and true if its objects are resources.
        pub(crate) const FEEDS: &[(&str, bool)] =
            &[$((<$kind as Kind>::SERVED.plural, <$kind as Kind>::TYPE.is_some()),)*];

        /// Returns the feeds that a kind requires ([`Kind::NEEDS`]).
        pub(crate) fn needs(feed: &str) -> &'static [&'static str] {
            match feed {
                $(feed if feed == <$kind as Kind>::SERVED.plural => <$kind as Kind>::NEEDS,)*
                _ => &[],
            }
        }

        /// Returns the objects of all kinds that require this feed.
        pub(crate) fn needing(world: &World, feed: &str) -> Vec<Name> {
            let mut names = Vec::new();
            $(if <$kind as Kind>::NEEDS.contains(&feed) {
                names.extend(world.all::<$kind>().map(|object| object.name.clone()));
            })*
            names
        }

        /// Returns the current view of a resource, if its kind is known.
        pub(crate) fn look(world: &World, name: &Name, now: WallTime) -> Look {
            match name.prefix() {
                $(<$kind as Kind>::PREFIX => world.look::<$kind>(name, now),)*
                _ => Look::Unsure,
            }
        }

        /// Returns the endless watch and usage tasks of all kinds.
        pub(crate) fn watch<'a>(round: &Round<'a>) -> Vec<BoxFuture<'a, ()>> {
            let mut watches = Vec::new();
            $(watches.extend(round.watches::<$kind>().into_iter().chain(round.measures::<$kind>()));)*
            watches
        }

        /// Returns the number of cached objects of a kind, by its plural name.
        pub(crate) fn count_of(world: &World, feed: &str) -> usize {
            match feed {
                $(feed if feed == <$kind as Kind>::SERVED.plural => world.count::<$kind>(),)*
                _ => 0,
            }
        }
    };
}

// Each kind comes before the kinds whose health depends on it.
kinds! {
    nodes: Node,
    quotas: Quota,
    deployments: Deployment,
    statefulsets: StatefulSet,
    daemonsets: DaemonSet,
    jobs: Job,
    cronjobs: CronJob,
    namespaces: Namespace,
    pods: Pod,
    // Workloads must come before these.
    slices: EndpointSlice,
    services: Service,
    ingresses: Ingress,
    classes: StorageClass,
    claims: Claim,
    autoscalers: Autoscaler,
}
