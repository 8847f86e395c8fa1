//! Helpers that build valid and invalid tokens, and their signing keys.

use std::{
    sync::LazyLock,
    time::{SystemTime, UNIX_EPOCH},
};

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, EncodingKey, crypto::sign, jwk::Jwk};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_RSA_SHA256, RsaKeySize};
use serde_json::{Value, json};

/// Offset of the key within PKCS #8, for 2048-bit RSA keys.
const RSA_KEY_OFFSET: usize = 26;

/// Shared between tests, because it is slow to generate.
static RSA: LazyLock<EncodingKey> = LazyLock::new(|| {
    let key = KeyPair::generate_rsa_for(&PKCS_RSA_SHA256, RsaKeySize::_2048).unwrap();
    EncodingKey::from_rsa_der(&key.serialize_der()[RSA_KEY_OFFSET..])
});

/// A signing key with a key id.
pub(crate) struct Signer {
    name: &'static str,
    key: EncodingKey,
    algorithm: Algorithm,
}

impl Signer {
    pub(crate) fn new(name: &'static str) -> Self {
        let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap();
        let key = EncodingKey::from_ec_der(&pair.serialize_der());
        Self { name, key, algorithm: Algorithm::ES256 }
    }

    /// Returns an RS256 signer, as most providers use.
    pub(crate) fn rsa(name: &'static str) -> Self {
        Self { name, key: RSA.clone(), algorithm: Algorithm::RS256 }
    }

    /// Returns the public key as a JWK.
    pub(crate) fn public(&self) -> Value {
        let mut key =
            serde_json::to_value(Jwk::from_encoding_key(&self.key, self.algorithm).unwrap())
                .unwrap();
        key["kid"] = json!(self.name);
        key["use"] = json!("sig");
        key
    }

    pub(crate) fn header(&self) -> Value {
        json!({"alg": self.algorithm, "kid": self.name, "typ": "JWT"})
    }

    pub(crate) fn token(&self, claims: &Value) -> String {
        self.token_with_header(&self.header(), claims)
    }

    /// Signs a token with an arbitrary header.
    pub(crate) fn token_with_header(&self, header: &Value, claims: &Value) -> String {
        let message = message(header, claims);
        let signature = sign(message.as_bytes(), &self.key, self.algorithm).unwrap();
        format!("{message}.{signature}")
    }
}

/// Builds a token signed with a shared secret, or unsigned if the secret is empty.
pub(crate) fn hmac_token(header: &Value, claims: &Value, secret: &[u8]) -> String {
    let message = message(header, claims);
    let signature = EncodingKey::from_secret(secret)
        .map(|key| sign(message.as_bytes(), &key, Algorithm::HS256).unwrap())
        .unwrap_or_default();
    format!("{message}.{signature}")
}

fn message(header: &Value, claims: &Value) -> String {
    [header, claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".")
}

/// Returns claims that are valid for five minutes.
pub(crate) fn claims(issuer: &str) -> Value {
    json!({
        "iss": issuer,
        "sub": "248289761001",
        "aud": "bellwether",
        "iat": seconds(0),
        "exp": seconds(300),
        "name": "An operator",
        "groups": ["operators", "everybody"],
    })
}

/// Returns the default claims with `changes` applied; null removes a claim.
pub(crate) fn claims_with(issuer: &str, changes: &Value) -> Value {
    let mut claims = claims(issuer);
    for (name, value) in changes.as_object().unwrap() {
        claims[name] = value.clone();
    }
    claims.as_object_mut().unwrap().retain(|_, value| !value.is_null());
    claims
}

/// Returns the Unix time `from_now` seconds from now.
pub(crate) fn seconds(from_now: i64) -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    i64::try_from(now).unwrap() + from_now
}
