//! The provider's signing keys (RFC 7517) and signature verification.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use jsonwebtoken::{
    Algorithm, AlgorithmFamily, DecodingKey, Validation, decode,
    errors::ErrorKind,
    jwk::{AlgorithmParameters, EllipticCurve, Jwk, KeyAlgorithm, KeyOperations, PublicKeyUse},
};
use serde::Deserialize;
use serde_json::Value;

use super::{InvalidCredentials, claims::Claims};

/// The keys that verify signatures.
pub(crate) struct Keys(Vec<Key>);

/// The JWKS document.
#[derive(Deserialize)]
pub(crate) struct KeySet {
    keys: Vec<Value>,
}

struct Key {
    name: Option<String>,
    /// Algorithms that are valid for this key. All are asymmetric.
    algorithms: Vec<Algorithm>,
    key: DecodingKey,
}

/// The parts of a token's header that identify its signature.
pub(crate) struct Header {
    algorithm: Algorithm,
    key: Option<String>,
}

impl Keys {
    /// Parses a key set, skipping unsupported keys: providers also publish keys for other purposes.
    pub(crate) fn from_jwks(set: KeySet) -> Self {
        Self(set.keys.into_iter().filter_map(Key::from_jwk).collect())
    }

    /// Verifies the token's signature and returns its claims.
    pub(crate) fn verify(
        &self,
        header: &Header,
        token: &str,
    ) -> Result<Claims, InvalidCredentials> {
        let candidates = || self.0.iter().filter(|key| key.matches_id(header));
        for key in candidates().filter(|key| key.algorithms.contains(&header.algorithm)) {
            if let Some(claims) = key.verify(header.algorithm, token)? {
                return Ok(claims);
            }
        }
        let is_known = header.key.is_some() && candidates().any(|key| key.name.is_some());
        Err(if is_known { InvalidCredentials::Signature } else { InvalidCredentials::UnknownKey })
    }
}

impl Key {
    fn from_jwk(value: Value) -> Option<Self> {
        let jwk: Jwk = serde_json::from_value(value).ok()?;
        let mut algorithms = match &jwk.algorithm {
            AlgorithmParameters::RSA(_) => AlgorithmFamily::Rsa.algorithms().to_vec(),
            AlgorithmParameters::EllipticCurve(key) => match key.curve {
                EllipticCurve::P256 => vec![Algorithm::ES256],
                EllipticCurve::P384 => vec![Algorithm::ES384],
                _ => return None,
            },
            AlgorithmParameters::OctetKeyPair(key) if key.curve == EllipticCurve::Ed25519 => {
                vec![Algorithm::EdDSA]
            }
            // This includes symmetric keys, with which anyone who can read the key set could sign tokens.
            _ => return None,
        };
        if let Some(only) = jwk.common.key_algorithm {
            algorithms.retain(|algorithm| KeyAlgorithm::from(*algorithm) == only);
        }
        let key = DecodingKey::from_jwk(&jwk).ok()?;
        let common = jwk.common;
        let is_for_signatures =
            common.public_key_use.is_none_or(|it| it == PublicKeyUse::Signature)
                && common.key_operations.is_none_or(|all| all.contains(&KeyOperations::Verify));
        is_for_signatures.then_some(Self { name: common.key_id, algorithms, key })
    }

    /// Returns true if the key ids match, or if the key or the token has none.
    fn matches_id(&self, header: &Header) -> bool {
        match (&self.name, &header.key) {
            (Some(name), Some(named)) => name == named,
            _ => true,
        }
    }

    /// Returns the claims if this key signed the token.
    fn verify(
        &self,
        algorithm: Algorithm,
        token: &str,
    ) -> Result<Option<Claims>, InvalidCredentials> {
        let mut validation = Validation::new(algorithm);
        // Claims are validated in `claims.rs`, which also handles multiple audiences.
        validation.required_spec_claims.clear();
        (validation.validate_exp, validation.validate_aud) = (false, false);
        match decode(token, &self.key, &validation) {
            Ok(token) => Ok(Some(token.claims)),
            Err(error) if *error.kind() == ErrorKind::InvalidSignature => Ok(None),
            Err(_) => Err(InvalidCredentials::Malformed),
        }
    }
}

impl Header {
    /// Parses the header of a token.
    pub(crate) fn parse(token: &str) -> Result<Self, InvalidCredentials> {
        #[derive(Deserialize)]
        struct Written {
            alg: String,
            kid: Option<String>,
            typ: Option<String>,
        }
        let (header, _) = token.split_once('.').ok_or(InvalidCredentials::Malformed)?;
        let header =
            BASE64_URL_SAFE_NO_PAD.decode(header).map_err(|_| InvalidCredentials::Malformed)?;
        let header: Written =
            serde_json::from_slice(&header).map_err(|_| InvalidCredentials::Malformed)?;
        if header.typ.is_some_and(|kind| is_other_token_type(&kind)) {
            return Err(InvalidCredentials::Malformed);
        }
        let algorithm: Algorithm = header.alg.parse().map_err(|_| InvalidCredentials::Algorithm)?;
        if algorithm.family() == AlgorithmFamily::Hmac {
            return Err(InvalidCredentials::Algorithm);
        }
        Ok(Self { algorithm, key: header.kid })
    }
}

/// Returns true for explicitly typed JWTs other than access tokens. A logout token, for example, has the same issuer,
/// subject and audience as an ID token (RFC 8725, section 3.11).
fn is_other_token_type(kind: &str) -> bool {
    let kind = kind.to_ascii_lowercase();
    let kind = kind.strip_prefix("application/").unwrap_or(&kind);
    kind.ends_with("+jwt") && kind != "at+jwt"
}
