//! A resource as the contract shows it.

mod check;
mod fields;
mod metrics;
mod names;
mod policy;

use std::collections::BTreeMap;

use model::{
    HealthStatus, Incarnation, Kinds, Labels, Millis, Policy, ResourceId, ResourceType, Revision,
    Sequence, ShardId, Term, WallTime, health::Pending,
};
use raft::{DeclareOutcome, Row};
use serde::{Serialize, Serializer};
use serde_json::Value;
use utoipa::ToSchema;

use crate::error::FieldView;
pub(crate) use check::{Check, schemas as check_schemas};
pub(crate) use fields::Fields;
pub(crate) use metrics::MetricsView;
pub(crate) use names::{
    Health, declared_types, health_statuses, one_of, resource_types, shown_health, shown_type,
};
pub(crate) use policy::{FlappingView, ThresholdView};

/// A resource: its declaration, its health and its last measurements.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = InfrastructureResource)]
pub(crate) struct ResourceView<'a> {
    /// The name it is known by.
    #[schema(value_type = String, examples("host:n1"))]
    resource_id: &'a ResourceId,
    /// What kind of thing it is.
    #[schema(schema_with = shown_type)]
    resource_type: ResourceType,
    /// A name for people.
    name: &'a str,
    /// A Kubernetes namespace, or any other grouping.
    #[schema(required)]
    namespace: Option<&'a str>,
    /// The cluster that it is part of.
    #[schema(required)]
    cluster_id: Option<&'a str>,
    /// Labels for selectors.
    #[schema(value_type = std::collections::BTreeMap<String, String>)]
    labels: &'a Labels,
    /// Where it is.
    #[schema(required)]
    region: Option<&'a str>,
    /// A node of this region makes its checks; absent if any node does.
    #[serde(skip_serializing_if = "Option::is_none")]
    probe_region: Option<&'a str>,
    /// HEALTHY, WARNING, CRITICAL, UNKNOWN or MAINTENANCE.
    #[schema(schema_with = shown_health)]
    health_status: HealthStatus,
    /// Why.
    reason: String,
    /// What was measured last; null where it was not.
    metrics: MetricsView,
    /// When the accepted observation was made.
    #[schema(value_type = String, format = DateTime)]
    last_updated: WallTime,
    /// Since when the health holds.
    #[schema(value_type = String, format = DateTime)]
    health_since: WallTime,
    /// How many events of this incarnation were published.
    #[schema(value_type = u64)]
    sequence: Sequence,
    /// Which life of the id this is.
    #[schema(value_type = String, examples("4100.0"))]
    #[serde(serialize_with = "as_text")]
    incarnation: Incarnation,
    /// Which declaration is in force: `If-Match` compares it.
    generation: u64,
    /// When the row last changed.
    #[schema(value_type = u64)]
    revision: Revision,
    /// The shard that holds it.
    #[schema(value_type = u32)]
    shard: ShardId,
    /// The shard's term.
    #[schema(value_type = u64)]
    term: Term,
    /// Who declared it: `config`, `api` or a source's id.
    managed_by: String,
    /// What is checked.
    #[schema(value_type = Check)]
    check: Value,
    /// How often.
    #[schema(value_type = String, examples("10s"))]
    interval: Millis,
    /// How long one check may take.
    #[schema(value_type = String, examples("3s"))]
    timeout: Millis,
    /// Failed checks in a row before the health falls.
    failures: u32,
    /// Passed checks in a row before it recovers.
    successes: u32,
    /// Silence longer than this is UNKNOWN.
    #[schema(value_type = String, examples("30s"))]
    stale_after: Millis,
    /// Limits by metric.
    #[schema(value_type = BTreeMap<String, ThresholdView>)]
    thresholds: BTreeMap<&'a str, ThresholdView>,
    /// When changes are one condition; null where that is not looked for.
    #[schema(required)]
    flapping: Option<FlappingView>,
    /// What people should know of it, in their own words.
    #[schema(required)]
    description: Option<&'a str>,
    /// What it cannot work without. While one of these is CRITICAL or in MAINTENANCE, `suppressed_by` names it. Cycles
    /// are refused in a configuration file, and suppress nothing.
    #[schema(value_type = Vec<String>)]
    depends_on: &'a [ResourceId],
    /// What is wrong with the declaration although it was taken, each with its place in it.
    problems: Vec<FieldView>,
    /// On whose account nobody is to be paged for this one; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    suppressed_by: Option<SuppressedBy<'a>>,
    /// What is wrong and does not count yet, or will count for more, the next first; absent if there is nothing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pending: Vec<PendingView>,
    /// Since when its shard decides nothing any more, so that this is how it was then; absent while it does.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = DateTime, nullable = false)]
    stale_since: Option<WallTime>,
    /// What the declaration that this answers has done: `created`, `changed` or `unchanged`; absent elsewhere.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false)]
    change: Option<Done>,
}

