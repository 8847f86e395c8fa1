//! The messages between an agent and a node.
//!
//! While the agent is connected, the leader of a resource's shard requests each check, so that slots, health and paging
//! work as for any other check. If a request is overdue, the agent runs the check itself and keeps the result for the
//! backlog.
//!
//! Invariant: messages are JSON, and unknown fields are ignored. A new field needs a default; a new message needs a flag
//! in [`Hello`]; anything else needs a new [`VERSION`]. The types of `model` that reject unknown fields are converted for
//! the rules version of the other side.

use std::{sync::Arc, time::Duration};

use endpoint::scrape::{AgentJob, AgentScrape, Page, PageRequest};
use kit::{
    ProbeResult,
    action::{ActionError, Call, Step, StepOutput},
    findings::Assessment,
    source::{Feed, ResourceLookup},
};
use model::{
    Millis, Resource, ResourceId, ResourceSpec, WallTime, agent::LateResult, details::Details,
    diagnosis::Diagnosis, spec::Origin,
};
use serde::{Deserialize, Serialize};

/// The version of the protocol.
pub const VERSION: u32 = 1;
/// First rules version whose agents can decode [`Request::RunExtra`].
pub const EXTRA_CHECK_RULES: u32 = 9;
/// The path of the WebSocket in the API.
pub const PATH: &str = "/api/v1/agents/connect";
/// Maximum size of a message after decompression, in bytes.
pub const MAX_MESSAGE_BYTES: usize = 8 << 20;
/// Maximum number of resources of a source on an agent.
pub const MAX_SOURCE_RESOURCES: usize = 10_000;
/// A node sends [`Request::Ping`] if it has sent no request for this long.
pub const KEEPALIVE: Duration = Duration::from_secs(15);
/// Either side closes a connection on which nothing has arrived for this long.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(35);

/// A message from an agent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum FromAgent {
    /// The first message.
    Hello(Hello),
    /// The response to the request with this number.
    Response(u64, Response),
    /// Records to store. The node acknowledges the number once they are durable. Storing them again changes nothing.
    Upload {
        /// The number to acknowledge.
        number: u64,
        /// False for current samples, true for the backlog. One upload of each sort may be in flight.
        is_backlog: bool,
        /// The records, oldest first.
        records: Vec<Record>,
    },
}

/// A message from a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum FromNode {
    /// Accepts a [`Hello`].
    Welcome {
        /// The node's clock. The agent dates all records by it, so that its own clock does not matter.
        now: WallTime,
        /// The API addresses of the cluster's nodes, for failover.
        servers: Vec<String>,
        /// The cluster's rules version, for [`Response::for_rules`]. It is 0 from version 0.4.0.
        #[serde(default)]
        rules: u32,
    },
    /// Rejects a [`Hello`] or ends the connection.
    Rejected {
        /// The reason, for users.
        reason: String,
        /// True if a retry cannot succeed until a person acts.
        is_permanent: bool,
    },
    /// All checks and sources of the agent. Sent after `Welcome` and after each change.
    Assign(Vec<Assignment>),
    /// All scrape targets of an agent that [`Hello::can_scrape`]. Sent like `Assign`.
    AssignScrapes(Vec<AgentJob>),
    /// A request and its number.
    Request(u64, Request),
    /// The upload with this number is stored.
    Ack(u64),
}

/// An agent's introduction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// Its [`VERSION`].
    pub protocol: u32,
    /// The version of its binary.
    pub version: String,
    /// Its name.
    pub name: String,
    /// Its credential. The agent generates it before it enrols, so that enrolment can be retried.
    pub secret: Secret,
    /// The secret of an enrolment token, until the first `Welcome`.
    pub token: Option<Secret>,
    /// A random number per process. Two live connections with different numbers come from a cloned machine.
    pub instance: u64,
    /// False in version 0.3.0, which cannot decode the messages about scrapes.
    #[serde(default)]
    pub can_scrape: bool,
    /// False in version 0.3.0, which cannot decode [`Request::Assessments`].
    #[serde(default)]
    pub can_assess: bool,
    /// The latest rules version that it knows, for [`Resource::for_rules`]. It is 0 in version 0.4.0.
    #[serde(default)]
    pub rules: u32,
}

/// A random text that is never logged.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret(pub String);

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// A check or source that an agent runs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Assignment {
    /// The resource.
    pub spec: ResourceSpec,
    /// The origin of its declaration.
    pub origin: Origin,
    /// The stored diagnosis, for an agent that has none, as after a pause of the check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnosis: Option<Arc<Diagnosis>>,
}

