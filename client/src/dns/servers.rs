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
    question::{Question, REPEAT},
    records::has_any,
};
use crate::{address::Address, budget::Budget, error::ProbeError};

const PORT: u16 = 53;

/// The name servers, in configured order.
pub(super) struct Servers {
    list: Vec<Arc<Server>>,
    settings: Settings,
    turn: AtomicUsize,
}

struct Server {
    address: Address,
    port: u16,
    /// True if the server has not responded for the full `timeout`.
    silent: AtomicBool,
    watched: AtomicBool,
}

/// A conclusive response: the name exists or it does not.
pub struct Said {
    /// The response.
    pub message: Message,
    /// True if it came from a fallback server; the primary may return something else.
    pub(super) stands_in: bool,
}

impl Servers {
    pub(super) fn new(settings: Settings) -> Self {
        let servers: Vec<(Address, u16)> =
            settings.servers.iter().map(|address| (address.clone(), PORT)).collect();
        Self::at(servers, settings)
    }

    pub(super) fn at(servers: Vec<(Address, u16)>, settings: Settings) -> Self {
        let server = |(address, port)| {
            let (silent, watched) = (AtomicBool::new(false), AtomicBool::new(false));
            Arc::new(Server { address, port, silent, watched })
        };
        let list = servers.into_iter().map(server).collect();
        Self { list, settings, turn: AtomicUsize::new(0) }
    }

    /// Queries the servers in turn until one gives a conclusive response.
    pub(super) async fn ask(
        &self,
        name: &Name,
        kind: RecordType,
        budget: Budget,
    ) -> Result<Said, ProbeError> {
        self.send(self.question(name, kind)?, kind, budget).await
    }

    /// Like [`Self::ask`], for a query that the caller has encoded.
    pub(super) async fn send(
        &self,
        question: Question,
        kind: RecordType,
        budget: Budget,
    ) -> Result<Said, ProbeError> {
        let question = Arc::new(question);
        let order = self.order(&question);
        let count = u32::try_from(order.len()).unwrap_or(1);
        let budget = budget.at_most(self.settings.timeout * self.settings.attempts * count.max(1));
        // Leave an equal share of the time for the last server and for the check itself.
        let patience = self.settings.timeout.min(budget.left() / (count + 1));
        let mut race = Race::new(kind);
        for (place, server) in order.iter().enumerate() {
            let is_last = place + 1 == order.len();
            let wait = if is_last { budget.left() } else { patience };
            let until = (!is_last).then(|| Instant::now() + wait);
            let repeat = REPEAT.min(wait / self.settings.attempts);
            let (asked, same) = (Arc::clone(server), Arc::clone(&question));
            race.begin(place, async move { asked.hear(&same, repeat, budget).await });
            if let Some((answered_by, message)) = race.run(until).await {
                let first = self.settings.rotate || Arc::ptr_eq(&order[answered_by], &self.list[0]);
                return Ok(Said { message, stands_in: !first });
            }
            if race.unheard.contains(&place) {
                server.watch(&question, self.settings.timeout);
            }
        }
        Err(race.fault())
    }

    fn question(&self, name: &Name, kind: RecordType) -> Result<Question, ProbeError> {
        let question = Question::new(name, kind)?;
        let question = if self.settings.edns { question.extended()? } else { question };
        Ok(if self.settings.stream { question.by_stream_only() } else { question })
    }

    /// Returns the responsive servers, or all if there is none. Unresponsive servers are queried in the background to
    /// detect their recovery.
    fn order(&self, question: &Arc<Question>) -> Vec<Arc<Server>> {
        let mut order = self.list.clone();
        if self.settings.rotate && !order.is_empty() {
            let turn = self.turn.fetch_add(1, Ordering::Relaxed) % order.len();
            order.rotate_left(turn);
        }
        let (silent, live): (Vec<_>, Vec<_>) =
            order.iter().cloned().partition(|server| server.silent.load(Ordering::Relaxed));
        if live.is_empty() {
            return order;
        }
        for server in silent {
            server.watch(question, self.settings.timeout);
        }
        live
    }
}

impl Server {
    async fn ask(
        &self,
        question: &Question,
        repeat: Duration,
        budget: Budget,
    ) -> Result<Message, ProbeError> {
        let answer = question.ask(self.address.at(self.port)?, repeat, budget).await?;
        self.silent.store(false, Ordering::Relaxed);
        Ok(answer)
    }

