//! Tests of which tokens are accepted, and of the reasons for rejection.

use std::time::{Duration, UNIX_EPOCH};

use bellwether_oidc::{AuthError, InvalidCredentials, Provider, Settings};
use serde_json::{Value, json};

use super::{
    mock::{KEYS, Mock},
    provider, settings,
    tokens::{Signer, claims, claims_with, hmac_token, seconds},
};

/// Starts a mock with one key, and a client for it.
async fn setup() -> (Mock, Signer, Provider) {
    let signer = Signer::new("a");
    let mock = Mock::start(&[signer.public()]).await;
    let provider = provider(&mock.url);
    (mock, signer, provider)
}

async fn rejection_reason(provider: &Provider, token: &str) -> InvalidCredentials {
    match provider.authenticate(token).await {
        Err(AuthError::Invalid(invalid_credentials)) => invalid_credentials,
        other => panic!("{other:?} for {token}"),
    }
}

#[tokio::test]
async fn valid_token_identifies_its_user() {
    let (mock, signer, provider) = setup().await;
    let claims = claims(&mock.url);
    let person = provider.authenticate(&signer.token(&claims)).await.unwrap();
    assert_eq!((&*person.issuer, &*person.subject), (&*mock.url, "248289761001"));
    assert_eq!(person.name.as_deref(), Some("An operator"));
    assert_eq!(person.groups, ["operators", "everybody"]);
    let end = UNIX_EPOCH + Duration::from_secs(claims["exp"].as_u64().unwrap() + 60);
    assert_eq!(person.expires_at, end);
}

#[tokio::test]
async fn supported_keys_verify_and_others_are_ignored() {
    let (rsa, ec) = (Signer::rsa("r"), Signer::new("e"));
    let secret = json!({"kty": "oct", "kid": "s", "k": "c2VjcmV0", "alg": "HS256"});
    let strange = json!({"kty": "AKP", "kid": 7});
    let mut nameless = ec.public();
    nameless.as_object_mut().unwrap().remove("kid");
    let mock = Mock::start(&[secret, strange, rsa.public(), nameless]).await;
    let provider = provider(&mock.url);
    for token in [
        rsa.token(&claims(&mock.url)),
        ec.token(&claims(&mock.url)),
        rsa.token_with_header(&json!({"alg": "RS256"}), &claims(&mock.url)),
        rsa.token_with_header(
            &json!({"alg": "RS256", "kid": "r", "typ": "at+jwt"}),
            &claims(&mock.url),
        ),
    ] {
        provider.authenticate(&token).await.unwrap();
    }
}

#[tokio::test]
async fn clocks_may_differ_by_half_a_minute_but_not_by_five() {
    let (mock, signer, provider) = setup().await;
    let token = |changes: Value| signer.token(&claims_with(&mock.url, &changes));
    for good in [
        json!({"exp": seconds(-30)}),
        json!({"iat": seconds(30), "nbf": seconds(30)}),
        json!({"iat": null}),
    ] {
        provider.authenticate(&token(good)).await.unwrap();
    }
    assert_eq!(
        rejection_reason(&provider, &token(json!({"exp": seconds(-300)}))).await,
        InvalidCredentials::Expired
    );
    for early in ["iat", "nbf"] {
        let token = token(json!({early: seconds(300)}));
        assert_eq!(
            rejection_reason(&provider, &token).await,
            InvalidCredentials::NotYetValid,
            "{early}"
        );
    }
    for endless in [json!(null), json!("never"), json!(-1), json!(1e300)] {
        let token = token(json!({"exp": endless}));
        assert_eq!(
            rejection_reason(&provider, &token).await,
            InvalidCredentials::Malformed,
            "{endless}"
        );
    }
}

#[tokio::test]
async fn forged_or_corrupted_token_is_rejected() {
    let (mock, signer, provider) = setup().await;
    let token = signer.token(&claims(&mock.url));
    provider.authenticate(&token).await.unwrap();
    let forged = Signer::new("a").token(&claims(&mock.url));
    assert_eq!(rejection_reason(&provider, &forged).await, InvalidCredentials::Signature);
    let admin = signer.token(&claims_with(&mock.url, &json!({"groups": ["admins"]})));
    let (claimed, _) = admin.rsplit_once('.').unwrap();
    let (_, signature) = token.rsplit_once('.').unwrap();
    assert_eq!(
        rejection_reason(&provider, &format!("{claimed}.{signature}")).await,
        InvalidCredentials::Signature
    );
    for length in 0..token.len() {
        let invalid_credentials = rejection_reason(&provider, &token[..length]).await;
        assert!(
            matches!(
                invalid_credentials,
                InvalidCredentials::Malformed | InvalidCredentials::Signature
            ),
            "{length}: {invalid_credentials:?}"
        );
    }
    for junk in ["..", "a.b.c", "é.é.é", &format!("{token}.a"), &format!("{token} ")] {
        let invalid_credentials = rejection_reason(&provider, junk).await;
        assert!(
            matches!(
                invalid_credentials,
                InvalidCredentials::Malformed | InvalidCredentials::Signature
            ),
            "{junk}: {invalid_credentials:?}"
        );
    }
    assert_eq!(mock.requests(KEYS).len(), 1);
}

