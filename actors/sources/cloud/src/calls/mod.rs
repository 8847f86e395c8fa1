//! Rate limiting, retries and counters for all cloud API calls.
//!
//! Invariant: a call holds no lock or permit while it waits for its response, so a hanging region delays no other.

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
/// An attempt that took this long is not retried: the rest of its listing would be too late.
const SLOW: Duration = Duration::from_secs(5);
/// A call fails instead of waiting longer than this, so that users see why there is no data.
const LONGEST_WAIT: Duration = Duration::from_secs(10);
/// Maximum number of items and pages in one paginated list.
const MOST_ITEMS: usize = 100_000;
const MOST_PAGES: usize = 2_000;

/// A cloud API with its own rate limit.
#[derive(Debug, Clone, Copy)]
pub struct Service {
    /// Name used in messages.
    pub name: &'static str,
    /// Maximum calls per second. Well below the provider's quota, which other clients share.
    pub per_second: f64,
    /// True if all accounts share the quota; otherwise it applies per account and region.
    pub is_shared: bool,
}

/// Rate limiters and counters shared by all calls of a source.
#[derive(Debug)]
pub(crate) struct Gate {
    all: Limiter,
    services: Mutex<HashMap<String, Arc<Limiter>>>,
    /// True in a dry run, which makes no billable calls.
    pub(crate) is_rehearsal: AtomicBool,
    pub(crate) made: AtomicU64,
    pub(crate) throttled: AtomicU64,
    pub(crate) denied: AtomicU64,
    pub(crate) failed: AtomicU64,
}

/// Makes API calls for one account and region.
#[derive(Debug, Clone)]
pub struct Caller {
    gate: Arc<Gate>,
    made: Arc<AtomicU64>,
    /// The account; empty during account discovery.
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
    /// Returns a caller for `region` whose calls are infrequent and so do not count toward this round.
    #[must_use]
    pub fn within(&self, region: &str) -> Self {
        self.gate.caller(&self.account, region)
    }

    /// Returns true in a dry run: billable calls are skipped and only estimated.
    #[must_use]
    pub fn is_rehearsal(&self) -> bool {
        self.gate.is_rehearsal.load(Relaxed)
    }

    /// Makes a rate-limited call and retries it if the error is retryable.
    ///
    /// # Errors
    ///
    /// Returns the error of the last attempt.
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
            // An earlier retry could get the same cached credentials.
            sleep(if trouble.cause == Cause::Credentials { kept::AT_LEAST } else { pause }).await;
        }
    }

    /// Number of successful calls.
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

/// Pagination state. Only a page without a next token is the last; a short or empty page is not.
#[derive(Debug, Default)]
pub struct Pages {
    token: Option<String>,
    read: usize,
}

impl Pages {
    /// Token for the next page.
    #[must_use]
    pub fn token(&self) -> Option<String> {
        self.token.clone()
    }

    /// Records a page's next token and the item count so far. Returns true if another page follows.
    ///
    /// # Errors
    ///
    /// Fails if pagination does not terminate or there are too many items.
    pub fn go_on(&mut self, token: Option<&str>, items: usize) -> Result<bool, Trouble> {
        if items > MOST_ITEMS {
            return Err(Trouble::new(
                Cause::Refused,
                format!("the list has more than {MOST_ITEMS} items"),
            ));
        }
        let token = token.filter(|token| !token.is_empty());
        self.read += 1;
        if token.is_some() && (token == self.token.as_deref() || self.read >= MOST_PAGES) {
            return Err(Trouble::garbled("pagination does not terminate"));
        }
        self.token = token.map(str::to_owned);
        Ok(token.is_some())
    }
}
