//! Who may make which call. A call that has no line here does not compile: REST names it where it adds a route, and
//! for gRPC the build names each method of the description.

use model::access::{
    Right::{self, Change, Manage, Report, See},
    Role,
};

/// What a call asks of who makes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Needs {
    /// Nothing: it tells how the node is, and no more.
    Nothing,
    /// To be known, whatever the role.
    Name,
    /// A right. Who is limited by a selector sees and changes only what it selects.
    Some(Right),
    /// A right without a limit: what is asked for cannot be had for a part of the resources.
    All(Right),
}

macro_rules! calls {
    ($($call:ident: $needs:expr,)+) => {
        /// Something that can be asked for.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Call { $($call,)+ }

        impl Call {
            #[cfg(test)]
            pub(crate) const ALL: &[Self] = &[$(Self::$call,)+];

            pub(crate) const fn needs(self) -> Needs {
                match self { $(Self::$call => $needs,)+ }
            }

            pub(crate) const fn name(self) -> &'static str {
                match self { $(Self::$call => stringify!($call),)+ }
            }
        }
    };
}

calls! {
    // Resources, and how they are.
    GetResource: Needs::Some(See),
    ListResources: Needs::Some(See),
    WatchResources: Needs::Some(See),
    GetResourcePolicy: Needs::Some(See),
    GetResourceMetrics: Needs::Some(See),
    GetNodeMetrics: Needs::Some(See),
    GetResourceSeries: Needs::Some(See),
    GetClusterHealth: Needs::Some(See),
    ListSources: Needs::Some(See),
    ListEvents: Needs::Some(See),
    ListRecentEvents: Needs::Some(See),
    GetCoverage: Needs::Some(See),
    ListMissedChecks: Needs::Some(See),
    ListMaintenance: Needs::Some(See),
    GetMaintenance: Needs::Some(See),
    GetUptime: Needs::Some(See),
    GetSituation: Needs::Some(See),
    // Each field is a call of its own, too.
    AskGraphql: Needs::Some(See),
    // What is said and changed of them.
    PushObservation: Needs::Some(Report),
    PushObservations: Needs::Some(Report),
    PutResource: Needs::Some(Change),
    PutResources: Needs::Some(Change),
    DeleteResource: Needs::Some(Change),
    PutMaintenance: Needs::Some(Change),
    DeleteMaintenance: Needs::Some(Change),
    // A bill has charges that belong to no resource.
    GetCost: Needs::All(See),
    // Most series belong to no resource, either.
    QuerySamples: Needs::All(See),
    WriteSamples: Needs::All(Report),
    CompactHistory: Needs::All(Manage),
    GetDashboards: Needs::All(See),
    PutDashboard: Needs::All(Change),
    DeleteDashboard: Needs::All(Change),
    // Nor do most alerts.
    ListAlerts: Needs::All(See),
    PostAlerts: Needs::All(Report),
    PutSilence: Needs::All(Change),
    ExpireSilence: Needs::All(Change),
    AcknowledgeIncident: Needs::All(Change),
    ReleaseIncident: Needs::All(Change),
    // The link in a notification has a key of its own.
    FollowLink: Needs::Nothing,
    // The monitor itself.
    GetMetrics: Needs::All(See),
    GetCluster: Needs::All(See),
    ListSinks: Needs::All(See),
    ListSubscriptions: Needs::All(See),
    GetConfiguration: Needs::All(Manage),
    ApplyConfiguration: Needs::All(Manage),
    Reload: Needs::All(Manage),
    InitCluster: Needs::All(Manage),
    DrainNode: Needs::All(Manage),
    ResumeNode: Needs::All(Manage),
    RemoveNode: Needs::All(Manage),
    AllowNode: Needs::All(Manage),
    ReplaceNode: Needs::All(Manage),
    TakeTurn: Needs::All(Manage),
    EndTurn: Needs::All(Manage),
    // A part of it would restore no cluster, and all of it holds every secret.
    GetBackup: Needs::All(Manage),
    ResetSink: Needs::All(Manage),
    CreateSubscription: Needs::All(Manage),
    DeleteSubscription: Needs::All(Manage),
    ResetSubscription: Needs::All(Manage),
    // Who may do what, and who has done it.
    CreateToken: Needs::All(Manage),
    ListTokens: Needs::All(Manage),
    RevokeToken: Needs::All(Manage),
    ListAudit: Needs::All(Manage),
    ExportAudit: Needs::All(Manage),
    GetCaller: Needs::Name,
    SignOut: Needs::Name,
    KeepToken: Needs::Name,
    SignIn: Needs::Nothing,
    // What describes the API, and tells whether the node can be asked.
    GetOpenApi: Needs::Nothing,
    GetDocs: Needs::Nothing,
    GetPages: Needs::Nothing,
    // The first message of a socket says who asks.
    OpenGraphql: Needs::Nothing,
    Reflection: Needs::Name,
    Health: Needs::Nothing,
}

include!(concat!(env!("OUT_DIR"), "/methods.rs"));

impl Call {
    /// Who may make it, and whether also for a part of the resources; none if anybody may.
    pub(crate) fn roles(self) -> Option<(Vec<Role>, bool)> {
        let of = |right| Role::ALL.into_iter().filter(move |role| role.has(right)).collect();
        match self.needs() {
            Needs::Nothing => None,
            Needs::Name => Some((Role::ALL.to_vec(), true)),
            Needs::Some(right) => Some((of(right), true)),
            Needs::All(right) => Some((of(right), false)),
        }
    }

    /// What a method of gRPC is, by its path. One that there is not is answered as such.
    pub(crate) fn of_method(path: &str) -> Option<Self> {
        if path.starts_with("/grpc.health.") {
            return Some(Self::Health);
        }
        if path.starts_with("/grpc.reflection.") {
            return Some(Self::Reflection);
        }
        if path.starts_with("/opentelemetry.") {
            return Some(Self::WriteSamples);
        }
        METHODS.iter().find(|(known, _)| *known == path).map(|(_, call)| *call)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_method_needs_what_the_route_needs_that_does_the_same() {
        let get = Call::of_method("/bellwether.v1.ResourceService/GetResource");
        assert_eq!(get, Some(Call::GetResource));
        assert_eq!(Call::of_method("/grpc.health.v1.Health/Check"), Some(Call::Health));
        assert_eq!(Call::of_method("/bellwether.v1.ResourceService/Get"), None);
        assert!(METHODS.len() > 10);
    }

    #[test]
    fn strangers_are_told_how_the_node_is_and_may_say_who_they_are() {
        let open: Vec<_> = Call::ALL.iter().filter(|call| call.needs() == Needs::Nothing).collect();
        assert_eq!(
            open,
            [
                &Call::FollowLink,
                &Call::SignIn,
                &Call::GetOpenApi,
                &Call::GetDocs,
                &Call::GetPages,
                &Call::OpenGraphql,
                &Call::Health
            ]
        );
    }
}
