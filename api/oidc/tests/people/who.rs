//! Tests of which tokens are accepted, and of the reasons for rejection.

use std::time::{Duration, UNIX_EPOCH};

use bellwether_oidc::{Provider, Reason, Rejected, Settings};
use serde_json::{Value, json};

use super::{
    mock::{KEYS, Mock},
    provider, settings,
    tokens::{Signer, but, by_secret, claims, seconds},
};

/// Starts a mock with one key, and a client for it.
async fn begin() -> (Mock, Signer, Provider) {
    let signer = Signer::new("a");
    let mock = Mock::start(&[signer.public()]).await;
    let provider = provider(&mock.url);
    (mock, signer, provider)
}

async fn refused(provider: &Provider, token: &str) -> Reason {
    match provider.person(token).await {
        Err(Rejected::Invalid(reason)) => reason,
        other => panic!("{other:?} for {token}"),
    }
}

#[tokio::test]
async fn a_token_says_who_has_sent_it() {
    let (mock, signer, provider) = begin().await;
    let claims = claims(&mock.url);
    let person = provider.person(&signer.token(&claims)).await.unwrap();
    assert_eq!((&*person.issuer, &*person.subject), (&*mock.url, "248289761001"));
    assert_eq!(person.name.as_deref(), Some("An operator"));
    assert_eq!(person.groups, ["operators", "everybody"]);
    let end = UNIX_EPOCH + Duration::from_secs(claims["exp"].as_u64().unwrap() + 60);
    assert_eq!(person.expires_at, end);
}

#[tokio::test]
async fn keys_of_all_kinds_verify_and_others_are_passed_over() {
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
        rsa.with(&json!({"alg": "RS256"}), &claims(&mock.url)),
        rsa.with(&json!({"alg": "RS256", "kid": "r", "typ": "at+jwt"}), &claims(&mock.url)),
    ] {
        provider.person(&token).await.unwrap();
    }
}

#[tokio::test]
async fn clocks_may_differ_by_half_a_minute_but_not_by_five() {
    let (mock, signer, provider) = begin().await;
    let token = |changes: Value| signer.token(&but(&mock.url, &changes));
    for good in [
        json!({"exp": seconds(-30)}),
        json!({"iat": seconds(30), "nbf": seconds(30)}),
        json!({"iat": null}),
    ] {
        provider.person(&token(good)).await.unwrap();
    }
    assert_eq!(refused(&provider, &token(json!({"exp": seconds(-300)}))).await, Reason::Expired);
    for early in ["iat", "nbf"] {
        let token = token(json!({early: seconds(300)}));
        assert_eq!(refused(&provider, &token).await, Reason::NotYetValid, "{early}");
    }
    for endless in [json!(null), json!("never"), json!(-1), json!(1e300)] {
        let token = token(json!({"exp": endless}));
        assert_eq!(refused(&provider, &token).await, Reason::Malformed, "{endless}");
    }
}

#[tokio::test]
async fn a_forged_or_damaged_token_is_nobodys() {
    let (mock, signer, provider) = begin().await;
    let token = signer.token(&claims(&mock.url));
    provider.person(&token).await.unwrap();
    let forged = Signer::new("a").token(&claims(&mock.url));
    assert_eq!(refused(&provider, &forged).await, Reason::Signature);
    let admin = signer.token(&but(&mock.url, &json!({"groups": ["admins"]})));
    let (claimed, _) = admin.rsplit_once('.').unwrap();
    let (_, signature) = token.rsplit_once('.').unwrap();
    assert_eq!(refused(&provider, &format!("{claimed}.{signature}")).await, Reason::Signature);
    for length in 0..token.len() {
        let reason = refused(&provider, &token[..length]).await;
        assert!(matches!(reason, Reason::Malformed | Reason::Signature), "{length}: {reason:?}");
    }
    for junk in ["..", "a.b.c", "é.é.é", &format!("{token}.a"), &format!("{token} ")] {
        let reason = refused(&provider, junk).await;
        assert!(matches!(reason, Reason::Malformed | Reason::Signature), "{junk}: {reason:?}");
    }
    assert_eq!(mock.asked(KEYS).len(), 1);
}

