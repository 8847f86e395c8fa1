//! The permission that each call requires. A call without an entry here does not compile: REST routes name their call
//! when they are registered, and `grpc_methods!` names the call of each gRPC method.

use model::access::{
    AccessRight::{self, Manage, Read, Report, Write},
    Role,
};

/// The permission that a call requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Requirement {
    /// Public: no credentials are required.
    Public,
    /// Any authenticated caller, whatever its role.
    Authenticated,
    /// A right. A caller with a selector can view and change only matching resources.
    Scoped(AccessRight),
    /// A right without a selector, because the call cannot be limited to a subset of resources.
    Unscoped(AccessRight),
}

macro_rules! calls {
    ($($call:ident: $needs:expr,)+) => {
        /// An API operation.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Call { $($call,)+ }

        impl Call {
            #[cfg(test)]
            pub(crate) const ALL: &[Self] = &[$(Self::$call,)+];

            pub(crate) const fn needs(self) -> Requirement {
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
    GetResource: Requirement::Scoped(Read),
    ListResources: Requirement::Scoped(Read),
    WatchResources: Requirement::Scoped(Read),
    GetResourcePolicy: Requirement::Scoped(Read),
    GetResourceDetails: Requirement::Scoped(Read),
    ListPorts: Requirement::Scoped(Read),
    GetResourceMetrics: Requirement::Scoped(Read),
    GetNodeMetrics: Requirement::Scoped(Read),
    GetResourceSeries: Requirement::Scoped(Read),
    GetClusterHealth: Requirement::Scoped(Read),
    ListSources: Requirement::Scoped(Read),
    ListAgents: Requirement::Scoped(Read),
    ListDependencies: Requirement::Scoped(Read),
    ListEvents: Requirement::Scoped(Read),
    ListRecentEvents: Requirement::Scoped(Read),
    GetCoverage: Requirement::Scoped(Read),
    ListMissedChecks: Requirement::Scoped(Read),
    ListMaintenance: Requirement::Scoped(Read),
    GetMaintenance: Requirement::Scoped(Read),
    GetUptime: Requirement::Scoped(Read),
    GetSituation: Requirement::Scoped(Read),
    ListForecasts: Requirement::Scoped(Read),
    ListAnomalies: Requirement::Scoped(Read),
    GetBaseline: Requirement::Scoped(Read),
    GetImpact: Requirement::Scoped(Read),
    ListRecommendations: Requirement::Scoped(Read),
    // Each field is also authorized as a separate call.
    AskGraphql: Requirement::Scoped(Read),
    // Reporting on and changing resources.
    PushObservation: Requirement::Scoped(Report),
    PushObservations: Requirement::Scoped(Report),
    GetPing: Requirement::Scoped(Report),
    RotatePing: Requirement::Scoped(Write),
    // A ping URL carries its own key.
    Ping: Requirement::Public,
    PutResource: Requirement::Scoped(Write),
    PutResources: Requirement::Scoped(Write),
    DeleteResource: Requirement::Scoped(Write),
    DraftCheck: Requirement::Scoped(Write),
    TestCheck: Requirement::Scoped(Write),
    AcceptPorts: Requirement::Scoped(Write),
    PutMaintenance: Requirement::Scoped(Write),
    DeleteMaintenance: Requirement::Scoped(Write),
    // Actions. Any operator can stop them all, but only an administrator can undo that.
    ListActions: Requirement::Scoped(Read),
    RunAction: Requirement::Scoped(Write),
    ApproveActionRun: Requirement::Scoped(Write),
    RejectActionRun: Requirement::Scoped(Write),
    StopActions: Requirement::Unscoped(Write),
    ResumeActions: Requirement::Unscoped(Manage),
    // Bills include charges that belong to no resource.
    GetCost: Requirement::Unscoped(Read),
    // These combine all resources with alerts, series and the configuration.
    GetCauses: Requirement::Unscoped(Read),
    GetScorecard: Requirement::Unscoped(Read),
    GetDoctorReport: Requirement::Unscoped(Read),
    // Most series belong to no resource.
    QuerySamples: Requirement::Unscoped(Read),
    WriteSamples: Requirement::Unscoped(Report),
    CompactHistory: Requirement::Unscoped(Manage),
    DeleteSeries: Requirement::Unscoped(Manage),
    GetDashboards: Requirement::Unscoped(Read),
    PutDashboard: Requirement::Unscoped(Write),
    DeleteDashboard: Requirement::Unscoped(Write),
    // A status page speaks for resources of any team.
    ListStatusPages: Requirement::Unscoped(Read),
    PostStatusUpdate: Requirement::Unscoped(Write),
    DeleteStatusIncident: Requirement::Unscoped(Write),
    // Most alerts belong to no resource.
    ListAlerts: Requirement::Unscoped(Read),
    PostAlerts: Requirement::Unscoped(Report),
    PutSilence: Requirement::Unscoped(Write),
    ExpireSilence: Requirement::Unscoped(Write),
    AcknowledgeIncident: Requirement::Unscoped(Write),
    ReleaseIncident: Requirement::Unscoped(Write),
    TestReceiver: Requirement::Unscoped(Write),
    // A receiver gets every alert, and makes the node connect to any address.
    PutReceiver: Requirement::Unscoped(Manage),
    DeleteReceiver: Requirement::Unscoped(Manage),
    // Links in notifications carry their own key.
    FollowLink: Requirement::Public,
    // Administration of Bellwether itself.
    GetMetrics: Requirement::Unscoped(Read),
    GetCluster: Requirement::Unscoped(Read),
    ListSinks: Requirement::Unscoped(Read),
    ListSubscriptions: Requirement::Unscoped(Read),
    GetConfiguration: Requirement::Unscoped(Manage),
    ApplyConfiguration: Requirement::Unscoped(Manage),
    Reload: Requirement::Unscoped(Manage),
    InitCluster: Requirement::Unscoped(Manage),
    DrainNode: Requirement::Unscoped(Manage),
    ResumeNode: Requirement::Unscoped(Manage),
    RemoveNode: Requirement::Unscoped(Manage),
    AllowNode: Requirement::Unscoped(Manage),
    ReplaceNode: Requirement::Unscoped(Manage),
    TakeTurn: Requirement::Unscoped(Manage),
    EndTurn: Requirement::Unscoped(Manage),
    // A partial backup could not restore a cluster, and a full one contains every secret.
    GetBackup: Requirement::Unscoped(Manage),
    ResetSink: Requirement::Unscoped(Manage),
    CreateSubscription: Requirement::Unscoped(Manage),
    DeleteSubscription: Requirement::Unscoped(Manage),
    ResetSubscription: Requirement::Unscoped(Manage),
    // An agent receives the checks that are assigned to its name, with their secrets.
    CreateAgentToken: Requirement::Unscoped(Manage),
    ListAgentTokens: Requirement::Unscoped(Manage),
    RevokeAgentToken: Requirement::Unscoped(Manage),
    RevokeAgent: Requirement::Unscoped(Manage),
    // Tokens, the audit log and sessions.
    CreateToken: Requirement::Unscoped(Manage),
    ListTokens: Requirement::Unscoped(Manage),
    RevokeToken: Requirement::Unscoped(Manage),
    ListAudit: Requirement::Unscoped(Manage),
    ExportAudit: Requirement::Unscoped(Manage),
    GetApiUsage: Requirement::Unscoped(Manage),
    GetCaller: Requirement::Authenticated,
    SignOut: Requirement::Authenticated,
    KeepToken: Requirement::Authenticated,
    SignIn: Requirement::Public,
    // API documentation and health endpoints.
    GetOpenApi: Requirement::Public,
    GetDocs: Requirement::Public,
    GetPages: Requirement::Public,
    // A WebSocket authenticates with its first message.
    OpenGraphql: Requirement::Public,
    ConnectAgent: Requirement::Public,
    Reflection: Requirement::Authenticated,
    Health: Requirement::Public,
}

/// Maps each gRPC method path to its call.
const METHODS: &[(&str, Call)] = api_types::grpc_methods!(Call);

impl Call {
    /// Returns the roles that may make this call, and whether a caller with a selector may. `None` for a public call.
    pub(crate) fn roles(self) -> Option<(Vec<Role>, bool)> {
        let of = |access_right| {
            Role::ALL.into_iter().filter(move |role| role.has(access_right)).collect()
        };
        match self.needs() {
            Requirement::Public => None,
            Requirement::Authenticated => Some((Role::ALL.to_vec(), true)),
            Requirement::Scoped(access_right) => Some((of(access_right), true)),
            Requirement::Unscoped(access_right) => Some((of(access_right), false)),
        }
    }

    /// Returns true if a rejected attempt is audited, too.
    pub(crate) const fn audits_rejections(self) -> bool {
        matches!(
            self,
            Self::RunAction
                | Self::ApproveActionRun
                | Self::RejectActionRun
                | Self::StopActions
                | Self::ResumeActions
        )
    }

    /// Returns the call for a gRPC method path, or `None` if the method is unknown.
    pub(crate) fn from_grpc_path(path: &str) -> Option<Self> {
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
    fn grpc_method_maps_to_the_same_call_as_its_route() {
        let get = Call::from_grpc_path("/bellwether.v1.ResourceService/GetResource");
        assert_eq!(get, Some(Call::GetResource));
        assert_eq!(Call::from_grpc_path("/grpc.health.v1.Health/Check"), Some(Call::Health));
        assert_eq!(Call::from_grpc_path("/bellwether.v1.ResourceService/Get"), None);
        assert!(METHODS.len() > 10);
    }

    #[test]
    fn only_health_docs_and_sign_in_calls_are_public() {
        let open: Vec<_> =
            Call::ALL.iter().filter(|call| call.needs() == Requirement::Public).collect();
        assert_eq!(
            open,
            [
                &Call::Ping,
                &Call::FollowLink,
                &Call::SignIn,
                &Call::GetOpenApi,
                &Call::GetDocs,
                &Call::GetPages,
                &Call::OpenGraphql,
                &Call::ConnectAgent,
                &Call::Health
            ]
        );
    }
}