/// A request to an agent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Request {
    /// Returns [`Response::Status`].
    Ping,
    /// Runs an assigned check within a time limit, and returns [`Response::Result`].
    Run(ResourceId, Millis),
    /// Like `Run`, but with a new probe, outside the check's schedule, and never for the backlog. It is sent only if
    /// [`Hello::rules`] is at least [`EXTRA_CHECK_RULES`].
    RunExtra(ResourceId, Millis),
    /// Returns [`Response::Details`].
    Details(ResourceId),
    /// Returns [`Response::Changes`] as soon as there are any, or when the wait ends.
    Watch {
        /// An assigned source.
        source: ResourceId,
        /// The cursor of the previous response. If it is absent or unknown, all resources are returned.
        after: Option<u64>,
        /// The longest wait.
        wait: Millis,
    },
    /// Passes stored resources to a source that has just responded to `Watch`, and returns [`Response::Done`]. It is
    /// sent only for kinds that need it, so an agent that cannot decode it never receives it.
    Inherit(ResourceId, Vec<Arc<Resource>>),
    /// Returns [`Response::Action`]. It is never sent twice. The agent rejects it after the given time, by which the
    /// node has stopped waiting.
    Action(Box<ActionRequest>, WallTime),
    /// Fetches a page once, with the keys of [`AgentJob::http`], and returns [`Response::Page`].
    Scrape(serde_json::Value, PageRequest),
    /// Returns [`Response::Assessments`].
    Assessments {
        /// The setting `findings.enabled`, which is false at the start of a connection.
        is_enabled: bool,
    },
}

/// One step of an action that the agent's own file declares.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ActionRequest {
    /// The name of the entry in `actions:`.
    pub name: String,
    /// The run and its target.
    pub call: Call,
    /// The step.
    pub step: Step,
    /// The time limit of the step.
    pub timeout: Millis,
}

/// An agent's response.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Response {
    /// The agent's own state.
    Status(Status),
    /// The result of a check.
    Result(ProbeResult),
    /// The details of a check's last run.
    Details(Option<Arc<Details>>),
    /// The changes of a source.
    Changes(Changes),
    /// The result of an action's step.
    Action(Result<StepOutput, ActionError>),
    /// A page of metrics.
    Page(Page),
    /// The security assessments since the last request, each with its check.
    Assessments(Vec<(ResourceId, Assessment)>),
    /// The request has no result.
    Done,
    /// The request failed, for this reason.
    Error(String),
}

impl Response {
    /// Removes what a node that knows only this rules version could not read.
    #[must_use]
    pub fn for_rules(mut self, rules: u32) -> Self {
        match &mut self {
            Self::Result(
                ProbeResult::Concluded { outcome, metrics }
                | ProbeResult::Diagnosed { outcome, metrics, .. },
            ) => model::facts::for_rules(outcome, metrics, rules),
            Self::Changes(changes) => {
                for (_, lookup) in &mut changes.resources {
                    if let ResourceLookup::Present(found) = lookup {
                        found.sighting.for_rules(rules);
                    }
                }
            }
            _ => {}
        }
        self
    }
}

/// The state of an agent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// Its clock minus the cluster's, in milliseconds.
    pub clock_offset_ms: i64,
    /// The size of its backlog.
    pub spool_bytes: u64,
    /// The records that it has lost since it started, because the spool was full, damaged or not writable.
    pub dropped_records: u64,
    /// A current problem of the spool, for users.
    pub spool_error: Option<String>,
}

/// The resources of a source that have changed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Changes {
    /// The cursor for the next request.
    pub cursor: u64,
    /// True if this starts a list of all resources, so that any other is gone once it ends and every feed is synced.
    pub is_complete: bool,
    /// True if further resources did not fit, and follow after the cursor.
    #[serde(default)]
    pub has_more: bool,
    /// The resources and their states.
    pub resources: Vec<(ResourceId, ResourceLookup)>,
    /// The source's feeds.
    pub feeds: Vec<Feed>,
}

/// Something that an agent has measured. Its times are by the cluster's clock.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// A result that the cluster may not have.
    Result(LateResult),
    /// One scrape of an exporter.
    Scrape(AgentScrape),
    /// One report of a target's labelled series.
    Series {
        /// The labels that identify the target.
        target: Vec<(String, String)>,
        /// The time of the samples.
        at: WallTime,
        /// The report.
        report: SeriesReport,
    },
}

impl Record {
    /// Returns the time of the measurement.
    #[must_use]
    pub fn at(&self) -> WallTime {
        match self {
            Self::Result(LateResult { at, .. })
            | Self::Scrape(AgentScrape { at, .. })
            | Self::Series { at, .. } => *at,
        }
    }
}

/// A [`kit::series::Report`] in transit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SeriesReport {
    /// All samples with all their labels, in the Prometheus text format.
    Up(String),
    /// The target cannot be read.
    Down,
    /// The target no longer exists.
    Gone,
}
