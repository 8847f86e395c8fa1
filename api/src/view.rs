//! A resource as the contract shows it.

mod check;
mod fields;
pub(crate) mod metrics;
mod names;
pub(crate) mod policy;

use std::{borrow::Cow, collections::BTreeMap};

use model::{
    Kinds, Labels, Millis, Policy, Revision, Sequence, ShardId, Term, WallTime, health::Pending,
};
use raft::{DeclareOutcome, Row};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use crate::error::FieldView;
pub(crate) use check::{Check, schemas as check_schemas};
pub(crate) use fields::Fields;
pub(crate) use metrics::MetricsView;
pub(crate) use names::{
    Health, declared_types, health_statuses, name_of, one_of, previous_health, resource_types,
    shown_health, shown_type,
};
pub(crate) use policy::{FlappingView, ThresholdView};

/// A resource: its declaration, its health and its last measurements.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = InfrastructureResource)]
pub struct ResourceView<'a> {
    /// The name it is known by.
    #[schema(value_type = String, examples("host:n1"))]
    pub resource_id: Cow<'a, str>,
    /// What kind of thing it is.
    #[schema(schema_with = shown_type)]
    pub resource_type: Cow<'a, str>,
    /// A name for people.
    pub name: Cow<'a, str>,
    /// A Kubernetes namespace, or any other grouping.
    #[schema(required)]
    pub namespace: Option<Cow<'a, str>>,
    /// The cluster that it is part of.
    #[schema(required)]
    pub cluster_id: Option<Cow<'a, str>>,
    /// Labels for selectors.
    #[schema(value_type = std::collections::BTreeMap<String, String>)]
    pub labels: Cow<'a, Labels>,
    /// Where it is.
    #[schema(required)]
    pub region: Option<Cow<'a, str>>,
    /// A node of this region makes its checks; absent if any node does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub probe_region: Option<Cow<'a, str>>,
    /// HEALTHY, WARNING, CRITICAL, UNKNOWN or MAINTENANCE.
    #[schema(schema_with = shown_health)]
    pub health_status: Cow<'a, str>,
    /// Why.
    pub reason: String,
    /// What was measured last; null where it was not.
    pub metrics: MetricsView,
    /// When the accepted observation was made.
    #[schema(value_type = String, format = DateTime)]
    pub last_updated: WallTime,
    /// Since when the health holds.
    #[schema(value_type = String, format = DateTime)]
    pub health_since: WallTime,
    /// How many events of this incarnation were published.
    #[schema(value_type = u64)]
    pub sequence: Sequence,
    /// Which life of the id this is.
    #[schema(value_type = String, examples("4100.0"))]
    pub incarnation: String,
    /// Which declaration is in force: `If-Match` compares it.
    pub generation: u64,
    /// When the row last changed.
    #[schema(value_type = u64)]
    pub revision: Revision,
    /// The shard that holds it.
    #[schema(value_type = u32)]
    pub shard: ShardId,
    /// The shard's term.
    #[schema(value_type = u64)]
    pub term: Term,
    /// Who declared it: `config`, `api` or a source's id.
    pub managed_by: String,
    /// What is checked.
    #[schema(value_type = Check)]
    pub check: Value,
    /// How often.
    #[schema(value_type = String, examples("10s"))]
    pub interval: Millis,
    /// How long one check may take.
    #[schema(value_type = String, examples("3s"))]
    pub timeout: Millis,
    /// Failed checks in a row before the health falls.
    pub failures: u32,
    /// Passed checks in a row before it recovers.
    pub successes: u32,
    /// Silence longer than this is UNKNOWN.
    #[schema(value_type = String, examples("30s"))]
    pub stale_after: Millis,
    /// Limits by metric.
    #[schema(value_type = BTreeMap<String, ThresholdView>)]
    pub thresholds: BTreeMap<Cow<'a, str>, ThresholdView>,
    /// When changes are one condition; null where that is not looked for.
    #[schema(required)]
    pub flapping: Option<FlappingView>,
    /// What people should know of it, in their own words.
    #[schema(required)]
    pub description: Option<Cow<'a, str>>,
    /// What it cannot work without. While one of these is CRITICAL or in MAINTENANCE, `suppressed_by` names it. Cycles
    /// are refused in a configuration file, and suppress nothing.
    #[schema(value_type = Vec<String>)]
    pub depends_on: Vec<Cow<'a, str>>,
    /// What is wrong with the declaration although it was taken, each with its place in it.
    pub problems: Vec<FieldView>,
    /// On whose account nobody is to be paged for this one; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suppressed_by: Option<SuppressedBy<'a>>,
    /// What is wrong and does not count yet, or will count for more, the next first; absent if there is nothing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pending: Vec<PendingView>,
    /// Since when its shard decides nothing any more, so that this is how it was then; absent while it does.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = DateTime, nullable = false)]
    pub stale_since: Option<WallTime>,
    /// What the declaration that this answers has done: `created`, `changed` or `unchanged`; absent elsewhere.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false)]
    pub change: Option<String>,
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
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SuppressedBy<'a> {
    /// Which.
    #[schema(value_type = String)]
    pub resource_id: Cow<'a, str>,
    /// Its revision when that was decided; 0 if it was not known.
    #[schema(value_type = u64)]
    pub revision: Revision,
}

