//! Findings for the TLS server that a check declares: old protocols, weak keys and weak signatures.
//!
//! Invariant: nothing passes unless the check's own handshake has succeeded.

use std::{sync::Arc, time::Duration};

use client::{
    Budget, ProbeError,
    tls::{Identity, Session},
};
use kit::{Shared, findings::Verdict};
use model::ResourceSpec;
use rustls::pki_types::CertificateDer;
use tokio::{net::TcpStream, sync::Mutex, time::Instant};
use x509_parser::{
    oid_registry::{OID_HASH_SHA1, OID_SIG_ED448, OID_SIG_ED25519},
    prelude::{FromDer, X509Certificate},
    public_key::PublicKey,
    signature_algorithm::SignatureAlgorithm,
};

use super::old_protocols;
use crate::assessor::{Assessor, Cached};

/// Servers log each rejected handshake, so one that has passed gets one a day.
const PERIOD: Duration = Duration::from_secs(86_400);
/// Allows for the greeting delay of a mail server.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The sizes for 112 bits of security (NIST SP 800-131A).
const MIN_RSA_BITS: usize = 2_048;
const MIN_EC_BITS: usize = 224;
/// Signature algorithms by object identifier (RFC 3279, section 2.2).
const WEAK_SIGNATURES: [(&str, &str); 6] = [
    ("1.2.840.113549.1.1.2", "MD2"),
    ("1.2.840.113549.1.1.4", "MD5"),
    ("1.2.840.113549.1.1.5", "SHA-1"),
    ("1.2.840.10040.4.3", "SHA-1"),
    ("1.2.840.10045.4.1", "SHA-1"),
    ("1.3.14.3.2.29", "SHA-1"),
];

/// Assesses one server.
pub(crate) struct TlsFindings {
    assessor: Assessor,
    protocols: Arc<Mutex<Option<Cached>>>,
}

impl TlsFindings {
    /// Returns `None` if nothing stores findings. See [`Assessor::new`].
    pub(crate) fn new(shared: &Shared, spec: &ResourceSpec, subject: &str) -> Option<Box<Self>> {
        let assessor = Assessor::new(shared.findings.clone()?, spec, subject);
        Some(Box::new(Self { assessor, protocols: Arc::default() }))
    }

    /// Takes the result of the check's handshake. `connect` opens another connection, up to the start of TLS.
    pub(crate) fn observe<F>(
        &self,
        session: Option<&Session>,
        identity: &Identity,
        connect: impl FnOnce(Budget) -> F,
    ) where
        F: Future<Output = Result<TcpStream, ProbeError>> + Send + 'static,
    {
        self.assessor.start_if_due(|| {
            let chain = session.map(Session::certificates).unwrap_or_default();
            let has_session = session.is_some();
            let hello = old_protocols::client_hello(identity.server_name());
            let budget = Budget::until(Instant::now() + TIMEOUT);
            let connecting = connect(budget);
            let protocols = Arc::clone(&self.protocols);
            async move {
                let mut last = protocols.lock().await;
                let cached = match last.take() {
                    Some(cached) if !cached.is_expired() => cached,
                    _ => {
                        let offering =
                            async { old_protocols::offer(connecting.await?, &hello).await };
                        let late = || ProbeError::failed("no response");
                        let accepted = budget.run(offering, late).await;
                        Cached::new(protocol_verdict(accepted, has_session), PERIOD)
                    }
                };
                vec![
                    ("tls-old-protocol", last.insert(cached).verdict.clone()),
                    ("tls-weak-key", chain_verdict(&chain, key_verdict)),
                    ("tls-weak-signature", chain_verdict(&chain, signature_verdict)),
                ]
            }
        });
    }
}

fn no_session() -> Verdict {
    Verdict::NotAssessed("the handshake with TLS 1.2 or 1.3 failed".to_owned())
}

