//! A cache of verified certificate chains. A server presents the same chain for months, and verifying its signatures
//! costs more than the rest of a check. Each handshake still proves that the server holds the certificate's key.
//!
//! Invariant: a result is reused only for the same bytes, name and trusted CAs, and never after the chain has expired.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use sha2::{Digest, Sha256};
use webpki::Error;

use super::certificate::Expiry;

/// One chain for each check of the largest measured node: about 10 MB. Further chains are verified every time.
const MAX_CHAINS: usize = 100_000;
/// The cache is emptied this often, which removes the chains that are no longer in use.
const MAX_AGE: Duration = Duration::from_secs(3_600);

/// The chains that one set of CAs has accepted.
#[derive(Debug, Default)]
pub(super) struct VerifiedChains(Box<Mutex<Chains>>);

/// Times are since 1970.
#[derive(Debug, Default)]
struct Chains {
    emptied_at: Duration,
    by_digest: HashMap<[u8; 32], Verified>,
}

#[derive(Debug)]
struct Verified {
    at: Duration,
    expiry: Expiry,
}

impl VerifiedChains {
    /// Returns the expiry of a chain that is known to be valid at `now`, or else the result of `verify`.
    pub(super) fn get_or_verify(
        &self,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
        verify: impl FnOnce() -> Result<Expiry, Error>,
    ) -> Result<Expiry, Error> {
        let now = Duration::from_secs(now.as_secs());
        let digest = digest(chain, name);
        if let Some(expiry) = self.0.lock().get(&digest, now) {
            return Ok(expiry);
        }
        let expiry = verify()?;
        let mut chains = self.0.lock();
        if chains.by_digest.len() < MAX_CHAINS {
            chains.by_digest.insert(digest, Verified { at: now, expiry: expiry.clone() });
        }
        Ok(expiry)
    }
}

impl Chains {
    fn get(&mut self, digest: &[u8; 32], now: Duration) -> Option<Expiry> {
        if now.abs_diff(self.emptied_at) >= MAX_AGE {
            *self = Self { emptied_at: now, by_digest: HashMap::new() };
        }
        let Verified { at, expiry } = self.by_digest.get(digest)?;
        (*at..expiry.after()).contains(&now).then(|| expiry.clone())
    }
}

fn digest(chain: &[CertificateDer<'_>], name: &ServerName<'_>) -> [u8; 32] {
    let name = name.to_str();
    let mut hasher = Sha256::new();
    for part in chain.iter().map(|certificate| &certificate[..]).chain([name.as_bytes()]) {
        hasher.update(part.len().to_le_bytes());
        hasher.update(part);
    }
    hasher.finalize().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_is_reused_only_for_the_same_chain_and_name_while_it_is_valid() {
        let issue = || rcgen::generate_simple_self_signed([]).unwrap().cert.der().clone();
        let both = [issue(), issue()];
        let chain = &both[..1];
        let expiry = Expiry::of(&chain[0]).unwrap();
        let end = expiry.after();
        let cache = VerifiedChains::default();
        let verify = |chain, name: &str, seconds_left, result| {
            let now = UnixTime::since_unix_epoch(end - Duration::from_secs(seconds_left));
            cache.get_or_verify(chain, &name.try_into().unwrap(), now, || result)
        };
        verify(chain, "a.example", 60, Ok(expiry)).unwrap();
        let is_cached = |chain, name, left| verify(chain, name, left, Err(Error::BadDer)).is_ok();
        assert!(is_cached(chain, "a.example", 1));
        assert!(!is_cached(chain, "a.example", 0), "it has expired");
        assert!(!is_cached(chain, "a.example", 61), "the clock was set back");
        assert!(!is_cached(chain, "b.example", 1));
        assert!(!is_cached(&both[1..], "a.example", 1), "the certificate was replaced");
        assert!(!is_cached(&both[..], "a.example", 1), "the issuers have changed");
    }
}
