//! Tests of key fetching, caching and provider outages.

use std::time::Duration;

use bellwether_oidc::{AuthError, InvalidCredentials};
use futures_util::future::join_all;
use serde_json::json;

use super::{
    advance_clock,
    mock::{DISCOVERY, KEYS, Mock, MockResponse},
    provider,
    tokens::{Signer, claims},
};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(60 * 60);

#[tokio::test]
async fn unknown_keys_cause_one_fetch_per_minute() {
    let signer = Signer::new("a");
    let mock = Mock::start(&[signer.public()]).await;
    let (provider, claims) = (provider(&mock.url), claims(&mock.url));
    for minute in 1..=3 {
        let tokens = (0..1_000).map(|n| {
            signer.token_with_header(&json!({"alg": "ES256", "kid": n.to_string()}), &claims)
        });
        let tokens: Vec<String> = tokens.collect();
        let results = join_all(tokens.iter().map(|token| provider.authenticate(token))).await;
        assert!(
            results.iter().all(|it| *it == Err(AuthError::Invalid(InvalidCredentials::UnknownKey)))
        );
        assert_eq!((mock.requests(DISCOVERY).len(), mock.requests(KEYS).len()), (minute, minute));
        provider.authenticate(&signer.token(&claims)).await.unwrap();
        advance_clock(MINUTE).await;
    }
}

#[tokio::test]
async fn new_key_is_accepted_within_a_minute_and_withdrawn_key_for_an_hour() {
    let (previous, new) = (Signer::new("a"), Signer::new("b"));
    let mock = Mock::start(&[previous.public()]).await;
    let (provider, claims) = (provider(&mock.url), claims(&mock.url));
    let (by_former, by_new) = (previous.token(&claims), new.token(&claims));
    provider.authenticate(&by_former).await.unwrap();
    mock.publish_keys(&[previous.public(), new.public()]);
    assert_eq!(provider.authenticate(&by_new).await, Err(InvalidCredentials::UnknownKey.into()));
    advance_clock(MINUTE).await;
    provider.authenticate(&by_new).await.unwrap();
    mock.publish_keys(&[new.public()]);
    provider.authenticate(&by_former).await.unwrap();
    advance_clock(HOUR).await;
    // This request is served from the cache while the keys are refreshed.
    provider.authenticate(&by_former).await.unwrap();
    mock.wait_for_requests(KEYS, 3).await;
    while provider.authenticate(&by_former).await.is_ok() {
        tokio::task::yield_now().await;
    }
    assert_eq!(provider.authenticate(&by_former).await, Err(InvalidCredentials::UnknownKey.into()));
}

#[tokio::test]
async fn cached_keys_are_used_for_a_day_during_an_outage() {
    let (known, unknown) = (Signer::new("a"), Signer::new("b"));
    let mut mock = Mock::start(&[known.public()]).await;
    let (provider, claims) = (provider(&mock.url), claims(&mock.url));
    let (by_known, by_unknown) = (known.token(&claims), unknown.token(&claims));
    provider.authenticate(&by_known).await.unwrap();
    mock.stop().await;
    for _ in 0..23 {
        advance_clock(HOUR).await;
        provider.authenticate(&by_known).await.unwrap();
        let auth_error = provider.authenticate(&by_unknown).await.unwrap_err();
        assert!(matches!(auth_error, AuthError::Unavailable(_)), "{auth_error:?}");
    }
    advance_clock(2 * HOUR).await;
    let auth_error = provider.authenticate(&by_known).await.unwrap_err();
    assert!(matches!(auth_error, AuthError::Unavailable(_)), "{auth_error:?}");
}

#[tokio::test]
async fn failed_first_fetch_is_retried_after_seconds() {
    let signer = Signer::new("a");
    let mock = Mock::start(&[signer.public()]).await;
    mock.set_response(KEYS, MockResponse::Json(503, json!({})));
    let provider = provider(&mock.url);
    let token = signer.token(&claims(&mock.url));
    for _ in 0..2 {
        let auth_error = provider.authenticate(&token).await.unwrap_err();
        assert!(auth_error.to_string().contains("503"), "{auth_error}");
    }
    assert_eq!(mock.requests(KEYS).len(), 1);
    mock.publish_keys(&[signer.public()]);
    advance_clock(Duration::from_secs(5)).await;
    provider.authenticate(&token).await.unwrap();
}

#[tokio::test]
async fn responses_are_limited_in_size_and_time() {
    let signer = Signer::new("a");
    let mock = Mock::start(&[signer.public()]).await;
    let token = signer.token(&claims(&mock.url));
    mock.set_response(KEYS, MockResponse::Endless);
    let auth_error = provider(&mock.url).authenticate(&token).await.unwrap_err();
    assert!(auth_error.to_string().contains("larger than 1 MiB"), "{auth_error}");
    mock.set_response(KEYS, MockResponse::Never);
    let provider = provider(&mock.url);
    let waiting = tokio::spawn(async move { provider.authenticate(&token).await });
    mock.wait_for_requests(KEYS, 2).await;
    // From here on, the clock advances whenever the runtime is idle.
    tokio::time::pause();
    let began = tokio::time::Instant::now();
    let auth_error = waiting.await.unwrap().unwrap_err();
    assert!(auth_error.to_string().contains("timed out"), "{auth_error}");
    assert!(began.elapsed() < Duration::from_secs(11));
}

#[tokio::test]
async fn redirects_and_other_issuers_are_not_trusted() {
    let signer = Signer::new("a");
    let (mock, other) =
        (Mock::start(&[signer.public()]).await, Mock::start(&[signer.public()]).await);
    let token = signer.token(&claims(&mock.url));
    mock.set_response(KEYS, MockResponse::Redirect(format!("{}{KEYS}", other.url)));
    let auth_error = provider(&mock.url).authenticate(&token).await.unwrap_err();
    assert!(auth_error.to_string().contains("not followed"), "{auth_error}");
    assert!(other.requests(KEYS).is_empty());
    mock.set_response(DISCOVERY, MockResponse::Json(200, other.metadata()));
    let auth_error = provider(&mock.url).authenticate(&token).await.unwrap_err();
    assert!(matches!(auth_error, AuthError::Misconfigured(_)), "{auth_error:?}");
    let text = auth_error.to_string();
    assert!(text.contains(&mock.url) && text.contains(&other.url), "{text}");
    assert!(other.requests(KEYS).is_empty());
}