/// What a request has done to a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Done {
    /// It is new.
    Created,
    /// It is declared otherwise than before.
    Changed,
    /// It was so already.
    Unchanged,
    /// It is gone.
    Removed,
}

impl From<DeclareOutcome> for Done {
    fn from(outcome: DeclareOutcome) -> Self {
        match outcome {
            DeclareOutcome::Created => Self::Created,
            DeclareOutcome::Replaced => Self::Changed,
            DeclareOutcome::Unchanged => Self::Unchanged,
        }
    }
}

/// The resource from whose trouble that of another one follows.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SuppressedBy<'a> {
    /// Which.
    #[schema(value_type = String)]
    resource_id: &'a ResourceId,
    /// Its revision when that was decided; 0 if it was not known.
    #[schema(value_type = u64)]
    revision: Revision,
}

/// What a resource will be if something that is wrong with it lasts.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PendingHealth)]
pub(crate) struct PendingView {
    /// What it will be.
    #[schema(schema_with = shown_health)]
    health_status: HealthStatus,
    /// From about then on.
    #[schema(value_type = String, format = DateTime)]
    at: WallTime,
    /// What is wrong.
    reason: String,
}

impl From<Pending> for PendingView {
    fn from(Pending { status, at, reason }: Pending) -> Self {
        Self { health_status: status, at, reason }
    }
}

impl<'a> ResourceView<'a> {
    pub(crate) fn of(row: &'a Row, kinds: Kinds) -> Self {
        let (spec, state) = (&row.resource.spec, &row.resource.state);
        let identity = &row.resource.identity;
        Self {
            resource_id: &spec.id,
            resource_type: spec.resource_type,
            name: &spec.name,
            namespace: spec.namespace.as_deref(),
            cluster_id: spec.cluster_id.as_deref(),
            labels: &spec.labels,
            region: spec.region.as_deref(),
            probe_region: spec.probe_region.as_deref(),
            health_status: row.resource.status(),
            reason: state.health.reason(),
            metrics: MetricsView::of(&state.metrics),
            last_updated: state.last_updated,
            health_since: state.health_since,
            sequence: state.sequence,
            incarnation: identity.incarnation,
            generation: identity.generation.0,
            revision: row.resource.revision(),
            shard: row.shard,
            term: row.term,
            managed_by: identity.owner.to_string(),
            check: kinds.shown(&spec.check),
            interval: spec.interval,
            timeout: spec.timeout,
            failures: spec.policy.failures,
            successes: spec.policy.successes,
            stale_after: spec.policy.stale_after,
            thresholds: thresholds(&spec.policy),
            flapping: spec.policy.flapping.map(FlappingView::from),
            description: spec.description.as_deref(),
            depends_on: &spec.depends_on,
            problems: spec.concerns(kinds).iter().map(FieldView::from).collect(),
            suppressed_by: state
                .suppressed_by
                .as_ref()
                .map(|(resource_id, revision)| SuppressedBy { resource_id, revision: *revision }),
            pending: row.resource.pending().into_iter().map(PendingView::from).collect(),
            stale_since: row.stale_since,
            change: None,
        }
    }

    /// The same as the answer to a declaration.
    pub(crate) fn declared(self, outcome: DeclareOutcome) -> Self {
        Self { change: Some(outcome.into()), ..self }
    }
}

fn thresholds(policy: &Policy) -> BTreeMap<&str, ThresholdView> {
    policy.thresholds.iter().map(|(metric, limits)| (metric.as_str(), limits.into())).collect()
}

fn as_text<S: Serializer>(value: &Incarnation, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(value)
}
