//! The DNS check: queries a name server and validates the answer.
//!
//! Invariant: a server named in the check is the target, so its timeout is a failure. The system's name servers are not
//! the target, so their timeout is a miss (SEMANTICS 4). They are queried as by any other process on this host, with
//! the search list applied to short names.

mod answer;
mod compare;
mod declared;
pub(super) mod fuzzing;
#[cfg(test)]
mod tests;

use std::{net::SocketAddr, sync::Arc};

use client::{
    Budget, ProbeError,
    dial::{Endpoint, Host},
    dns::{Question, RETRANSMIT_INTERVAL, code_name, names},
    timings::{Timings, millis, put},
};
use futures_util::future::BoxFuture;
use hickory_proto::{
    op::{Message, ResponseCode},
    rr::{Name, RecordType},
};
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared, conclude};
use model::{Metrics, Outcome, spec::Origin};
use tokio::time::Instant;

use self::{answer::values, compare::Comparison};

pub use self::declared::DnsCheck;

/// The `dns` check kind.
pub const KIND: CheckKind = CheckKind::of::<Dns>();

const DNS_PORT: u16 = 53;

/// Builds DNS probes.
struct Dns(Arc<Shared>);

impl Prober for Dns {
    type Check = DnsCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    fn probe(
        &self,
        check: DnsCheck,
        check_context: CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        let keys = check.comparison.clone();
        let lookup = DnsProbe::new(Arc::clone(&self.0), check, check_context.origin)?;
        if !keys.is_set() {
            return Ok(Arc::new(lookup));
        }
        Ok(Arc::new(Comparison::new(lookup, &keys, &check_context.spec.id)?))
    }
}

/// The probe of one DNS check.
struct DnsProbe {
    shared: Arc<Shared>,
    origin: Origin,
    name: Name,
    display_name: String,
    kind: RecordType,
    server: Option<Endpoint>,
    expect: Vec<String>,
    uses_search_list: bool,
}

/// The result of looking up a name.
struct LookupResult {
    exists: bool,
    /// Values of the queried record type.
    values: Vec<String>,
}

impl DnsProbe {
    /// Builds the probe, or returns why the check is invalid.
    fn new(shared: Arc<Shared>, check: DnsCheck, check_context: Origin) -> Result<Self, String> {
        let kind: RecordType = check.record_type.parse().map_err(|error| format!("{error}"))?;
        let name = question_name(&check.name, kind)
            .ok_or_else(|| format!("{:?} is not a DNS name", check.name))?;
        let uses_search_list =
            check.server.is_none() && !check.comparison.is_set() && !name.is_fqdn();
        Ok(Self {
            shared,
            origin: check_context,
            name,
            display_name: check.name,
            kind,
            server: check.server.as_deref().map(parse_server),
            expect: check.expect,
            uses_search_list,
        })
    }

    async fn execute(&self, budget: Budget, metrics: &mut Metrics) -> Result<Outcome, ProbeError> {
        let result = match &self.server {
            Some(server) => {
                let name = self.fqdn();
                self.lookup_result(
                    &self.query_server(server, (&name, self.kind), budget).await?,
                    &name,
                )
            }
            None => self.query_system_resolver(budget).await?,
        };
        put(metrics, "duration_ms", millis(budget.elapsed()));
        put(metrics, "answers", f64::from(u32::try_from(result.values.len()).unwrap_or(u32::MAX)));
        self.evaluate(&result)
    }

    fn fqdn(&self) -> Name {
        let mut name = self.name.clone();
        name.set_fqdn(true);
        name
    }

    fn lookup_result(&self, answer: &Message, name: &Name) -> LookupResult {
        let exists = answer.metadata.response_code != ResponseCode::NXDomain;
        LookupResult { exists, values: values(answer, name, self.kind) }
    }

    /// Queries the server named in the check.
    async fn query_server(
        &self,
        server: &Endpoint,
        (name, kind): (&Name, RecordType),
        budget: Budget,
    ) -> Result<Message, ProbeError> {
        let mut unused = Timings::default();
        let dialer = self.shared.client.dialer(self.origin);
        let mut found = dialer.peers(server, budget, &mut unused).await?;
        let question = Question::new(name, kind)?;
        let mut error = None;
        while let Some(peer) = found.next().await {
            match question
                .send(peer, RETRANSMIT_INTERVAL, budget.share(found.remaining() + 1))
                .await
            {
                Ok(answer) => return self.check_response_code(peer, answer),
                Err(later) => error = Some(ProbeError::last_of(error, later)),
            }
        }
        Err(found.exhausted(error))
    }

