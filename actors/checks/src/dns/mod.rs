//! The DNS check: queries a name server and validates the answer.
//!
//! Invariant: a server named in the check is the target, so its timeout is a failure. The system's name servers are not
//! the target, so their timeout is a miss (SEMANTICS 4). They are queried as by any other process on this host, with
//! the search list applied to short names.

mod answer;
mod declared;
pub(super) mod fuzzing;
#[cfg(test)]
mod tests;

use std::{net::SocketAddr, sync::Arc};

use client::{
    Budget, ProbeError,
    dial::{Endpoint, Host},
    dns::{Question, REPEAT, code_name, names},
    timings::{Timings, millis, put},
};
use futures_util::future::BoxFuture;
use hickory_proto::{
    op::{Message, ResponseCode},
    rr::{Name, RecordType},
};
use kit::{CheckKind, Declared, Finding, Probe, Prober, Shared, conclude};
use model::{Metrics, Outcome, spec::Origin};
use tokio::time::Instant;

use self::answer::values;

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

    fn probe(&self, check: DnsCheck, declared: Declared<'_>) -> Result<Arc<dyn Probe>, String> {
        Ok(Arc::new(DnsProbe::new(Arc::clone(&self.0), check, declared.origin)?))
    }
}

/// The probe of one DNS check.
struct DnsProbe {
    shared: Arc<Shared>,
    declared: Origin,
    name: Name,
    shown: String,
    kind: RecordType,
    server: Option<Endpoint>,
    expect: Vec<String>,
}

/// The result of looking up a name.
struct Known {
    exists: bool,
    /// Values of the queried record type.
    values: Vec<String>,
}

impl DnsProbe {
    /// Builds the probe, or returns why the check is invalid.
    fn new(shared: Arc<Shared>, check: DnsCheck, declared: Origin) -> Result<Self, String> {
        let kind: RecordType = check.record_type.parse().map_err(|error| format!("{error}"))?;
        let name = question_name(&check.name, kind)
            .ok_or_else(|| format!("{:?} is not a DNS name", check.name))?;
        Ok(Self {
            shared,
            declared,
            name,
            shown: check.name,
            kind,
            server: check.server.as_deref().map(server),
            expect: check.expect,
        })
    }

    async fn examine(&self, budget: Budget, metrics: &mut Metrics) -> Result<Outcome, ProbeError> {
        let known = match &self.server {
            Some(server) => self.ask_given(server, budget).await?,
            None => self.ask_system(budget).await?,
        };
        put(metrics, "duration_ms", millis(budget.used()));
        put(metrics, "answers", f64::from(u32::try_from(known.values.len()).unwrap_or(u32::MAX)));
        self.judge(&known)
    }

    fn absolute(&self) -> Name {
        let mut name = self.name.clone();
        name.set_fqdn(true);
        name
    }

    fn known(&self, answer: &Message, name: &Name) -> Known {
        let exists = answer.metadata.response_code != ResponseCode::NXDomain;
        Known { exists, values: values(answer, name, self.kind) }
    }

    /// Queries the server named in the check.
    async fn ask_given(&self, server: &Endpoint, budget: Budget) -> Result<Known, ProbeError> {
        let mut unused = Timings::default();
        let dialer = self.shared.client.dialer(self.declared);
        let mut found = dialer.peers(server, budget, &mut unused).await?;
        let name = self.absolute();
        let question = Question::new(&name, self.kind)?;
        let mut fault = None;
        while let Some(peer) = found.next().await {
            match question.ask(peer, REPEAT, budget.share(found.left() + 1)).await {
                Ok(answer) => {
                    return self.usable(peer, answer).map(|said| self.known(&said, &name));
                }
                Err(later) => fault = Some(ProbeError::last_of(fault, later)),
            }
        }
        Err(found.exhausted(fault))
    }

    /// Resolves the name as the system does: hosts file first, then the system's name servers.
    async fn ask_system(&self, budget: Budget) -> Result<Known, ProbeError> {
        let resolver = &self.shared.client.resolver;
        if let Some(found) = resolver.without_servers(&self.name, self.kind)? {
            return Ok(Known {
                exists: true,
                values: found.iter().map(ToString::to_string).collect(),
            });
        }
        let mut known = Known { exists: false, values: Vec::new() };
        let mut fault = None;
        for name in resolver.written_out(&self.name) {
            match resolver.ask(&name, self.kind, budget).await {
                Ok(said) => {
                    let said = self.known(&said.message, &name);
                    if !said.values.is_empty() {
                        return Ok(said);
                    }
                    known.exists |= said.exists;
                }
                Err(later) => fault = Some(later),
            }
        }
        fault.map_or(Ok(known), Err)
    }

    /// Accepts NOERROR and NXDOMAIN responses; any other response code is a failure.
    fn usable(&self, server: SocketAddr, answer: Message) -> Result<Message, ProbeError> {
        match answer.metadata.response_code {
            ResponseCode::NoError | ResponseCode::NXDomain => Ok(answer),
            code => {
                let code = code_name(code);
                Err(ProbeError::failed(format!("{server} returned {code} for {}", self.shown)))
            }
        }
    }

    fn judge(&self, known: &Known) -> Result<Outcome, ProbeError> {
        let name = &self.shown;
        if !known.exists {
            let hint = self.hint();
            return Err(ProbeError::failed(format!("NXDOMAIN: {name} does not exist{hint}")));
        }
        let found = &known.values;
        if found.is_empty() {
            return Err(ProbeError::failed(format!("{name} has no {} record", self.kind)));
        }
        let missing = self.expect.iter().find(|value| {
            let value = answer::normal(value, self.kind);
            !found.iter().any(|found| answer::normal(found, self.kind) == value)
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
    fn hint(&self) -> &'static str {
        let resolver = &self.shared.client.resolver;
        let is_looked_up_as_it_is = self.server.is_none() && !self.name.is_fqdn();
        if !is_looked_up_as_it_is || !resolver.has_search_list() {
            return "";
        }
        match resolver.written_out(&self.name).len() {
            1 => "; the search list applies only to names with fewer dots",
            _ => "; the search list was also tried",
        }
    }
}

impl Probe for DnsProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, Finding> {
        Box::pin(async move {
            let budget = Budget::until(deadline);
            let mut metrics = Metrics::default();
            let result = self.examine(budget, &mut metrics).await;
            if !metrics.extra.contains_key("duration_ms") {
                put(&mut metrics, "duration_ms", millis(budget.used()));
            }
            conclude(result, metrics)
        })
    }
}

/// Parses `address`, `address:port`, or a name with an optional port.
fn server(text: &str) -> Endpoint {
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