#[tokio::test]
async fn unsigned_and_hmac_tokens_are_rejected() {
    let signer = Signer::rsa("a");
    let mock = Mock::start(&[signer.public()]).await;
    let (provider, claims) = (provider(&mock.url), claims(&mock.url));
    for none in ["none", "None", "", "HS257"] {
        let token = hmac_token(&json!({"alg": none, "kid": "a"}), &claims, b"");
        assert_eq!(
            rejection_reason(&provider, &token).await,
            InvalidCredentials::Algorithm,
            "{none}"
        );
    }
    // The public key must not be usable as an HMAC secret.
    let public = signer.public();
    for secret in [public["n"].to_string(), public.to_string()] {
        let token = hmac_token(&json!({"alg": "HS256", "kid": "a"}), &claims, secret.as_bytes());
        assert_eq!(rejection_reason(&provider, &token).await, InvalidCredentials::Algorithm);
    }
}

#[tokio::test]
async fn key_is_valid_only_for_its_own_algorithms() {
    let (rsa, ec) = (Signer::rsa("r"), Signer::new("e"));
    let mock = Mock::start(&[rsa.public(), ec.public()]).await;
    let (provider, claims) = (provider(&mock.url), claims(&mock.url));
    for token in [
        ec.token_with_header(&json!({"alg": "ES256", "kid": "r"}), &claims),
        rsa.token_with_header(&json!({"alg": "RS256", "kid": "e"}), &claims),
        // The key is published for RS256.
        rsa.token_with_header(&json!({"alg": "PS256", "kid": "r"}), &claims),
    ] {
        assert_eq!(rejection_reason(&provider, &token).await, InvalidCredentials::Signature);
    }
}

#[tokio::test]
async fn audience_and_issuer_are_validated() {
    let (mock, signer, provider) = setup().await;
    let token = |changes: Value| signer.token(&claims_with(&mock.url, &changes));
    for ours in
        [json!({"aud": ["bellwether"]}), json!({"aud": ["bellwether", "b"], "azp": "bellwether"})]
    {
        provider.authenticate(&token(ours)).await.unwrap();
    }
    for others in [
        json!({"aud": "b"}),
        json!({"aud": null}),
        json!({"aud": []}),
        json!({"aud": {"bellwether": "bellwether"}}),
        json!({"aud": ["bellwether", "b"]}),
        json!({"aud": ["bellwether", "b"], "azp": "b"}),
        json!({"aud": ["b", "c"], "azp": "bellwether"}),
    ] {
        assert_eq!(
            rejection_reason(&provider, &token(others.clone())).await,
            InvalidCredentials::Audience,
            "{others}"
        );
    }
    let also = Settings { also_audiences: vec!["b".to_owned()], ..settings(&mock.url) };
    let also = Provider::new(also).unwrap();
    also.authenticate(&token(json!({"aud": "b"}))).await.unwrap();
    for others in [
        json!("https://other.example"),
        json!(format!("{}/", mock.url)),
        json!([mock.url]),
        json!(null),
    ] {
        assert_eq!(
            rejection_reason(&provider, &token(json!({"iss": others}))).await,
            InvalidCredentials::Issuer,
            "{others}"
        );
    }
}

#[tokio::test]
async fn token_without_subject_and_logout_token_are_rejected() {
    let (mock, signer, provider) = setup().await;
    for subject in [json!(null), json!(""), json!(7)] {
        let token = signer.token(&claims_with(&mock.url, &json!({"sub": subject})));
        assert_eq!(
            rejection_reason(&provider, &token).await,
            InvalidCredentials::Malformed,
            "{subject}"
        );
    }
    // A logout token.
    let header = json!({"alg": "ES256", "kid": "a", "typ": "logout+jwt"});
    let token = signer.token_with_header(&header, &claims(&mock.url));
    assert_eq!(rejection_reason(&provider, &token).await, InvalidCredentials::Malformed);
}

#[tokio::test]
async fn missing_groups_differ_from_group_overage() {
    let (mock, signer, provider) = setup().await;
    let alone = signer.token(&claims_with(&mock.url, &json!({"groups": null})));
    assert!(provider.authenticate(&alone).await.unwrap().groups.is_empty());
    let claims =
        claims_with(&mock.url, &json!({"groups": null, "_claim_names": {"groups": "src1"}}));
    let auth_error = provider.authenticate(&signer.token(&claims)).await.unwrap_err();
    assert_eq!(auth_error, AuthError::GroupOverage);
    assert!(auth_error.to_string().contains("assigned to this application"), "{auth_error}");
    // A forged token must not trigger this message.
    assert_eq!(
        rejection_reason(&provider, &Signer::new("a").token(&claims)).await,
        InvalidCredentials::Signature
    );
}

#[tokio::test]
async fn invalid_token_is_rejected_without_fetching_keys() {
    let (mock, signer, provider) = setup().await;
    let long = signer.token(&claims_with(&mock.url, &json!({"groups": ["a".repeat(12 << 10)]})));
    assert!(long.len() > 16 << 10);
    assert_eq!(rejection_reason(&provider, &long).await, InvalidCredentials::TooLong);
    let expired = signer.token(&claims_with(&mock.url, &json!({"exp": seconds(-300)})));
    assert_eq!(rejection_reason(&provider, &expired).await, InvalidCredentials::Expired);
    assert!(mock.requests(KEYS).is_empty());
}
