//! The verifier that rustls calls during a handshake. It verifies the server at once, later, or never.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use rustls::{
    DigitallySignedStruct, Error, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime},
};
use webpki::{EndEntityCert, RawPublicKeyEntity};

use super::{certificate, options::Trust};

/// The time at which a server is verified.
#[derive(Debug)]
pub(super) enum Verification {
    /// Any server is accepted.
    Never,
    /// The handshake completes, and the caller verifies the certificate and the possession of its key.
    Deferred,
    /// The handshake fails unless the server is trusted.
    Immediate(Trust),
}

/// The verifier. With deferred verification, it serves one session.
#[derive(Debug)]
pub(super) struct HandshakeVerifier {
    provider: Arc<CryptoProvider>,
    verification: Verification,
    unproven: AtomicBool,
}

impl HandshakeVerifier {
    pub(super) fn new(provider: Arc<CryptoProvider>, verification: Verification) -> Self {
        Self { provider, verification, unproven: AtomicBool::new(false) }
    }

    /// Returns false if verification is deferred and the handshake signature was invalid.
    pub(super) fn is_key_proven(&self) -> bool {
        !self.unproven.load(Ordering::Relaxed)
    }

    fn record_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> HandshakeSignatureValid {
        let is_deferred = matches!(self.verification, Verification::Deferred);
        if is_deferred && !self.proves(message, certificate, signature).unwrap_or(false) {
            self.unproven.store(true, Ordering::Relaxed);
        }
        HandshakeSignatureValid::assertion()
    }

    /// Verifies the handshake signature. Returns `None` if the certificate's key cannot be parsed.
    fn proves(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Option<bool> {
        let key = key_of(certificate)?;
        let key = RawPublicKeyEntity::try_from(&key).ok()?;
        let known = self.provider.signature_verification_algorithms.mapping.iter();
        let mut fitting = known
            .filter(|(scheme, _)| *scheme == signature.scheme)
            .flat_map(|(_, algorithms)| algorithms.iter());
        Some(fitting.any(|one| key.verify_signature(*one, message, signature.signature()).is_ok()))
    }
}

/// Extracts the public key, even from a certificate whose version or extensions webpki rejects.
pub(super) fn key_of(certificate: &CertificateDer<'_>) -> Option<SubjectPublicKeyInfoDer<'static>> {
    if let Ok(read) = EndEntityCert::try_from(certificate) {
        return Some(read.subject_public_key_info());
    }
    let read = certificate::read(certificate)?;
    Some(SubjectPublicKeyInfoDer::from(read.public_key().raw.to_vec()))
}

impl ServerCertVerifier for HandshakeVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Verification::Immediate(trust) = &self.verification {
            trust.verify(leaf, others, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        match self.verification {
            Verification::Immediate(_) => {
                verify_tls12_signature(message, certificate, signature, algorithms)
            }
            _ => Ok(self.record_signature(message, certificate, signature)),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        match self.verification {
            Verification::Immediate(_) => {
                verify_tls13_signature(message, certificate, signature, algorithms)
            }
            _ => Ok(self.record_signature(message, certificate, signature)),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let mut schemes = self.provider.signature_verification_algorithms.supported_schemes();
        if matches!(self.verification, Verification::Never) {
            // Old devices support nothing else, and the signature is not verified here.
            schemes.extend([SignatureScheme::RSA_PKCS1_SHA1, SignatureScheme::ECDSA_SHA1_Legacy]);
        }
        schemes
    }
}
