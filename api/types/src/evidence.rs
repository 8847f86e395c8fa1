//! `/api/v1/findings/report`: evidence for an audit.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::findings::{Finding, FindingException, State};

/// The evidence of a period.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct EvidenceReport {
    /// The period, the scope, the method and its limits.
    pub notes: Vec<String>,
    /// The evidence, grouped by the controls that it can support.
    pub topics: Vec<EvidenceTopic>,
    /// The current findings other than passes, except those that began after the period.
    pub findings: Vec<Finding>,
    /// The current exceptions, including expired ones.
    pub exceptions: Vec<FindingException>,
    /// The current users and tokens; only for admins.
    pub accounts: Vec<EvidenceRecord>,
    /// The verified part of each audit log; only for admins.
    pub audit_logs: Vec<EvidenceRecord>,
}

/// Evidence that supports the same controls.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct EvidenceTopic {
    /// Its subject.
    pub title: String,
    /// Control numbers, by framework.
    pub controls: BTreeMap<String, Vec<String>>,
    /// The results.
    pub evidence: Vec<Evidence>,
}

/// One result for the whole period.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Evidence {
    /// A rule of findings, or `uptime`, `backups`, `access` or `audit-chain`.
    pub id: String,
    /// The problem that it looks for.
    pub title: String,
    /// The worst state in the period.
    pub result: State,
    /// The days and figures behind the result.
    pub detail: String,
}

/// An account or an audit log.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct EvidenceRecord {
    /// Its name.
    pub name: String,
    /// Its description.
    pub detail: String,
}
