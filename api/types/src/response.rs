//! Response bodies of the REST API, for clients such as the command line. Read them with [`decode`].
//!
//! Invariant: they decode from the responses of older and newer nodes. They therefore hold strings instead of enums,
//! and a struct with `#[serde(flatten)]` marks its fields `#[serde(default)]`.

mod decode;

pub use decode::decode;

pub use crate::{
    access::{CallerView, TokenView},
    actions::{
        ActionDecisionView, ActionListView, ActionRequestView, ActionRunListView, ActionRunView,
        ActionStopView, ActionView,
    },
    agents::{AgentConnectionView, AgentTokenView, AgentView},
    alerting::{ExplanationView, IncidentView, MemberView, MomentView, ShiftView, WhyView},
    alertmanager::{AlertStatusView, AlertView, ReceiverView},
    causes::{CausesView, RecordedChangeView, SimilarIncidentView, SuspectView},
    cluster::{
        BootstrappedCluster, ClusterNodeView, ClusterShardView, ClusterView, GroupView, TurnView,
        TurnsView,
    },
    config::{
        AppliedView, ConfigChanges, ConfigRefusal, ConfigShardView, ConfigView, ResourceIds,
        VersionView,
    },
    cost::{AmountView, BillView, CostView, WasteListView, WasteView},
    coverage::{CoverageView, MissedView},
    dependencies::{DependenciesView, DependencyEndView, DependencyView},
    doctor::{DoctorCheckView, DoctorExampleView, DoctorFixView, DoctorReportView},
    events::{EventDataView, EventMetricsView, EventStatusView, EventView},
    impact::{AffectedResourceView, ImpactView},
    links::LinkView,
    maintenance::WindowView,
    ping::PingView,
    problem::{FieldView, ProblemView},
    receivers::{ReceiverStatusView, ReceiverTestView, ReceiversView},
    recommendations::{RecommendationListView, RecommendationView, RequestChangeView},
    resources::{
        PendingView, ResourceView, SuppressedBy,
        details::{
            ColumnView, DetailsTableView, DetailsView, FactView, ReplicationPeerView,
            ReplicationView,
        },
        metrics::MetricsView,
        policy::{FlappingView, PolicyView, ThresholdView},
        ports::{PortView, PortsView},
    },
    sinks::{SinkNodeView, SinkResetView, SinkShardView, SinkView, SubscriptionView},
    sources::SourceView,
    status::{StatusIncidentView, StatusPageView, StatusUpdateView},
    uptime::{ObjectiveView, SpanView, SummaryView, TimelineView, UptimeView},
};
