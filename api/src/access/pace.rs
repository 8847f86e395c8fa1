//! How much one caller may ask of a node, so that nobody is slower for another.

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

/// Refused calls of one address in a minute, beyond which it has to wait. Who mistypes a token does not come so far.
const REFUSALS: NonZeroU32 = NonZeroU32::new(60).unwrap();
/// A proxy or an office can send many people at nine in the morning.
const SIGN_INS: NonZeroU32 = NonZeroU32::new(600).unwrap();
/// Callers that are counted, beyond which those that were silent of late are forgotten.
const KNOWN: usize = 10_000;

/// See the module.
pub(crate) struct Pace {
    calls: DefaultKeyedRateLimiter<String>,
    refusals: DefaultKeyedRateLimiter<IpAddr>,
    /// Sign-ins by address: each asks the provider.
    sign_ins: DefaultKeyedRateLimiter<IpAddr>,
    /// The calls of each caller that are worked on.
    busy: Shares<String>,
    /// Its writes of many resources.
    large: Shares<String>,
    /// The streams that each caller has open.
    streams: Shares<String>,
    /// The connections of each network.
    connections: Shares<IpAddr>,
}

impl Pace {
    pub(crate) fn new(limits: &Limits) -> Self {
        let calls = NonZeroU32::new(limits.calls_per_second).unwrap_or(NonZeroU32::MIN);
        let at_once = NonZeroU32::new(calls.get() / 10).unwrap_or(NonZeroU32::MIN);
        Self {
            // Who was refused comes back to a few calls, and not to all of a second at once.
            calls: RateLimiter::keyed(Quota::per_second(calls).allow_burst(at_once)),
            refusals: RateLimiter::keyed(Quota::per_minute(REFUSALS)),
            sign_ins: RateLimiter::keyed(Quota::per_minute(SIGN_INS)),
            busy: Shares::new(limits.in_flight / 4),
            large: Shares::new(limits.large_writes / 2),
            // There is room for others, whoever takes all that they can.
            streams: Shares::new(limits.watches / 2),
            connections: Shares::new(limits.connections / 2),
        }
    }

    /// Counts a call.
    ///
    /// # Errors
    /// There were too many of late.
    pub(crate) fn asks(&self, caller: &Caller) -> Result<(), ApiError> {
        let Some(payer) = caller.payer() else { return Ok(()) };
        if self.calls.check_key(&payer).is_ok() {
            return Ok(());
        }
        forget(&self.calls);
        let detail =
            "these credentials are used for too many calls a second; come back in a moment";
        Err(ApiError::new(Kind::TooMany, detail))
    }

    /// Counts a call that was refused. What comes through one proxy counts as one address: with credentials that are
    /// right nobody is refused for others.
    ///
    /// # Errors
    /// There were too many of late.
    pub(super) fn refused(&self, from: Option<Peer>) -> Result<(), ApiError> {
        let Some(Peer::Address(address)) = from else { return Ok(()) };
        if self.refusals.check_key(&network(address)).is_ok() {
            return Ok(());
        }
        forget(&self.refusals);
        let detail = "too many calls without valid credentials came from this address; come back in a minute";
        Err(ApiError::new(Kind::TooMany, detail))
    }

    /// Counts a step of a sign-in.
    ///
    /// # Errors
    /// There were too many of late.
    pub(super) fn signs_in(&self, caller: &Caller) -> Result<(), ApiError> {
        let Some(Peer::Address(address)) = caller.from() else { return Ok(()) };
        if self.sign_ins.check_key(&network(address)).is_ok() {
            return Ok(());
        }
        forget(&self.sign_ins);
        let detail = "too many people sign in from this address at once; come back in a minute";
        Err(ApiError::new(Kind::TooMany, detail))
    }

    /// Room for one more call of a caller that is worked on.
    ///
    /// # Errors
    /// It has a quarter of all that there can be.
    pub(crate) fn call(&self, caller: &Caller) -> Result<Share<String>, ApiError> {
        share(
            &self.busy,
            caller,
            "a quarter of all calls that are worked on came with these credentials; wait for some",
        )
    }

    /// The same for a write of many resources.
    ///
    /// # Errors
    /// It has half of all that there can be.
    pub(crate) fn large_write(&self, caller: &Caller) -> Result<Share<String>, ApiError> {
        share(
            &self.large,
            caller,
            "another large write came with these credentials; come back when it is done",
        )
    }

    /// Room for one more stream of a caller.
    ///
    /// # Errors
    /// It has half of all that there can be.
    pub(crate) fn stream(&self, caller: &Caller) -> Result<Share<String>, ApiError> {
        share(
            &self.streams,
            caller,
            "half of all streams are open with these credentials; close some",
        )
    }

    /// Room for one more connection from an address, unless its network has half of all that there can be.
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

/// Who has one address of IPv6 has some 2^64 more beside it.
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
        assert_eq!(refused.count(), 40, "they are of one network");
        assert!(pace.refused(at("2001:db8:0:1::1")).is_ok());
        assert!(pace.refused(at("::ffff:10.0.0.1")).is_ok());
        assert!(pace.refused(None).is_ok());
    }
}