fn protocol_verdict(accepted: Result<Option<&str>, ProbeError>, has_session: bool) -> Verdict {
    match accepted {
        Ok(Some(version)) => Verdict::Fail(format!("the server accepts {version}")),
        Ok(None) if has_session => Verdict::Pass,
        Ok(None) => no_session(),
        Err(error) => Verdict::NotAssessed(format!("cannot try TLS 1.1: {}", error.into_detail())),
    }
}

/// Returns the first verdict that is no pass. A root that the server sends along is skipped: clients use their own.
fn chain_verdict(
    chain: &[CertificateDer<'_>],
    rule: fn(&X509Certificate<'_>) -> Verdict,
) -> Verdict {
    if chain.is_empty() {
        return no_session();
    }
    let mut verdicts =
        chain.iter().enumerate().map(|(depth, der)| match X509Certificate::from_der(der) {
            Ok((_, root)) if depth > 0 && root.subject().as_raw() == root.issuer().as_raw() => {
                Verdict::Pass
            }
            Ok((_, certificate)) => rule(&certificate),
            Err(error) => Verdict::NotAssessed(format!("cannot read a certificate: {error}")),
        });
    verdicts.find(|verdict| *verdict != Verdict::Pass).unwrap_or(Verdict::Pass)
}

fn key_verdict(certificate: &X509Certificate<'_>) -> Verdict {
    let subject = certificate.subject();
    let algorithm = &certificate.public_key().algorithm.algorithm;
    let (kind, bits, minimum) = match certificate.public_key().parsed() {
        Ok(PublicKey::RSA(key)) => {
            let bytes = key.modulus.iter().skip_while(|byte| **byte == 0).count();
            ("RSA", bytes * 8, MIN_RSA_BITS)
        }
        Ok(PublicKey::EC(point)) => ("EC", point.key_size(), MIN_EC_BITS),
        _ if [OID_SIG_ED25519, OID_SIG_ED448].contains(algorithm) => return Verdict::Pass,
        _ => {
            return Verdict::NotAssessed(format!(
                "{subject} has a key of the unknown type {algorithm}"
            ));
        }
    };
    if bits >= minimum {
        return Verdict::Pass;
    }
    Verdict::Fail(format!("the certificate {subject} has an {kind} key of {bits} bits"))
}

fn signature_verdict(certificate: &X509Certificate<'_>) -> Verdict {
    let signature = &certificate.signature_algorithm;
    let id = signature.algorithm.to_id_string();
    let hash = match SignatureAlgorithm::try_from(signature) {
        Ok(SignatureAlgorithm::RSASSA_PSS(pss)) => {
            (*pss.hash_algorithm_oid() == OID_HASH_SHA1).then_some("SHA-1")
        }
        _ => WEAK_SIGNATURES.iter().find(|(weak, _)| *weak == id).map(|(_, hash)| *hash),
    };
    hash.map_or(Verdict::Pass, |hash| {
        Verdict::Fail(format!("the certificate {} is signed with {hash}", certificate.subject()))
    })
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::pem::PemObject;

    use super::*;

    #[test]
    fn a_weak_certificate_fails_unless_it_is_the_root() {
        // From `openssl req -x509 -newkey rsa:1024 -sha1 -subj /CN=weak`.
        let weak = CertificateDer::from_pem_slice(include_bytes!("tests/weak.pem")).unwrap();
        let strong = rcgen::generate_simple_self_signed(["shop".to_owned()]).unwrap();
        let chain = [strong.cert.der().clone(), weak];
        let fail = |text| Verdict::Fail(format!("the certificate CN=weak {text}"));
        assert_eq!(chain_verdict(&chain[1..], key_verdict), fail("has an RSA key of 1024 bits"));
        assert_eq!(chain_verdict(&chain[1..], signature_verdict), fail("is signed with SHA-1"));
        assert_eq!(chain_verdict(&chain, key_verdict), Verdict::Pass);
        assert_eq!(chain_verdict(&chain, signature_verdict), Verdict::Pass);
    }

    #[test]
    fn a_server_that_rejects_every_handshake_does_not_pass() {
        assert_eq!(protocol_verdict(Ok(None), false), no_session());
        assert_eq!(chain_verdict(&[], key_verdict), no_session());
    }
}
