//! Per-caller rate and concurrency limits, so that one caller cannot slow down the others.

use std::{
    net::{IpAddr, Ipv6Addr},
    num::NonZeroU32,
};

use governor::{DefaultKeyedRateLimiter, Quota, RateLimiter};

use super::{
    Caller, Peer,
    shares::{Share, Shares},
};
use crate::{
    error::{ApiError, Kind},
    limits::Limits,
};

/// Failed authentications allowed per address and minute. High enough that a mistyped token does not reach it.
const REFUSALS: NonZeroU32 = NonZeroU32::new(60).unwrap();
/// Sign-in steps allowed per address and minute. Many users can share the address of a proxy or an office.
const SIGN_INS: NonZeroU32 = NonZeroU32::new(600).unwrap();
/// Number of tracked keys above which idle ones are evicted.
const KNOWN: usize = 10_000;

/// The per-caller limits of a node.
pub(crate) struct Pace {
    calls: DefaultKeyedRateLimiter<String>,
    refusals: DefaultKeyedRateLimiter<IpAddr>,
    /// Sign-ins by address. Each one causes a request to the provider.
    sign_ins: DefaultKeyedRateLimiter<IpAddr>,
    /// In-flight calls per caller.
    busy: Shares<String>,
    /// In-flight bulk writes per caller.
    large: Shares<String>,
    /// Open streams per caller.
    streams: Shares<String>,
    /// Open connections per network.
    connections: Shares<IpAddr>,
}

impl Pace {
    pub(crate) fn new(limits: &Limits) -> Self {
        let calls = NonZeroU32::new(limits.calls_per_second).unwrap_or(NonZeroU32::MIN);
        let at_once = NonZeroU32::new(calls.get() / 10).unwrap_or(NonZeroU32::MIN);
        Self {
            // The burst is a tenth of the rate, so that a throttled caller cannot send a full second's calls at once.
            calls: RateLimiter::keyed(Quota::per_second(calls).allow_burst(at_once)),
            refusals: RateLimiter::keyed(Quota::per_minute(REFUSALS)),
            sign_ins: RateLimiter::keyed(Quota::per_minute(SIGN_INS)),
            busy: Shares::new(limits.in_flight / 4),
            large: Shares::new(limits.large_writes / 2),
            // No single caller can use all of the capacity.
            streams: Shares::new(limits.watches / 2),
            connections: Shares::new(limits.connections / 2),
        }
    }

    /// Counts a call against the caller's rate limit.
    ///
    /// # Errors
    ///
    /// Fails if the limit is exceeded.
    pub(crate) fn asks(&self, caller: &Caller) -> Result<(), ApiError> {
        let Some(payer) = caller.payer() else { return Ok(()) };
        if self.calls.check_key(&payer).is_ok() {
            return Ok(());
        }
        forget(&self.calls);
        let detail =
            "too many calls per second with these credentials; retry in a moment";
        Err(ApiError::new(Kind::TooMany, detail))
    }

    /// Counts a failed authentication. Clients behind one proxy share an address, but requests with valid credentials
    /// are never affected.
    ///
    /// # Errors
    ///
    /// Fails if the limit is exceeded.
    pub(super) fn refused(&self, from: Option<Peer>) -> Result<(), ApiError> {
        let Some(Peer::Address(address)) = from else { return Ok(()) };
        if self.refusals.check_key(&network(address)).is_ok() {
            return Ok(());
        }
        forget(&self.refusals);
        let detail = "too many calls without valid credentials from this address; retry in a minute";
        Err(ApiError::new(Kind::TooMany, detail))
    }

    /// Counts a sign-in step.
    ///
    /// # Errors
    ///
    /// Fails if the limit is exceeded.
    pub(super) fn signs_in(&self, caller: &Caller) -> Result<(), ApiError> {
        let Some(Peer::Address(address)) = caller.from() else { return Ok(()) };
        if self.sign_ins.check_key(&network(address)).is_ok() {
            return Ok(());
        }
        forget(&self.sign_ins);
        let detail = "too many sign-ins from this address; retry in a minute";
        Err(ApiError::new(Kind::TooMany, detail))
    }

    /// Acquires a permit for one in-flight call.
    ///
    /// # Errors
    ///
    /// Fails if the caller already uses a quarter of the node's limit.
    pub(crate) fn call(&self, caller: &Caller) -> Result<Share<String>, ApiError> {
        share(
            &self.busy,
            caller,
            "too many concurrent calls with these credentials (a quarter of the node's limit); wait for some to finish",
        )
    }

    /// Acquires a permit for one bulk write.
    ///
    /// # Errors
    ///
    /// Fails if the caller already uses half of the node's limit.
    pub(crate) fn large_write(&self, caller: &Caller) -> Result<Share<String>, ApiError> {
        share(
            &self.large,
            caller,
            "another bulk write with these credentials is in progress; retry when it has finished",
        )
    }

    /// Acquires a permit for one stream.
    ///
    /// # Errors
    ///
    /// Fails if the caller already uses half of the node's limit.
    pub(crate) fn stream(&self, caller: &Caller) -> Result<Share<String>, ApiError> {
        share(
            &self.streams,
            caller,
            "too many open streams with these credentials (half of the node's limit); close some",
        )
    }

    /// Acquires a permit for one connection. Returns `None` if the client's network already uses half of the node's
    /// limit.
    pub(crate) fn connection(&self, from: IpAddr) -> Option<Share<IpAddr>> {
        self.connections.take(network(from))
    }
}

fn share(of: &Shares<String>, caller: &Caller, detail: &str) -> Result<Share<String>, ApiError> {
    let Some(payer) = caller.payer() else { return Ok(Share::FREE) };
    of.take(payer).ok_or_else(|| ApiError::new(Kind::TooMany, detail))
}

fn forget<K: Clone + Eq + std::hash::Hash>(limiter: &DefaultKeyedRateLimiter<K>) {
    if limiter.len() > KNOWN {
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
    fn an_address_that_is_refused_too_often_waits_and_others_do_not() {
        let pace = Pace::new(&Limits::default());
        let at = |text: &str| Some(Peer::Address(text.parse().unwrap()));
        let refused = (0..100).filter(|n| pace.refused(at(&format!("2001:db8::{n:x}"))).is_err());
        assert_eq!(refused.count(), 40, "the addresses are in the same /64");
        assert!(pace.refused(at("2001:db8:0:1::1")).is_ok());
        assert!(pace.refused(at("::ffff:10.0.0.1")).is_ok());
        assert!(pace.refused(None).is_ok());
    }
}
