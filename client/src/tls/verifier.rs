//! Verifies certificates by their chain, or by being trusted directly, and computes when that verification expires.

use std::time::Duration;

use rustls::{
    crypto::CryptoProvider,
    pki_types::{
        CertificateDer, ServerName, SignatureVerificationAlgorithm, TrustAnchor, UnixTime,
    },
    time_provider::TimeProvider,
};
use webpki::{
    EndEntityCert, Error, InvalidNameContext, KeyUsage, VerifiedPath, anchor_from_trusted_cert,
};

use super::{
    certificate::{self, Expiry},
    verified::VerifiedChains,
};
use crate::clock;

/// Maximum number of alternative paths to a CA that are tried. Few certificates have even two.
const MAX_PATHS: usize = 4;

/// An optional filter on valid paths.
type PathFilter<'a> = Option<&'a dyn Fn(&VerifiedPath<'_>) -> Result<(), Error>>;

/// Verifies server certificates against a set of trusted CAs.
#[derive(Debug)]
pub(crate) struct ChainVerifier {
    algorithms: &'static [&'static dyn SignatureVerificationAlgorithm],
    /// Sorted by descending expiry, so that the newer certificate of a renewed CA is found first.
    anchors: Vec<TrustAnchor<'static>>,
    /// The expiry of each anchor.
    expiries: Vec<Expiry>,
    /// The certificates from `ca_file`, each of which may be a server's own.
    pinned: Vec<CertificateDer<'static>>,
    verified: VerifiedChains,
}

impl ChainVerifier {
    /// Creates a verifier that trusts these CAs, or `None` if none is usable.
    pub(super) fn of(
        authorities: &[CertificateDer<'static>],
        provider: &CryptoProvider,
    ) -> Option<Self> {
        let mut found: Vec<_> = authorities.iter().filter_map(authority).collect();
        found.sort_by(|(one, _), (other, _)| other.cmp(one));
        let (expiries, anchors): (Vec<_>, Vec<_>) = found.into_iter().unzip();
        let algorithms = provider.signature_verification_algorithms.all;
        (!anchors.is_empty()).then(|| Self {
            algorithms,
            anchors,
            expiries,
            pinned: Vec::new(),
            verified: VerifiedChains::default(),
        })
    }

    /// Like [`Self::of`], for the certificates from `ca_file`.
    pub(super) fn from_ca_file(
        pinned: Vec<CertificateDer<'static>>,
        provider: &CryptoProvider,
    ) -> Option<Self> {
        let algorithms = provider.signature_verification_algorithms.all;
        let (anchors, expiries) = (Vec::new(), Vec::new());
        let alone = Self {
            algorithms,
            anchors,
            expiries,
            pinned: Vec::new(),
            verified: VerifiedChains::default(),
        };
        let verifier = Self::of(&pinned, provider).unwrap_or(alone);
        let usable =
            !verifier.anchors.is_empty() || pinned.iter().any(|c| certificate::read(c).is_some());
        usable.then_some(Self { pinned, ..verifier })
    }

    /// Verifies a chain, its dates and its name. Returns the time at which it stops being valid.
    pub(super) fn verify(
        &self,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
    ) -> Result<Expiry, Error> {
        let verify = || self.verify_uncached(chain, name);
        self.verified.get_or_verify(chain, name, now(), verify)
    }

    fn verify_uncached(
        &self,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
    ) -> Result<Expiry, Error> {
        let (leaf, others) = chain.split_first().ok_or(Error::UnknownIssuer)?;
        if self.pinned.iter().any(|named| named == leaf) {
            return verify_pinned(leaf, name);
        }
        let certificate = EndEntityCert::try_from(leaf)?;
        let verify_path = |time, allowed: PathFilter<'_>| {
            let usage = KeyUsage::server_auth();
            let (algorithms, anchors) = (self.algorithms, &self.anchors);
            certificate
                .verify_for_usage(algorithms, anchors, others, time, usage, None, allowed)
                .map(|path| self.path_expiry(leaf, &path))
        };
        let mut end = verify_path(now(), None)?;
        certificate.verify_is_valid_for_subject_name(name)?;
        // With a cross-signed CA, the chain stays valid after the first path expires.
        for _ in 0..MAX_PATHS.min(others.len() + 1) {
            let later = UnixTime::since_unix_epoch(end.after());
            let lasts = |path: &VerifiedPath<'_>| {
                if self.anchor_expiry(path) > Some(&end) {
                    Ok(())
                } else {
                    Err(Error::UnknownIssuer)
                }
            };
            match verify_path(later, Some(&lasts)) {
                Ok(next) => end = next,
                Err(_) => break,
            }
        }
        Ok(end)
    }

    /// Returns the earliest expiry on a path to a CA.
    fn path_expiry(&self, leaf: &CertificateDer<'_>, path: &VerifiedPath<'_>) -> Expiry {
        let between = path.intermediate_certificates().map(|one| Expiry::of_issuer(&one.der()));
        let authority = self.anchor_expiry(path).cloned();
        let all = between.chain([Expiry::of(leaf), authority]).flatten();
        all.min().unwrap_or(Expiry::NEVER)
    }

    /// Returns the expiry of the path's anchor, which webpki, unlike other libraries, ignores.
    fn anchor_expiry(&self, path: &VerifiedPath<'_>) -> Option<&Expiry> {
        let index = self.anchors.iter().position(|anchor| anchor == path.anchor())?;
        self.expiries.get(index)
    }
}

/// Gives the verifier of rustls the same time.
#[derive(Debug)]
pub(super) struct ClusterTime;

impl TimeProvider for ClusterTime {
    fn current_time(&self) -> Option<UnixTime> {
        Some(now())
    }
}

/// Returns the cluster's time, so that a wrong clock on this machine makes no certificate invalid.
fn now() -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_millis(clock::now().0.unsigned_abs()))
}

fn authority(certificate: &CertificateDer<'static>) -> Option<(Expiry, TrustAnchor<'static>)> {
    let anchor = anchor_from_trusted_cert(certificate).ok()?.to_owned();
    Some((Expiry::of_issuer(certificate).unwrap_or(Expiry::NEVER), anchor))
}

/// Verifies a certificate that is itself in `ca_file`, by dates and name only. A self-signed certificate is often
/// marked as a CA, as with `openssl req -x509`, or is of version 1, and webpki accepts neither for a server.
fn verify_pinned(leaf: &CertificateDer<'_>, name: &ServerName<'_>) -> Result<Expiry, Error> {
    let read = certificate::read(leaf).ok_or(Error::BadDer)?;
    let (time, dates) = (now(), read.validity());
    let at = |date: i64| {
        UnixTime::since_unix_epoch(Duration::from_secs(u64::try_from(date).unwrap_or(0)))
    };
    let not_before = at(dates.not_before.timestamp());
    let not_after = at(dates.not_after.timestamp());
    if time < not_before {
        return Err(Error::CertNotValidYet { time, not_before });
    }
    if time > not_after {
        return Err(Error::CertExpired { time, not_after });
    }
    let presented = certificate::names(&read);
    if !presented.iter().any(|pattern| certificate::covers(pattern, name)) {
        let expected = name.to_owned();
        return Err(Error::CertNotValidForName(InvalidNameContext { expected, presented }));
    }
    Ok(Expiry::of(leaf).unwrap_or(Expiry::NEVER))
}
