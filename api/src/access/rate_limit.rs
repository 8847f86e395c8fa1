//! Per-caller rate and concurrency limits, so that one caller cannot slow down the others.

use std::{
    net::{IpAddr, Ipv6Addr},
    num::NonZeroU32,
    sync::Arc,
    time::Duration,
};

use governor::{DefaultKeyedRateLimiter, Quota, RateLimiter};
use model::ResourceId;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

use super::{
    Caller, Peer,
    quota::{KeyedQuota, QuotaPermit},
};
use crate::{
    error::{ApiError, Kind},
    limits::Limits,
};

/// Requests for status pages allowed per address. The burst covers a document with a badge for every component.
const STATUS_QUOTA: Quota =
    Quota::per_second(NonZeroU32::new(50).unwrap()).allow_burst(NonZeroU32::new(250).unwrap());
/// Failed authentications allowed per address and minute. High enough that a mistyped token does not reach it.
const MAX_AUTH_FAILURES_PER_MINUTE: NonZeroU32 = NonZeroU32::new(60).unwrap();
/// Sign-in steps allowed per address and minute. Many users can share the address of a proxy or an office.
const MAX_SIGN_INS_PER_MINUTE: NonZeroU32 = NonZeroU32::new(600).unwrap();
/// Password attempts allowed for one name from one address.
const PASSWORDS_PER_NAME_AND_ADDRESS: Quota =
    Quota::per_minute(NonZeroU32::new(5).unwrap()).allow_burst(NonZeroU32::new(10).unwrap());
/// Password attempts allowed for one name. One address cannot use them up, and so cannot lock a user out.
const PASSWORDS_PER_NAME: Quota = Quota::per_minute(NonZeroU32::new(30).unwrap());
/// Password attempts allowed from one address, for all names.
const PASSWORDS_PER_ADDRESS: Quota = Quota::per_minute(NonZeroU32::new(60).unwrap());
/// Maximum number of concurrent password hashes. Each uses one CPU and 19 MiB.
const MAX_PASSWORD_HASHES: usize = 2;
const PASSWORD_QUEUE_TIMEOUT: Duration = Duration::from_secs(2);
/// Pings allowed per resource. A job that runs every second can send its start and its end.
const PINGS: Quota =
    Quota::per_second(NonZeroU32::new(5).unwrap()).allow_burst(NonZeroU32::new(30).unwrap());
/// Number of tracked keys above which idle ones are evicted.
const MAX_TRACKED_KEYS: usize = 10_000;

/// The per-caller limits of a node.
pub(crate) struct RateLimits {
    status_requests: DefaultKeyedRateLimiter<IpAddr>,
    calls: DefaultKeyedRateLimiter<String>,
    auth_failures: DefaultKeyedRateLimiter<IpAddr>,
    /// Sign-ins by address. Each one causes a request to the provider.
    sign_ins: DefaultKeyedRateLimiter<IpAddr>,
    passwords_by_name_and_address: DefaultKeyedRateLimiter<(String, IpAddr)>,
    passwords_by_name: DefaultKeyedRateLimiter<String>,
    passwords_by_address: DefaultKeyedRateLimiter<IpAddr>,
    password_hashes: Arc<Semaphore>,
    pings: DefaultKeyedRateLimiter<ResourceId>,
    /// In-flight calls per caller.
    in_flight: KeyedQuota<String>,
    /// In-flight bulk writes per caller.
    large_writes: KeyedQuota<String>,
    /// Open streams per caller.
    streams: KeyedQuota<String>,
    /// Open connections per network.
    connections: KeyedQuota<IpAddr>,
}

impl RateLimits {
    pub(crate) fn new(limits: &Limits) -> Self {
        let calls = NonZeroU32::new(limits.calls_per_second).unwrap_or(NonZeroU32::MIN);
        let burst = NonZeroU32::new(calls.get() / 10).unwrap_or(NonZeroU32::MIN);
        Self {
            status_requests: RateLimiter::keyed(STATUS_QUOTA),
            // The burst is a tenth of the rate, so that a throttled caller cannot send a full second's calls at once.
            calls: RateLimiter::keyed(Quota::per_second(calls).allow_burst(burst)),
            auth_failures: RateLimiter::keyed(Quota::per_minute(MAX_AUTH_FAILURES_PER_MINUTE)),
            sign_ins: RateLimiter::keyed(Quota::per_minute(MAX_SIGN_INS_PER_MINUTE)),
            passwords_by_name_and_address: RateLimiter::keyed(PASSWORDS_PER_NAME_AND_ADDRESS),
            passwords_by_name: RateLimiter::keyed(PASSWORDS_PER_NAME),
            passwords_by_address: RateLimiter::keyed(PASSWORDS_PER_ADDRESS),
            password_hashes: Arc::new(Semaphore::new(MAX_PASSWORD_HASHES)),
            pings: RateLimiter::keyed(PINGS),
            in_flight: KeyedQuota::new(limits.in_flight / 4),
            large_writes: KeyedQuota::new(limits.large_writes / 2),
            // No single caller can use all of the capacity.
            streams: KeyedQuota::new(limits.watches / 2),
            connections: KeyedQuota::new(limits.connections / 2),
        }
    }