/// What a resource will be if something that is wrong with it lasts.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = PendingHealth)]
pub struct PendingView {
    /// What it will be.
    #[schema(schema_with = shown_health)]
    pub health_status: String,
    /// From about then on.
    #[schema(value_type = String, format = DateTime)]
    pub at: WallTime,
    /// What is wrong.
    pub reason: String,
}

impl From<Pending> for PendingView {
    fn from(Pending { status, at, reason }: Pending) -> Self {
        Self { health_status: status.to_string(), at, reason }
    }
}

impl<'a> ResourceView<'a> {
    pub(crate) fn of(row: &'a Row, kinds: Kinds) -> Self {
        let (spec, state) = (&row.resource.spec, &row.resource.state);
        let identity = &row.resource.identity;
        Self {
            resource_id: spec.id.as_str().into(),
            resource_type: spec.resource_type.as_str().into(),
            name: Cow::Borrowed(&spec.name),
            namespace: spec.namespace.as_deref().map(Cow::from),
            cluster_id: spec.cluster_id.as_deref().map(Cow::from),
            labels: Cow::Borrowed(&spec.labels),
            region: spec.region.as_deref().map(Cow::from),
            probe_region: spec.probe_region.as_deref().map(Cow::from),
            health_status: row.resource.status().as_str().into(),
            reason: state.health.reason(),
            metrics: MetricsView::of(&state.metrics),
            last_updated: state.last_updated,
            health_since: state.health_since,
            sequence: state.sequence,
            incarnation: identity.incarnation.to_string(),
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
            description: spec.description.as_deref().map(Cow::from),
            depends_on: spec.depends_on.iter().map(|id| id.as_str().into()).collect(),
            problems: spec.concerns(kinds).iter().map(FieldView::from).collect(),
            suppressed_by: state.suppressed_by.as_ref().map(|(id, revision)| SuppressedBy {
                resource_id: id.as_str().into(),
                revision: *revision,
            }),
            pending: row.resource.pending().into_iter().map(PendingView::from).collect(),
            stale_since: row.stale_since,
            change: None,
        }
    }

    /// The same as the answer to a declaration.
    pub(crate) fn declared(self, outcome: DeclareOutcome) -> Self {
        Self { change: Some(name_of(Done::from(outcome))), ..self }
    }
}

fn thresholds(policy: &Policy) -> BTreeMap<Cow<'_, str>, ThresholdView> {
    policy
        .thresholds
        .iter()
        .map(|(metric, limits)| (metric.as_str().into(), limits.into()))
        .collect()
}
