//! The faults of a resource, and the request to dismiss one.

use async_graphql::SimpleObject;
use model::fault::{EndedFault, Ending, OpenFault, ReasonCode};
use serde::{Deserialize, Serialize};
use utoipa::{ToSchema, openapi::schema::Object};

use crate::schema::{extensible_enum, name_of};

/// One thing that is wrong with a resource. Its code and subject identify it.
#[derive(Debug, Serialize, Deserialize, ToSchema, SimpleObject)]
#[schema(as = Fault)]
#[graphql(name = "Fault")]
pub struct FaultView {
    /// The metric of a threshold, the name of a rule, or `check`.
    pub code: String,
    /// The affected part, such as a mount; null if it is the resource itself.
    #[schema(required)]
    pub subject: Option<String>,
    /// `warning` or `critical`.
    #[schema(schema_with = severity_schema)]
    pub severity: String,
    /// Time at which it began to affect the health.
    #[schema(format = DateTime)]
    pub since: String,
    /// The last measured value; null if it has none.
    #[schema(required)]
    pub value: Option<f64>,
    /// The limit that the value violates; null if it has none.
    #[schema(required)]
    pub limit: Option<f64>,
    /// Description, for people.
    pub text: String,
    /// False while its subject cannot be measured. It can then be dismissed.
    pub measured: bool,
}

impl From<&OpenFault> for FaultView {
    fn from(fault: &OpenFault) -> Self {
        Self {
            code: fault.code.clone(),
            subject: fault.subject.clone(),
            severity: name_of(fault.severity),
            since: fault.since.to_string(),
            value: fault.value,
            limit: fault.limit,
            text: fault.text.clone(),
            measured: fault.is_measured,
        }
    }
}

/// A fault that has ended, in its last state.
#[derive(Debug, Serialize, Deserialize, ToSchema, SimpleObject)]
#[schema(as = EndedFault)]
#[graphql(name = "EndedFault")]
pub struct EndedFaultView {
    /// The metric of a threshold, the name of a rule, or `check`.
    pub code: String,
    /// The affected part, such as a mount; null if it is the resource itself.
    #[schema(required)]
    pub subject: Option<String>,
    /// `warning` or `critical`.
    #[schema(schema_with = severity_schema)]
    pub severity: String,
    /// Time at which it began to affect the health.
    #[schema(format = DateTime)]
    pub since: String,
    /// The last value while it was open; null if it had none.
    #[schema(required)]
    pub value: Option<f64>,
    /// The limit that the value violated; null if it had none.
    #[schema(required)]
    pub limit: Option<f64>,
    /// Description, for people.
    pub text: String,
    /// False if its subject could no longer be measured.
    pub measured: bool,
    /// `recovered`, `removed`, `moved`, `no_data` or `dismissed`. Only `recovered` is based on a measurement.
    #[schema(schema_with = ending_schema)]
    pub ending: String,
    /// Time at which it ended.
    #[schema(format = DateTime)]
    pub ended_at: String,
}

impl From<&EndedFault> for EndedFaultView {
    fn from(ended: &EndedFault) -> Self {
        let FaultView { code, subject, severity, since, value, limit, text, measured } =
            FaultView::from(&ended.fault);
        let ending = ended.how.as_str().to_owned();
        let ended_at = ended.at.to_string();
        Self { code, subject, severity, since, value, limit, text, measured, ending, ended_at }
    }
}

/// Request to dismiss a fault that is no longer measured.
#[derive(ToSchema)]
#[schema(examples(json!({"code": "disk_usage_percent", "subject": "/var"})))]
#[serde(deny_unknown_fields)]
pub struct FaultDismissal {
    /// The fault's code.
    #[schema(min_length = 1, max_length = 1000)]
    pub code: String,
    /// The fault's subject; absent or null if it has none.
    #[schema(min_length = 1, max_length = 1000)]
    pub subject: Option<String>,
}

pub(crate) fn reason_code_schema() -> Object {
    extensible_enum("Kind of reason", ReasonCode::ALL.into_iter().map(ReasonCode::as_str))
}

fn severity_schema() -> Object {
    extensible_enum("Severity", ["warning", "critical"].into_iter())
}

fn ending_schema() -> Object {
    extensible_enum("How the fault ended", Ending::ALL.into_iter().map(Ending::as_str))
}
