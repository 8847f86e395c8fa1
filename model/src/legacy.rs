//! The storage formats of version 0.1.0 for types that have since gained fields, and their conversions.
//!
//! Invariant: these types never change. Fields are identified only by their order.

pub(crate) mod checks;
mod maintenance;
mod observation;

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::{
    Health, HealthStatus, Incarnation, Labels, Metrics, Millis, Offset, Policy, ResourceId,
    ResourceSpec, ResourceType, Revision, Sequence, ShardId, ShardTime, Term, WallTime,
    event::{DecidedFrom, Event, EventKind},
    health::LegacyHealth,
    resource::ResourceState,
    schema_evolution::Legacy,
    slots::Ledger,
    spec::Flapping,
    threshold::Threshold,
};

/// The marker that precedes a block, where the legacy encoding has a variant index.
const MARK: u32 = 255;

#[derive(Deserialize)]
pub(crate) struct SpecRest {
    resource_type: ResourceType,
    name: String,
    namespace: Option<String>,
    cluster_id: Option<String>,
    labels: Labels,
    region: Option<String>,
    depends_on: Vec<ResourceId>,
    check: Check,
    interval: Millis,
    timeout: Millis,
    policy: LegacyPolicy,
}

#[derive(Deserialize)]
struct LegacyPolicy {
    failures: u32,
    successes: u32,
    stale_after: Millis,
    thresholds: BTreeMap<String, Threshold>,
    flapping: Option<Flapping>,
}

#[derive(Deserialize)]
enum Check {
    Host { node: Option<String> },
    Http(Box<Http>),
    Tcp { address: String, send: Option<String>, expect: Option<String> },
    Icmp { host: String, count: u16, max_loss_percent: f64 },
    Dns(Dns),
    Tls { address: String, server_name: Option<String>, min_days: u32, ca_file: Option<String> },
    Push { ttl: Millis },
}

#[derive(Deserialize)]
struct Http {
    url: String,
    method: String,
    headers: BTreeMap<String, String>,
    body: Option<String>,
    bearer_token: Option<checks::SecretRef>,
    status: Vec<checks::StatusRange>,
    body_contains: Option<String>,
    body_regex: Option<String>,
    json_path: Option<String>,
    equals: Option<String>,
    follow_redirects: u8,
    verify: bool,
    ca_file: Option<String>,
    min_days: Option<u32>,
}

#[derive(Deserialize)]
struct Dns {
    name: String,
    record_type: checks::RecordType,
    server: Option<String>,
    expect: Vec<String>,
}

impl Legacy for ResourceSpec {
    type First = String;
    type Rest = SpecRest;

    /// An id is never empty, so the empty string can be the marker.
    fn mark() -> String {
        String::new()
    }

    fn from_legacy(id: String, rest: SpecRest) -> Option<Self> {
        let LegacyPolicy { failures, successes, stale_after, thresholds, flapping } = rest.policy;
        Some(Self {
            id: ResourceId::new(&id).ok()?,
            resource_type: rest.resource_type,
            name: rest.name,
            namespace: rest.namespace,
            cluster_id: rest.cluster_id,
            labels: rest.labels,
            region: rest.region,
            depends_on: rest.depends_on,
            check: checks::StoredCheck::from(rest.check).into(),
            interval: rest.interval,
            timeout: rest.timeout,
            policy: Policy { failures, successes, stale_after, thresholds, flapping },
            description: None,
            probe_region: None,
            probe_agent: None,
            depends_on_any: Vec::new(),
            skips_confirmation: false,
            runtime: None,
            machine: None,
            identifiers: None,
            inherited: Labels::default(),
        })
    }
}

impl From<Check> for checks::StoredCheck {
    fn from(check: Check) -> Self {
        match check {
            Check::Host { node } => Self::Host(checks::HostCheck { node }),
            Check::Http(http) => Self::Http(Box::new((*http).into())),
            Check::Tcp { address, send, expect } => {
                Self::Tcp(checks::TcpCheck { address, send, expect })
            }
            Check::Icmp { host, count, max_loss_percent } => {
                // An explicit 0 cannot be distinguished from the old default of 0, so it stays in effect.
                let usual_loss = false;
                Self::Icmp(checks::IcmpCheck { host, count, max_loss_percent, usual_loss })
            }
            Check::Dns(Dns { name, record_type, server, expect }) => {
                Self::Dns(checks::DnsCheck { name, record_type, server, expect })
            }
            Check::Tls { address, server_name, min_days, ca_file } => {
                let (starttls, client_certificate) = (None, None);
                Self::Tls(checks::TlsCheck {
                    address,
                    server_name,
                    min_days,
                    ca_file,
                    starttls,
                    client_certificate,
                })
            }
            Check::Push { ttl } => Self::Push(checks::PushCheck { ttl }),
        }
    }
}

