//! Failover between the system's name servers (resolv.conf(5)).
//!
//! Invariant: a negative answer from a later server is trusted only if all earlier servers returned an error or were
//! unresponsive for the full `timeout`. The later server may not know their names, and one slow response does not make
//! a server unresponsive.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures_util::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use hickory_proto::{
    op::{Message, ResponseCode},
    rr::{Name, RecordType},
};
use model::Miss;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::{
    config::Settings,
    question::{Question, RETRANSMIT_INTERVAL},
    records::has_any,
};
use crate::{address::Address, budget::Budget, error::ProbeError};

const PORT: u16 = 53;

/// The name servers, in configured order.
pub(super) struct Servers {
    list: Vec<Arc<Server>>,
    settings: Settings,
    next_first: AtomicUsize,
}

struct Server {
    address: Address,
    port: u16,
    /// True if the server has not responded for the full `timeout`.
    unresponsive: AtomicBool,
    probing: AtomicBool,
}

/// A conclusive response: the name exists or it does not.
pub struct DnsResponse {
    /// The response.
    pub message: Message,
    /// True if it came from a fallback server; the primary may return something else.
    pub(super) from_fallback: bool,
}

impl Servers {
    pub(super) fn new(settings: Settings) -> Self {
        let servers: Vec<(Address, u16)> =
            settings.servers.iter().map(|address| (address.clone(), PORT)).collect();
        Self::at(servers, settings)
    }

    pub(super) fn at(servers: Vec<(Address, u16)>, settings: Settings) -> Self {
        let server = |(address, port)| {
            let (unresponsive, probing) = (AtomicBool::new(false), AtomicBool::new(false));
            Arc::new(Server { address, port, unresponsive, probing })
        };
        let list = servers.into_iter().map(server).collect();
        Self { list, settings, next_first: AtomicUsize::new(0) }
    }

    /// Queries the servers in turn until one gives a conclusive response.
    pub(super) async fn query(
        &self,
        name: &Name,
        kind: RecordType,
        budget: Budget,
    ) -> Result<DnsResponse, ProbeError> {
        self.send(self.question(name, kind)?, kind, budget).await
    }

    /// Like [`Self::send`], for a query that the caller has encoded.
    pub(super) async fn send(
        &self,
        question: Question,
        kind: RecordType,
        budget: Budget,
    ) -> Result<DnsResponse, ProbeError> {
        let question = Arc::new(question);
        let order = self.order(&question);
        let count = u32::try_from(order.len()).unwrap_or(1);
        let budget = budget.at_most(self.settings.timeout * self.settings.attempts * count.max(1));
        // Leave an equal share of the time for the last server and for the check itself.
        let per_server = self.settings.timeout.min(budget.remaining() / (count + 1));
        let mut race = Race::new(kind);
        for (index, server) in order.iter().enumerate() {
            let is_last = index + 1 == order.len();
            let wait = if is_last { budget.remaining() } else { per_server };
            let until = (!is_last).then(|| Instant::now() + wait);
            let repeat = RETRANSMIT_INTERVAL.min(wait / self.settings.attempts);
            let (requested, same) = (Arc::clone(server), Arc::clone(&question));
            race.begin(index, async move { requested.query(&same, repeat, budget).await });
            if let Some((answered_by, message)) = race.run(until).await {
                let first = self.settings.rotate || Arc::ptr_eq(&order[answered_by], &self.list[0]);
                return Ok(DnsResponse { message, from_fallback: !first });
            }
            if race.pending.contains(&index) {
                server.probe_in_background(&question, self.settings.timeout);
            }
        }
        Err(race.error())
    }

    fn question(&self, name: &Name, kind: RecordType) -> Result<Question, ProbeError> {
        let question = Question::new(name, kind)?;
        let question = if self.settings.edns { question.extended()? } else { question };
        Ok(if self.settings.tcp_only { question.over_tcp_only() } else { question })
    }

    /// Returns the responsive servers, or all if there is none. Unresponsive servers are queried in the background to
    /// detect their recovery.
    fn order(&self, question: &Arc<Question>) -> Vec<Arc<Server>> {
        let mut order = self.list.clone();
        if self.settings.rotate && !order.is_empty() {
            let turn = self.next_first.fetch_add(1, Ordering::Relaxed) % order.len();
            order.rotate_left(turn);
        }
        let (silent, live): (Vec<_>, Vec<_>) =
            order.iter().cloned().partition(|server| server.unresponsive.load(Ordering::Relaxed));
        if live.is_empty() {
            return order;
        }
        for server in silent {
            server.probe_in_background(question, self.settings.timeout);
        }
        live
    }
}

impl Server {
    async fn send(
        &self,
        question: &Question,
        repeat: Duration,
        budget: Budget,
    ) -> Result<Message, ProbeError> {
        let answer = question.send(self.address.socket_addr(self.port)?, repeat, budget).await?;
        self.unresponsive.store(false, Ordering::Relaxed);
        Ok(answer)
    }

    async fn query(&self, question: &Question, repeat: Duration, budget: Budget) -> QueryResult {
        match self.send(question, repeat, budget).await {
            Err(error) => QueryResult::NoResponse(error),
            Ok(message) => match inconclusive_reason(&message) {
                Some(reason) => {
                    QueryResult::Inconclusive(format!("the name server {} {reason}", self.address))
                }
                None => QueryResult::Conclusive(message),
            },
        }
    }

