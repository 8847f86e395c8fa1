//! Rate limiting, retries and counters for all cloud API calls.
//!
//! Invariant: a call holds no lock or permit while it waits for its response, so a hanging region delays no other.

mod limiter;

use std::{
    collections::HashMap,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use self::limiter::Limiter;
use crate::{
    CallError, ErrorClass,
    responses::{self, Recorder},
    token_cache,
};

const MAX_ATTEMPTS: u32 = 3;
const INITIAL_BACKOFF: Duration = Duration::from_millis(400);
/// An attempt that took this long is not retried: the rest of its listing would be too late.
const SLOW_ATTEMPT: Duration = Duration::from_secs(5);
/// A call fails instead of waiting longer than this, so that users see why there is no data.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(10);
/// Maximum number of items and pages in one paginated list.
const MAX_ITEMS: usize = 100_000;
const MAX_PAGES: usize = 2_000;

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
pub(crate) struct CallLimits {
    all: Limiter,
    services: Mutex<HashMap<String, Arc<Limiter>>>,
    /// True in a dry run, which makes no billable calls.
    pub(crate) is_dry_run: AtomicBool,
    /// Set in a dry run that saves its responses.
    pub(crate) recorder: OnceLock<Arc<Recorder>>,
    pub(crate) total: AtomicU64,
    pub(crate) throttled: AtomicU64,
    pub(crate) denied: AtomicU64,
    pub(crate) failed: AtomicU64,
}

/// Makes API calls for one account and region.
#[derive(Debug, Clone)]
pub struct Caller {
    limits: Arc<CallLimits>,
    successful_calls: Arc<AtomicU64>,
    /// The account; empty during account discovery.
    pub account: String,
    /// The region.
    pub region: String,
}

impl CallLimits {
    pub(crate) fn new(per_second: f64) -> Arc<Self> {
        let [total, throttled, denied, failed] = Default::default();
        let (all, services) = (Limiter::new(per_second), Mutex::default());
        Arc::new(Self {
            all,
            services,
            is_dry_run: false.into(),
            recorder: OnceLock::new(),
            total,
            throttled,
            denied,
            failed,
        })
    }

    pub(crate) fn caller(self: &Arc<Self>, account: &str, region: &str) -> Caller {
        let (account, region) = (account.to_owned(), region.to_owned());
        Caller { limits: Arc::clone(self), successful_calls: Arc::default(), account, region }
    }

    fn count(&self, error_class: ErrorClass) {
        let counter = match error_class {
            ErrorClass::Throttled(_) => &self.throttled,
            ErrorClass::Credentials | ErrorClass::NoCredentials | ErrorClass::Denied => {
                &self.denied
            }
            ErrorClass::Transient | ErrorClass::Permanent => &self.failed,
        };
        counter.fetch_add(1, Relaxed);
    }
}

impl Caller {
    /// Creates a caller with rate limits of its own, for calls outside a source.
    #[must_use]
    pub fn new(account: &str, region: &str, per_second: f64) -> Self {
        CallLimits::new(per_second).caller(account, region)
    }

    /// Returns a caller for `region` whose calls are infrequent and so do not count toward this round.
    #[must_use]
    pub fn in_region(&self, region: &str) -> Self {
        self.limits.caller(&self.account, region)
    }

    /// Returns true in a dry run: billable calls are skipped and only estimated.
    #[must_use]
    pub fn is_dry_run(&self) -> bool {
        self.limits.is_dry_run.load(Relaxed)
    }

    /// Makes a rate-limited call and retries it if the error is retryable.
    ///
    /// # Errors
    ///
    /// Returns the error of the last attempt.
    pub async fn call<T, F>(
        &self,
        service: Service,
        attempt: impl Fn() -> F,
    ) -> Result<T, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let (limiter, mut number) = (self.limiter(service), 0);
        loop {
            limiter.acquire().await;
            self.limits.all.acquire().await;
            self.limits.total.fetch_add(1, Relaxed);
            let began = Instant::now();
            let recorder = self.limits.recorder.get().cloned();
            let error = match responses::with_recorder(recorder, Box::pin(attempt())).await {
                Ok(response) => {
                    limiter.on_success();
                    self.successful_calls.fetch_add(1, Relaxed);
                    return Ok(response);
                }
                Err(error) => error,
            };
            self.limits.count(error.cause);
            if let ErrorClass::Throttled(pause) = error.cause {
                limiter.on_throttled(pause);
            }
            number += 1;
            if !should_retry(error.cause, number) || began.elapsed() >= SLOW_ATTEMPT {
                return Err(error.context(service.name));
            }
            let pause = (INITIAL_BACKOFF * number).mul_f64(rand::random_range(0.5..1.5));
            // An earlier retry could get the same cached credentials.
            sleep(if error.cause == ErrorClass::Credentials {
                token_cache::MIN_REFETCH_INTERVAL
            } else {
                pause
            })
            .await;
        }
    }

    /// Number of successful calls.
    pub(crate) fn successful_calls(&self) -> u64 {
        self.successful_calls.load(Relaxed)
    }

    fn limiter(&self, service: Service) -> Arc<Limiter> {
        let key = if service.is_shared {
            service.name.to_owned()
        } else {
            format!("{}/{}/{}", self.account, self.region, service.name)
        };
        let mut services = self.limits.services.lock();
        Arc::clone(
            services.entry(key).or_insert_with(|| Arc::new(Limiter::new(service.per_second))),
        )
    }
}

fn should_retry(error_class: ErrorClass, attempts: u32) -> bool {
    match error_class {
        ErrorClass::Throttled(pause) => {
            attempts < MAX_ATTEMPTS && pause.is_none_or(|pause| pause <= MAX_RETRY_AFTER)
        }
        ErrorClass::Transient => attempts < MAX_ATTEMPTS,
        ErrorClass::Credentials => attempts < 2,
        ErrorClass::NoCredentials | ErrorClass::Denied | ErrorClass::Permanent => false,
    }
}

/// Pagination state. Only a page without a next token is the last; a short or empty page is not.
#[derive(Debug, Default)]
pub struct Paginator {
    token: Option<String>,
    read: usize,
}

impl Paginator {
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
    pub fn advance(&mut self, token: Option<&str>, items: usize) -> Result<bool, CallError> {
        if items > MAX_ITEMS {
            return Err(CallError::new(
                ErrorClass::Permanent,
                format!("the list has more than {MAX_ITEMS} items"),
            ));
        }
        let token = token.filter(|token| !token.is_empty());
        self.read += 1;
        if token.is_some() && (token == self.token.as_deref() || self.read >= MAX_PAGES) {
            return Err(CallError::invalid_response("pagination does not terminate"));
        }
        self.token = token.map(str::to_owned);
        Ok(token.is_some())
    }
}