    /// Counts a request for a status page, feed or badge. Returns false if the limit is exceeded.
    pub(crate) fn allows_status_request(&self, from: Option<Peer>) -> bool {
        let Some(Peer::Address(address)) = from else { return true };
        evict_idle(&self.status_requests);
        self.status_requests.check_key(&network(address)).is_ok()
    }

    /// Counts a call against the caller's rate limit.
    ///
    /// # Errors
    ///
    /// Fails if the limit is exceeded.
    pub(crate) fn check_call_rate(&self, caller: &Caller) -> Result<(), ApiError> {
        let Some(key) = caller.rate_limit_key() else { return Ok(()) };
        if self.calls.check_key(&key).is_ok() {
            return Ok(());
        }
        evict_idle(&self.calls);
        let detail = "too many calls per second with these credentials; retry in a moment";
        Err(ApiError::new(Kind::TooManyRequests, detail))
    }

    /// Counts a failed authentication. Clients behind one proxy share an address, but requests with valid credentials
    /// are never affected.
    ///
    /// # Errors
    ///
    /// Fails if the limit is exceeded.
    pub(crate) fn record_auth_failure(&self, from: Option<Peer>) -> Result<(), ApiError> {
        let Some(Peer::Address(address)) = from else { return Ok(()) };
        if self.auth_failures.check_key(&network(address)).is_ok() {
            return Ok(());
        }
        evict_idle(&self.auth_failures);
        let detail =
            "too many calls without valid credentials from this address; retry in a minute";
        Err(ApiError::new(Kind::TooManyRequests, detail))
    }

    /// Counts a ping with a valid key.
    ///
    /// # Errors
    ///
    /// Fails if the limit is exceeded.
    pub(crate) fn check_ping_rate(&self, id: &ResourceId) -> Result<(), ApiError> {
        evict_idle(&self.pings);
        let detail = "more than 5 pings per second for this resource; retry in a moment";
        self.pings.check_key(id).map_err(|_| ApiError::new(Kind::TooManyRequests, detail))
    }

    /// Counts a sign-in step.
    ///
    /// # Errors
    ///
    /// Fails if the limit is exceeded.
    pub(super) fn check_sign_in_rate(&self, caller: &Caller) -> Result<(), ApiError> {
        let Some(Peer::Address(address)) = caller.peer() else { return Ok(()) };
        if self.sign_ins.check_key(&network(address)).is_ok() {
            return Ok(());
        }
        evict_idle(&self.sign_ins);
        let detail = "too many sign-ins from this address; retry in a minute";
        Err(ApiError::new(Kind::TooManyRequests, detail))
    }

    /// Counts a password attempt, whether or not a user has this name.
    ///
    /// # Errors
    ///
    /// Fails if a limit is exceeded.
    pub(super) fn check_password_rate(&self, caller: &Caller, name: &str) -> Result<(), ApiError> {
        self.check_sign_in_rate(caller)?;
        if self.allows_password(caller.peer(), name) {
            return Ok(());
        }
        Err(ApiError::new(Kind::TooManyRequests, "too many password attempts; retry in a minute"))
    }

    fn allows_password(&self, from: Option<Peer>, name: &str) -> bool {
        evict_idle(&self.passwords_by_name_and_address);
        evict_idle(&self.passwords_by_address);
        evict_idle(&self.passwords_by_name);
        let name = name.to_owned();
        // The narrowest limit comes first, so that the attempts that it rejects do not count against the others.
        if let Some(Peer::Address(address)) = from {
            let pair = (name.clone(), network(address));
            if self.passwords_by_name_and_address.check_key(&pair).is_err()
                || self.passwords_by_address.check_key(&pair.1).is_err()
            {
                return false;
            }
        }
        self.passwords_by_name.check_key(&name).is_ok()
    }