    async fn hear(&self, question: &Question, repeat: Duration, budget: Budget) -> Heard {
        match self.ask(question, repeat, budget).await {
            Err(fault) => Heard::Nothing(fault),
            Ok(message) => match useless(&message) {
                Some(why) => Heard::Useless(format!("the name server {} {why}", self.address)),
                None => Heard::Useful(message),
            },
        }
    }

    /// Determines in the background, without the checks' shorter deadlines, whether the server is unresponsive. Only
    /// one such query runs at a time.
    fn watch(self: &Arc<Self>, question: &Arc<Question>, longest: Duration) {
        if self.watched.swap(true, Ordering::Relaxed) {
            return;
        }
        let (server, question) = (Arc::clone(self), Arc::clone(question));
        tokio::spawn(async move {
            let until = Instant::now() + longest;
            while server.ask(&question, REPEAT, Budget::until(until)).await.is_err() {
                if Instant::now() + REPEAT >= until {
                    server.silent.store(true, Ordering::Relaxed);
                    break;
                }
                // A closed port fails immediately, so wait before retrying.
                sleep_until(Instant::now() + REPEAT).await;
            }
            server.watched.store(false, Ordering::Relaxed);
        });
    }
}

/// The result of querying one server.
enum Heard {
    /// The response is conclusive.
    Useful(Message),
    /// The server returned an error or a referral.
    Useless(String),
    Nothing(ProbeError),
}

/// The queries in flight, each identified by its server's index in the order.
struct Race {
    kind: RecordType,
    asked: FuturesUnordered<BoxFuture<'static, (usize, Heard)>>,
    unheard: BTreeSet<usize>,
    /// The best conclusive response so far.
    best: Option<(usize, Message)>,
    fault: Option<ProbeError>,
}

impl Race {
    fn new(kind: RecordType) -> Self {
        let asked = FuturesUnordered::new();
        Self { kind, asked, unheard: BTreeSet::new(), best: None, fault: None }
    }

    fn begin(&mut self, place: usize, hearing: impl Future<Output = Heard> + Send + 'static) {
        self.unheard.insert(place);
        self.asked.push(Box::pin(async move { (place, hearing.await) }));
    }

    /// Waits for an acceptable response until it is time to query the next server, which is immediately if a server
    /// fails. Without a next server, waits for all queries, each of which has its own timeout.
    async fn run(&mut self, until: Option<Instant>) -> Option<(usize, Message)> {
        loop {
            let next = self.asked.next();
            let (place, heard) = match until {
                Some(until) => timeout_at(until, next).await.ok()??,
                None => next.await?,
            };
            let helps = self.take(place, heard);
            if let Some(answer) = self.settled() {
                return Some(answer);
            }
            if !helps && until.is_some() {
                return None;
            }
        }
    }

    /// Records a result. Returns true if it is conclusive.
    fn take(&mut self, place: usize, heard: Heard) -> bool {
        let message = match heard {
            Heard::Useful(message) => message,
            Heard::Useless(why) => {
                self.unheard.remove(&place);
                self.fault = Some(ProbeError::failed(why));
                return false;
            }
            Heard::Nothing(fault) => {
                self.fault = Some(fault);
                return false;
            }
        };
        self.unheard.remove(&place);
        let is_better = |(best, known): &(usize, Message)| {
            !has_any(known, self.kind) && (place < *best || has_any(&message, self.kind))
        };
        if self.best.as_ref().is_none_or(is_better) {
            self.best = Some((place, message));
        }
        true
    }

    fn settled(&mut self) -> Option<(usize, Message)> {
        let (place, message) = self.best.as_ref()?;
        let counts = has_any(message, self.kind) || self.unheard.range(..place).next().is_none();
        if counts { self.best.take() } else { None }
    }

    /// Returns the error when no server gave an acceptable response. It is a miss, since these are the system's own
    /// servers.
    fn fault(self) -> ProbeError {
        if self.best.is_some() {
            let detail =
                "a name server is not responding, and the fallback server, which may have fewer zones, does not \
                 know the name";
            return ProbeError::missed(Miss::Resolver, detail);
        }
        match self.fault {
            Some(ProbeError::Failed { reason, .. }) => ProbeError::missed(Miss::Resolver, reason),
            Some(missed) => missed,
            None => ProbeError::missed(Miss::Resolver, "this system has no name servers"),
        }
    }
}

/// Returns the reason if a response is inconclusive.
fn useless(answer: &Message) -> Option<String> {
    let said = &answer.metadata;
    let is_referral = || {
        let points_on = answer.authorities.iter().any(|r| r.record_type() == RecordType::NS);
        answer.answers.is_empty() && !said.authoritative && !said.recursion_available && points_on
    };
    match said.response_code {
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
