//! Every call to a cloud: limited, repeated and counted.
//!
//! Invariant: no call holds anything while it waits for its answer, so a region that hangs delays no other.

mod limiter;

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use self::limiter::Limiter;
use crate::{Cause, Trouble, kept};

const ATTEMPTS: u32 = 3;
const FIRST_PAUSE: Duration = Duration::from_millis(400);
/// An attempt that has taken so long is not repeated: the rest of its listing would come too late.
const SLOW: Duration = Duration::from_secs(5);
/// A call that is to wait longer fails, so that people are told why nothing comes.
const LONGEST_WAIT: Duration = Duration::from_secs(10);
/// The most items and pages of one list.
const MOST_ITEMS: usize = 100_000;
const MOST_PAGES: usize = 2_000;

/// An API with a limit of its own.
#[derive(Debug, Clone, Copy)]
pub struct Service {
    /// Its name, for people.
    pub name: &'static str,
    /// How often it is called at most. Others use the same quota, so this is well below it.
    pub per_second: f64,
    /// Whether all accounts share the quota. Otherwise each has its own in each region.
    pub is_shared: bool,
}

/// What all calls of a source pass.
#[derive(Debug)]
pub(crate) struct Gate {
    all: Limiter,
    services: Mutex<HashMap<String, Arc<Limiter>>>,
    /// Whether no call is to cost money.
    pub(crate) is_rehearsal: AtomicBool,
    pub(crate) made: AtomicU64,
    pub(crate) throttled: AtomicU64,
    pub(crate) denied: AtomicU64,
    pub(crate) failed: AtomicU64,
}

/// Makes the calls of one account in one region.
#[derive(Debug, Clone)]
pub struct Caller {
    gate: Arc<Gate>,
    made: Arc<AtomicU64>,
    /// The account; empty while the accounts are looked for.
    pub account: String,
    /// The region.
    pub region: String,
}

impl Gate {
    pub(crate) fn new(per_second: f64) -> Arc<Self> {
        let [made, throttled, denied, failed] = Default::default();
        let (all, services) = (Limiter::new(per_second), Mutex::default());
        Arc::new(Self {
            all,
            services,
            is_rehearsal: false.into(),
            made,
            throttled,
            denied,
            failed,
        })
    }

    pub(crate) fn caller(self: &Arc<Self>, account: &str, region: &str) -> Caller {
        let (account, region) = (account.to_owned(), region.to_owned());
        Caller { gate: Arc::clone(self), made: Arc::default(), account, region }
    }

    fn count(&self, cause: Cause) {
        let counter = match cause {
            Cause::Throttled(_) => &self.throttled,
            Cause::Credentials | Cause::Denied => &self.denied,
            Cause::Passing | Cause::Refused => &self.failed,
        };
        counter.fetch_add(1, Relaxed);
    }
}

impl Caller {
    /// One for a region, whose calls are no part of this round: they are made seldom.
    #[must_use]
    pub fn within(&self, region: &str) -> Self {
        self.gate.caller(&self.account, region)
    }

    /// Whether calls that cost money are left out, and only quoted.
    #[must_use]
    pub fn is_rehearsal(&self) -> bool {
        self.gate.is_rehearsal.load(Relaxed)
    }

    /// Makes a call when it is its turn, and again if that may help.
    ///
    /// # Errors
    /// Why the last attempt has failed.
    pub async fn call<T, F>(&self, service: Service, attempt: impl Fn() -> F) -> Result<T, Trouble>
    where
        F: Future<Output = Result<T, Trouble>>,
    {
        let (limiter, mut number) = (self.limiter(service), 0);
        loop {
            limiter.turn().await;
            self.gate.all.turn().await;
            self.gate.made.fetch_add(1, Relaxed);
            let began = Instant::now();
            let trouble = match Box::pin(attempt()).await {
                Ok(answer) => {
                    limiter.passed();
                    self.made.fetch_add(1, Relaxed);
                    return Ok(answer);
                }
                Err(trouble) => trouble,
            };
            self.gate.count(trouble.cause);
            if let Cause::Throttled(pause) = trouble.cause {
                limiter.throttled(pause);
            }
            number += 1;
            if !may_help(trouble.cause, number) || began.elapsed() >= SLOW {
                return Err(trouble.at(service.name));
            }
            let pause = (FIRST_PAUSE * number).mul_f64(rand::random_range(0.5..1.5));
            // Any sooner, it might get the same credentials again.
            sleep(if trouble.cause == Cause::Credentials { kept::AT_LEAST } else { pause }).await;
        }
    }

    /// How many calls have been answered.
    pub(crate) fn made(&self) -> u64 {
        self.made.load(Relaxed)
    }

    fn limiter(&self, service: Service) -> Arc<Limiter> {
        let key = if service.is_shared {
            service.name.to_owned()
        } else {
            format!("{}/{}/{}", self.account, self.region, service.name)
        };
        let mut services = self.gate.services.lock();
        Arc::clone(
            services.entry(key).or_insert_with(|| Arc::new(Limiter::new(service.per_second))),
        )
    }
}

fn may_help(cause: Cause, attempts: u32) -> bool {
    match cause {
        Cause::Throttled(pause) => {
            attempts < ATTEMPTS && pause.is_none_or(|pause| pause <= LONGEST_WAIT)
        }
        Cause::Passing => attempts < ATTEMPTS,
        Cause::Credentials => attempts < 2,
        Cause::Denied | Cause::Refused => false,
    }
}

/// Follows the pages of a list. Only a page without a token is the last: a short or empty one is not.
#[derive(Debug, Default)]
pub struct Pages {
    token: Option<String>,
    read: usize,
}

impl Pages {
    /// What asks for the next page.
    #[must_use]
    pub fn token(&self) -> Option<String> {
        self.token.clone()
    }

    /// Takes in the token of a page and how many items there are by now, and says whether another page follows.
    ///
    /// # Errors
    /// The pages never end, or have too many items.
    pub fn go_on(&mut self, token: Option<&str>, items: usize) -> Result<bool, Trouble> {
        if items > MOST_ITEMS {
            return Err(Trouble::new(
                Cause::Refused,
                format!("a list has more than {MOST_ITEMS} items"),
            ));
        }
        let token = token.filter(|token| !token.is_empty());
        self.read += 1;
        if token.is_some() && (token == self.token.as_deref() || self.read >= MOST_PAGES) {
            return Err(Trouble::garbled("its pages never end"));
        }
        self.token = token.map(str::to_owned);
        Ok(token.is_some())
    }
}
