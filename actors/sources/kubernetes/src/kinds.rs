//! The kinds that are watched, in the order in which they are listed.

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

/// The objects of a kind.
pub(crate) type Table<K> = BTreeMap<Name, Box<Object<K>>>;

/// A kind of the list.
pub(crate) trait Listed: Kind {
    #[doc(hidden)]
    fn table(tables: &Tables) -> &Table<Self>;
    #[doc(hidden)]
    fn table_mut(tables: &mut Tables) -> &mut Table<Self>;
}

macro_rules! kinds {
    ($($table:ident: $kind:ty,)*) => {
        /// The objects of all kinds.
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

        /// The names of all kinds in paths, and whether they are resources.
        pub(crate) const FEEDS: &[(&str, bool)] =
            &[$((<$kind as Kind>::SERVED.plural, <$kind as Kind>::TYPE.is_some()),)*];

        /// The feeds that a kind needs ([`Kind::NEEDS`]).
        pub(crate) fn needs(feed: &str) -> &'static [&'static str] {
            match feed {
                $(feed if feed == <$kind as Kind>::SERVED.plural => <$kind as Kind>::NEEDS,)*
                _ => &[],
            }
        }

        /// The objects of all kinds that need this one.
        pub(crate) fn needing(world: &World, feed: &str) -> Vec<Name> {
            let mut names = Vec::new();
            $(if <$kind as Kind>::NEEDS.contains(&feed) {
                names.extend(world.all::<$kind>().map(|object| object.name.clone()));
            })*
            names
        }

        /// How a resource looks, if it is of a kind that is known here.
        pub(crate) fn look(world: &World, name: &Name, now: WallTime) -> Look {
            match name.prefix() {
                $(<$kind as Kind>::PREFIX => world.look::<$kind>(name, now),)*
                _ => Look::Unsure,
            }
        }

        /// Watches and measures all kinds, each for ever.
        pub(crate) fn watch<'a>(round: &Round<'a>) -> Vec<BoxFuture<'a, ()>> {
            let mut watches = Vec::new();
            $(watches.extend(round.watches::<$kind>().into_iter().chain(round.measures::<$kind>()));)*
            watches
        }

        /// How many objects of a kind are known, by its name in paths.
        pub(crate) fn count_of(world: &World, feed: &str) -> usize {
            match feed {
                $(feed if feed == <$kind as Kind>::SERVED.plural => world.count::<$kind>(),)*
                _ => 0,
            }
        }
    };
}

// What others are judged by comes before them.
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
    // What makes pods stands before these.
    slices: EndpointSlice,
    services: Service,
    ingresses: Ingress,
    classes: StorageClass,
    claims: Claim,
    autoscalers: Autoscaler,
}