#[tokio::test]
async fn only_a_private_key_signs() {
    let signer = Signer::rsa("a");
    let mock = Mock::start(&[signer.public()]).await;
    let (provider, claims) = (provider(&mock.url), claims(&mock.url));
    for none in ["none", "None", "", "HS257"] {
        let token = by_secret(&json!({"alg": none, "kid": "a"}), &claims, b"");
        assert_eq!(refused(&provider, &token).await, Reason::Algorithm, "{none}");
    }
    // The public key must not be usable as an HMAC secret.
    let public = signer.public();
    for secret in [public["n"].to_string(), public.to_string()] {
        let token = by_secret(&json!({"alg": "HS256", "kid": "a"}), &claims, secret.as_bytes());
        assert_eq!(refused(&provider, &token).await, Reason::Algorithm);
    }
}

#[tokio::test]
async fn a_key_signs_by_its_own_algorithms_alone() {
    let (rsa, ec) = (Signer::rsa("r"), Signer::new("e"));
    let mock = Mock::start(&[rsa.public(), ec.public()]).await;
    let (provider, claims) = (provider(&mock.url), claims(&mock.url));
    for token in [
        ec.with(&json!({"alg": "ES256", "kid": "r"}), &claims),
        rsa.with(&json!({"alg": "RS256", "kid": "e"}), &claims),
        // The key is published for RS256.
        rsa.with(&json!({"alg": "PS256", "kid": "r"}), &claims),
    ] {
        assert_eq!(refused(&provider, &token).await, Reason::Signature);
    }
}

#[tokio::test]
async fn a_token_counts_for_whom_it_is_meant() {
    let (mock, signer, provider) = begin().await;
    let token = |changes: Value| signer.token(&but(&mock.url, &changes));
    for ours in
        [json!({"aud": ["bellwether"]}), json!({"aud": ["bellwether", "b"], "azp": "bellwether"})]
    {
        provider.person(&token(ours)).await.unwrap();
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
        assert_eq!(refused(&provider, &token(others.clone())).await, Reason::Audience, "{others}");
    }
    let also = Settings { also_audiences: vec!["b".to_owned()], ..settings(&mock.url) };
    let also = Provider::new(also).unwrap();
    also.person(&token(json!({"aud": "b"}))).await.unwrap();
    for others in [
        json!("https://other.example"),
        json!(format!("{}/", mock.url)),
        json!([mock.url]),
        json!(null),
    ] {
        assert_eq!(
            refused(&provider, &token(json!({"iss": others}))).await,
            Reason::Issuer,
            "{others}"
        );
    }
}

#[tokio::test]
async fn a_token_that_names_nobody_is_none_of_a_person() {
    let (mock, signer, provider) = begin().await;
    for nobody in [json!(null), json!(""), json!(7)] {
        let token = signer.token(&but(&mock.url, &json!({"sub": nobody})));
        assert_eq!(refused(&provider, &token).await, Reason::Malformed, "{nobody}");
    }
    // A logout token.
    let header = json!({"alg": "ES256", "kid": "a", "typ": "logout+jwt"});
    let token = signer.with(&header, &claims(&mock.url));
    assert_eq!(refused(&provider, &token).await, Reason::Malformed);
}

#[tokio::test]
async fn groups_are_none_or_left_out() {
    let (mock, signer, provider) = begin().await;
    let alone = signer.token(&but(&mock.url, &json!({"groups": null})));
    assert!(provider.person(&alone).await.unwrap().groups.is_empty());
    let claims = but(&mock.url, &json!({"groups": null, "_claim_names": {"groups": "src1"}}));
    let rejected = provider.person(&signer.token(&claims)).await.unwrap_err();
    assert_eq!(rejected, Rejected::GroupsLeftOut);
    assert!(rejected.to_string().contains("assigned to this application"), "{rejected}");
    // A forged token must not trigger this message.
    assert_eq!(refused(&provider, &Signer::new("a").token(&claims)).await, Reason::Signature);
}

#[tokio::test]
async fn what_cannot_count_is_refused_without_a_question() {
    let (mock, signer, provider) = begin().await;
    let long = signer.token(&but(&mock.url, &json!({"groups": ["a".repeat(12 << 10)]})));
    assert!(long.len() > 16 << 10);
    assert_eq!(refused(&provider, &long).await, Reason::TooLong);
    let expired = signer.token(&but(&mock.url, &json!({"exp": seconds(-300)})));
    assert_eq!(refused(&provider, &expired).await, Reason::Expired);
    assert!(mock.asked(KEYS).is_empty());
}