    /// Waits for a permit to compute one password hash.
    ///
    /// # Errors
    ///
    /// Fails if the wait times out.
    pub(super) async fn acquire_password_hash(&self) -> Result<OwnedSemaphorePermit, ApiError> {
        let acquire = Arc::clone(&self.password_hashes).acquire_owned();
        let permit = timeout(PASSWORD_QUEUE_TIMEOUT, acquire).await.ok().and_then(Result::ok);
        let detail = "too many sign-ins are in progress; retry in a moment";
        permit.ok_or_else(|| ApiError::new(Kind::TooManyRequests, detail))
    }

    /// Acquires a permit for one in-flight call.
    ///
    /// # Errors
    ///
    /// Fails if the caller already uses a quarter of the node's limit.
    pub(crate) fn acquire_call(&self, caller: &Caller) -> Result<QuotaPermit<String>, ApiError> {
        acquire(
            &self.in_flight,
            caller,
            "too many concurrent calls with these credentials (a quarter of the node's limit); wait for some to finish",
        )
    }

    /// Acquires a permit for one bulk write.
    ///
    /// # Errors
    ///
    /// Fails if the caller already uses half of the node's limit.
    pub(crate) fn acquire_large_write(
        &self,
        caller: &Caller,
    ) -> Result<QuotaPermit<String>, ApiError> {
        acquire(
            &self.large_writes,
            caller,
            "another bulk write with these credentials is in progress; retry when it has finished",
        )
    }

    /// Acquires a permit for one stream.
    ///
    /// # Errors
    ///
    /// Fails if the caller already uses half of the node's limit.
    pub(crate) fn acquire_stream(&self, caller: &Caller) -> Result<QuotaPermit<String>, ApiError> {
        acquire(
            &self.streams,
            caller,
            "too many open streams with these credentials (half of the node's limit); close some",
        )
    }

    /// Acquires a permit for one connection. Returns `None` if the client's network already uses half of the node's
    /// limit.
    pub(crate) fn acquire_connection(&self, from: IpAddr) -> Option<QuotaPermit<IpAddr>> {
        self.connections.try_acquire(network(from))
    }
}

fn acquire(
    of: &KeyedQuota<String>,
    caller: &Caller,
    detail: &str,
) -> Result<QuotaPermit<String>, ApiError> {
    let Some(key) = caller.rate_limit_key() else { return Ok(QuotaPermit::UNCOUNTED) };
    of.try_acquire(key).ok_or_else(|| ApiError::new(Kind::TooManyRequests, detail))
}

fn evict_idle<K: Clone + Eq + std::hash::Hash>(limiter: &DefaultKeyedRateLimiter<K>) {
    if limiter.len() > MAX_TRACKED_KEYS {
        limiter.retain_recent();
    }
}

/// Maps an IPv6 address to its /64 prefix, because one client usually controls the whole prefix.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => {
            let [a, b, c, d, ..] = address.segments();
            Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0).into()
        }
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_requests_are_limited_per_address() {
        let limits = RateLimits::new(&Limits::default());
        let allows =
            |host| limits.allows_status_request(Some(Peer::Address([192, 0, 2, host].into())));
        assert!((0..250).all(|_| allows(1)));
        assert!((0..10_000).any(|_| !allows(1)));
        assert!(allows(2));
    }

    #[test]
    fn password_attempts_from_one_address_do_not_lock_the_user_out() {
        let limits = RateLimits::new(&Limits::default());
        let allows =
            |host: u8| limits.allows_password(Some(Peer::Address([192, 0, 2, host].into())), "ann");
        assert!((0..100).filter(|_| allows(1)).count() < 20);
        assert!(allows(2));
        assert!((3..200).filter(|host| allows(*host)).count() < 40, "the name has its own limit");
    }

    #[test]
    fn failed_authentications_are_limited_per_network() {
        let rate_limits = RateLimits::new(&Limits::default());
        let at = |text: &str| Some(Peer::Address(text.parse().unwrap()));
        let rejected = (0..100)
            .filter(|n| rate_limits.record_auth_failure(at(&format!("2001:db8::{n:x}"))).is_err());
        assert_eq!(rejected.count(), 40, "the addresses are in the same /64");
        assert!(rate_limits.record_auth_failure(at("2001:db8:0:1::1")).is_ok());
        assert!(rate_limits.record_auth_failure(at("::ffff:10.0.0.1")).is_ok());
        assert!(rate_limits.record_auth_failure(None).is_ok());
    }
}