    /// Resolves the name as the system does: hosts file first, then the system's name servers.
    async fn query_system_resolver(&self, budget: Budget) -> Result<LookupResult, ProbeError> {
        let resolver = &self.shared.client.resolver;
        if let Some(found) = resolver.lookup_local(&self.name, self.kind)? {
            return Ok(LookupResult {
                exists: true,
                values: found.iter().map(ToString::to_string).collect(),
            });
        }
        let mut result = LookupResult { exists: false, values: Vec::new() };
        let mut error = None;
        for name in resolver.search_candidates(&self.name) {
            match resolver.query(&name, self.kind, budget).await {
                Ok(response) => {
                    let response = self.lookup_result(&response.message, &name);
                    if !response.values.is_empty() {
                        return Ok(response);
                    }
                    result.exists |= response.exists;
                }
                Err(later) => error = Some(later),
            }
        }
        error.map_or(Ok(result), Err)
    }

    /// Accepts NOERROR and NXDOMAIN responses; any other response code is a failure.
    fn check_response_code(
        &self,
        server: SocketAddr,
        answer: Message,
    ) -> Result<Message, ProbeError> {
        match answer.metadata.response_code {
            ResponseCode::NoError | ResponseCode::NXDomain => Ok(answer),
            code => {
                let code = code_name(code);
                Err(ProbeError::failed(format!(
                    "{server} returned {code} for {}",
                    self.display_name
                )))
            }
        }
    }

    fn evaluate(&self, result: &LookupResult) -> Result<Outcome, ProbeError> {
        let name = &self.display_name;
        if !result.exists {
            let hint = self.search_list_hint();
            return Err(ProbeError::no_address(format!("NXDOMAIN: {name} does not exist{hint}")));
        }
        let found = &result.values;
        if found.is_empty() {
            return Err(ProbeError::failed(format!("{name} has no {} record", self.kind)));
        }
        let missing = self.expect.iter().find(|value| {
            let value = answer::normalize(value, self.kind);
            !found.iter().any(|found| answer::is_match(found, &value, self.kind))
        });
        match missing {
            None => Ok(Outcome::passed()),
            Some(value) => Err(ProbeError::failed(format!(
                "the answer for {name} does not contain {value:?}; got {}",
                found.join(", ")
            ))),
        }
    }

    /// Returns a note on the search list for an NXDOMAIN reason. Other processes on this host may still resolve the
    /// name through the search list, but a check that must detect a deleted name must not match a different one.
    fn search_list_hint(&self) -> &'static str {
        let resolver = &self.shared.client.resolver;
        if !self.uses_search_list || !resolver.has_search_list() {
            return "";
        }
        match resolver.search_candidates(&self.name).len() {
            1 => "; the search list applies only to names with fewer dots",
            _ => "; the search list was also tried",
        }
    }
}

impl Probe for DnsProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let budget = Budget::until(deadline);
            let mut metrics = Metrics::default();
            let result = self.execute(budget, &mut metrics).await;
            if !metrics.extra.contains_key("duration_ms") {
                put(&mut metrics, "duration_ms", millis(budget.elapsed()));
            }
            conclude(result, metrics)
        })
    }
}

/// Parses `address`, `address:port`, or a name with an optional port.
fn parse_server(text: &str) -> Endpoint {
    let whole = Host::parse(text);
    let has_port = matches!(whole, Host::Name(_));
    let with_port = has_port.then(|| Endpoint::parse(text)).flatten();
    with_port.unwrap_or(Endpoint { host: whole, port: DNS_PORT })
}

/// Returns the name to query. For PTR queries, an IP address maps to its name in the reverse zone.
fn question_name(text: &str, kind: RecordType) -> Option<Name> {
    match text.parse::<std::net::IpAddr>() {
        Ok(address) if kind == RecordType::PTR => Some(Name::from(address)),
        _ => names::parse(text),
    }
}