impl From<Http> for checks::HttpCheck {
    fn from(http: Http) -> Self {
        Self {
            url: http.url,
            method: http.method,
            headers: http.headers,
            body: http.body,
            bearer_token: http.bearer_token,
            status: http.status,
            body_contains: http.body_contains,
            body_regex: http.body_regex,
            json_path: http.json_path,
            equals: http.equals,
            follow_redirects: http.follow_redirects,
            verify: http.verify,
            ca_file: http.ca_file,
            min_days: http.min_days,
            server_name: None,
            basic_auth: None,
            proxy_url: None,
            proxy_auth: None,
            client_certificate: None,
            secret_headers: BTreeMap::new(),
        }
    }
}

impl Legacy for Health {
    type First = u32;
    type Rest = LegacyHealth;

    fn mark() -> u32 {
        MARK
    }

    fn from_legacy(beneath: u32, rest: LegacyHealth) -> Option<Self> {
        Some(rest.into_health(*HealthStatus::ALL.get(usize::try_from(beneath).ok()?)?))
    }
}

#[derive(Deserialize)]
pub(crate) struct StateRest {
    /// Without its first field.
    health: LegacyHealth,
    metrics: Metrics,
    last_updated: WallTime,
    heard: ShardTime,
    pushed_at: Option<WallTime>,
    health_since: WallTime,
    sequence: Sequence,
    changed: (Revision, u32),
    ledger: Ledger,
    suppressed_by: Option<(ResourceId, Revision)>,
}

impl Legacy for ResourceState {
    type First = u32;
    type Rest = StateRest;

    fn mark() -> u32 {
        MARK
    }

    fn from_legacy(beneath: u32, rest: StateRest) -> Option<Self> {
        Some(Self {
            health: Health::from_legacy(beneath, rest.health)?,
            metrics: rest.metrics,
            last_updated: rest.last_updated,
            heard: rest.heard,
            pushed_at: rest.pushed_at,
            health_since: rest.health_since,
            sequence: rest.sequence,
            changed: rest.changed,
            ledger: rest.ledger,
            suppressed_by: rest.suppressed_by,
            term: Term(0),
            missed: None,
            diagnosis: None,
            job: None,
            faults: None,
            restored_from: None,
            identifiers: None,
        })
    }
}

#[derive(Deserialize)]
pub(crate) struct EventRest {
    resource_id: ResourceId,
    resource_type: ResourceType,
    incarnation: Incarnation,
    sequence: Sequence,
    shard: ShardId,
    offset: Offset,
    term: Term,
    revision: Revision,
    time: WallTime,
    status: HealthStatus,
    previous: Option<HealthStatus>,
    reason: String,
    metrics: Metrics,
    suppressed_by: Option<(ResourceId, Revision)>,
    decided_from: Option<Box<DecidedFrom>>,
}

impl Legacy for Event {
    type First = u32;
    type Rest = EventRest;

    fn mark() -> u32 {
        MARK
    }

    fn from_legacy(kind: u32, rest: EventRest) -> Option<Self> {
        let kind = match kind {
            0 => EventKind::Declared,
            1 => EventKind::StatusUpdated,
            2 => EventKind::Removed,
            _ => return None,
        };
        Some(Self {
            kind,
            resource_id: rest.resource_id,
            resource_type: rest.resource_type,
            incarnation: rest.incarnation,
            sequence: rest.sequence,
            shard: rest.shard,
            offset: rest.offset,
            term: rest.term,
            revision: rest.revision,
            time: rest.time,
            status: rest.status,
            previous: rest.previous,
            reason: rest.reason,
            metrics: rest.metrics,
            suppressed_by: rest.suppressed_by,
            decided_from: rest.decided_from,
            action: None,
            change: None,
            faults: Vec::new(),
            ended_faults: Vec::new(),
            reason_code: None,
            lifecycle: crate::lifecycle::LifecycleOrigin::Derived,
            description: None,
        })
    }
}