    /// Determines in the background, without the checks' shorter deadlines, whether the server is unresponsive. Only
    /// one such query runs at a time.
    fn probe_in_background(self: &Arc<Self>, question: &Arc<Question>, longest: Duration) {
        if self.probing.swap(true, Ordering::Relaxed) {
            return;
        }
        let (server, question) = (Arc::clone(self), Arc::clone(question));
        tokio::spawn(async move {
            let until = Instant::now() + longest;
            while server.send(&question, RETRANSMIT_INTERVAL, Budget::until(until)).await.is_err() {
                if Instant::now() + RETRANSMIT_INTERVAL >= until {
                    server.unresponsive.store(true, Ordering::Relaxed);
                    break;
                }
                // A closed port fails immediately, so wait before retrying.
                sleep_until(Instant::now() + RETRANSMIT_INTERVAL).await;
            }
            server.probing.store(false, Ordering::Relaxed);
        });
    }
}

/// The result of querying one server.
enum QueryResult {
    /// The response is conclusive.
    Conclusive(Message),
    /// The server returned an error or a referral.
    Inconclusive(String),
    NoResponse(ProbeError),
}

/// The queries in flight, each identified by its server's index in the order.
struct Race {
    kind: RecordType,
    in_flight: FuturesUnordered<BoxFuture<'static, (usize, QueryResult)>>,
    pending: BTreeSet<usize>,
    /// The best conclusive response so far.
    best: Option<(usize, Message)>,
    error: Option<ProbeError>,
}

impl Race {
    fn new(kind: RecordType) -> Self {
        let in_flight = FuturesUnordered::new();
        Self { kind, in_flight, pending: BTreeSet::new(), best: None, error: None }
    }

    fn begin(&mut self, index: usize, query: impl Future<Output = QueryResult> + Send + 'static) {
        self.pending.insert(index);
        self.in_flight.push(Box::pin(async move { (index, query.await) }));
    }

    /// Waits for an acceptable response until it is time to query the next server, which is immediately if a server
    /// fails. Without a next server, waits for all queries, each of which has its own timeout.
    async fn run(&mut self, until: Option<Instant>) -> Option<(usize, Message)> {
        loop {
            let next = self.in_flight.next();
            let (index, result) = match until {
                Some(until) => timeout_at(until, next).await.ok()??,
                None => next.await?,
            };
            let helps = self.record(index, result);
            if let Some(answer) = self.settled() {
                return Some(answer);
            }
            if !helps && until.is_some() {
                return None;
            }
        }
    }

    /// Records a result. Returns true if it is conclusive.
    fn record(&mut self, index: usize, result: QueryResult) -> bool {
        let message = match result {
            QueryResult::Conclusive(message) => message,
            QueryResult::Inconclusive(reason) => {
                self.pending.remove(&index);
                self.error = Some(ProbeError::failed(reason));
                return false;
            }
            QueryResult::NoResponse(error) => {
                self.error = Some(error);
                return false;
            }
        };
        self.pending.remove(&index);
        let is_better = |(best, known): &(usize, Message)| {
            !has_any(known, self.kind) && (index < *best || has_any(&message, self.kind))
        };
        if self.best.as_ref().is_none_or(is_better) {
            self.best = Some((index, message));
        }
        true
    }

    fn settled(&mut self) -> Option<(usize, Message)> {
        let (index, message) = self.best.as_ref()?;
        let counts = has_any(message, self.kind) || self.pending.range(..index).next().is_none();
        if counts { self.best.take() } else { None }
    }

    /// Returns the error when no server gave an acceptable response. It is a miss, since these are the system's own
    /// servers.
    fn error(self) -> ProbeError {
        if self.best.is_some() {
            let detail = "a name server is not responding, and the fallback server, which may have fewer zones, does not \
                 know the name";
            return ProbeError::missed(Miss::Resolver, detail);
        }
        match self.error {
            Some(ProbeError::Failed { reason, .. }) => ProbeError::missed(Miss::Resolver, reason),
            Some(missed) => missed,
            None => ProbeError::missed(Miss::Resolver, "this system has no name servers"),
        }
    }
}

/// Returns the reason if a response is inconclusive.
fn inconclusive_reason(answer: &Message) -> Option<String> {
    let metadata = &answer.metadata;
    let is_referral = || {
        let points_on = answer.authorities.iter().any(|r| r.record_type() == RecordType::NS);
        answer.answers.is_empty()
            && !metadata.authoritative
            && !metadata.recursion_available
            && points_on
    };
    match metadata.response_code {
        ResponseCode::NXDomain => None,
        ResponseCode::NoError if is_referral() => Some("does not offer recursion".to_owned()),
        ResponseCode::NoError => None,
        code => Some(format!("returned {}", code_name(code))),
    }
}

/// Returns the name of a response code, as in RFC 1035 and `dig`.
pub fn code_name(code: ResponseCode) -> String {
    match code {
        ResponseCode::FormErr => "FORMERR".to_owned(),
        ResponseCode::ServFail => "SERVFAIL".to_owned(),
        ResponseCode::NotImp => "NOTIMP".to_owned(),
        ResponseCode::Refused => "REFUSED".to_owned(),
        other => format!("code {}", u16::from(other)),
    }
}
