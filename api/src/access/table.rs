//! The permission that each call requires. A call without an entry here does not compile: REST routes name their call
//! when they are registered, and the build script names the call of each gRPC method.

use model::access::{
    Right::{self, Change, Manage, Report, See},
    Role,
};

/// The permission that a call requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Needs {
    /// Public: no credentials are required.
    Nothing,
    /// Any authenticated caller, whatever its role.
    Name,
    /// A right. A caller with a selector can view and change only matching resources.
    Some(Right),
    /// A right without a selector, because the call cannot be limited to a subset of resources.
    All(Right),
}

macro_rules! calls {
    ($($call:ident: $needs:expr,)+) => {
        /// An API operation.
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
    // Reading resources and their health.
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
    // Each field is also authorized as a separate call.
    AskGraphql: Needs::Some(See),
    // Reporting on and changing resources.
    PushObservation: Needs::Some(Report),
    PushObservations: Needs::Some(Report),
    PutResource: Needs::Some(Change),
    PutResources: Needs::Some(Change),
    DeleteResource: Needs::Some(Change),
    PutMaintenance: Needs::Some(Change),
    DeleteMaintenance: Needs::Some(Change),
    // Bills include charges that belong to no resource.
    GetCost: Needs::All(See),
    // Most series belong to no resource.
    QuerySamples: Needs::All(See),
    WriteSamples: Needs::All(Report),
    CompactHistory: Needs::All(Manage),
    GetDashboards: Needs::All(See),
    PutDashboard: Needs::All(Change),
    DeleteDashboard: Needs::All(Change),
    // Most alerts belong to no resource.
    ListAlerts: Needs::All(See),
    PostAlerts: Needs::All(Report),
    PutSilence: Needs::All(Change),
    ExpireSilence: Needs::All(Change),
    AcknowledgeIncident: Needs::All(Change),
    ReleaseIncident: Needs::All(Change),
    // Links in notifications carry their own key.
    FollowLink: Needs::Nothing,
    // Administration of Bellwether itself.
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
    // A partial backup could not restore a cluster, and a full one contains every secret.
    GetBackup: Needs::All(Manage),
    ResetSink: Needs::All(Manage),
    CreateSubscription: Needs::All(Manage),
    DeleteSubscription: Needs::All(Manage),
    ResetSubscription: Needs::All(Manage),
    // Tokens, the audit log and sessions.
    CreateToken: Needs::All(Manage),
    ListTokens: Needs::All(Manage),
    RevokeToken: Needs::All(Manage),
    ListAudit: Needs::All(Manage),
    ExportAudit: Needs::All(Manage),
    GetCaller: Needs::Name,
    SignOut: Needs::Name,
    KeepToken: Needs::Name,
    SignIn: Needs::Nothing,
    // API documentation and health endpoints.
    GetOpenApi: Needs::Nothing,
    GetDocs: Needs::Nothing,
    GetPages: Needs::Nothing,
    // A WebSocket authenticates with its first message.
    OpenGraphql: Needs::Nothing,
    Reflection: Needs::Name,
    Health: Needs::Nothing,
}

include!(concat!(env!("OUT_DIR"), "/methods.rs"));

impl Call {
    /// Returns the roles that may make this call, and whether a caller with a selector may. `None` for a public call.
    pub(crate) fn roles(self) -> Option<(Vec<Role>, bool)> {
        let of = |right| Role::ALL.into_iter().filter(move |role| role.has(right)).collect();
        match self.needs() {
            Needs::Nothing => None,
            Needs::Name => Some((Role::ALL.to_vec(), true)),
            Needs::Some(right) => Some((of(right), true)),
            Needs::All(right) => Some((of(right), false)),
        }
    }

    /// Returns the call for a gRPC method path, or `None` if the method is unknown.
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
