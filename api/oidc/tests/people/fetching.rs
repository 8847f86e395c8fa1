//! Tests of key fetching, caching and provider outages.

use std::time::Duration;

use bellwether_oidc::{Reason, Rejected};
use futures_util::future::join_all;
use serde_json::json;

use super::{
    mock::{Answer, DISCOVERY, KEYS, Mock},
    pass, provider,
    tokens::{Signer, claims},
};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(60 * 60);

#[tokio::test]
async fn a_thousand_unknown_keys_are_one_question_a_minute() {
    let signer = Signer::new("a");
    let mock = Mock::start(&[signer.public()]).await;
    let (provider, claims) = (provider(&mock.url), claims(&mock.url));
    for minute in 1..=3 {
        let tokens = (0..1_000)
            .map(|n| signer.with(&json!({"alg": "ES256", "kid": n.to_string()}), &claims));
        let tokens: Vec<String> = tokens.collect();
        let asked = join_all(tokens.iter().map(|token| provider.person(token))).await;
        assert!(asked.iter().all(|it| *it == Err(Rejected::Invalid(Reason::UnknownKey))));
        assert_eq!((mock.asked(DISCOVERY).len(), mock.asked(KEYS).len()), (minute, minute));
        provider.person(&signer.token(&claims)).await.unwrap();
        pass(MINUTE).await;
    }
}

#[tokio::test]
async fn a_new_key_counts_within_a_minute_and_a_withdrawn_one_for_an_hour() {
    let (former, new) = (Signer::new("a"), Signer::new("b"));
    let mock = Mock::start(&[former.public()]).await;
    let (provider, claims) = (provider(&mock.url), claims(&mock.url));
    let (by_former, by_new) = (former.token(&claims), new.token(&claims));
    provider.person(&by_former).await.unwrap();
    mock.publishes(&[former.public(), new.public()]);
    assert_eq!(provider.person(&by_new).await, Err(Reason::UnknownKey.into()));
    pass(MINUTE).await;
    provider.person(&by_new).await.unwrap();
    mock.publishes(&[new.public()]);
    provider.person(&by_former).await.unwrap();
    pass(HOUR).await;
    // This request is served from the cache while the keys are refreshed.
    provider.person(&by_former).await.unwrap();
    mock.until_asked(KEYS, 3).await;
    while provider.person(&by_former).await.is_ok() {
        tokio::task::yield_now().await;
    }
    assert_eq!(provider.person(&by_former).await, Err(Reason::UnknownKey.into()));
}

#[tokio::test]
async fn known_keys_count_for_a_day_without_the_provider() {
    let (known, unknown) = (Signer::new("a"), Signer::new("b"));
    let mut mock = Mock::start(&[known.public()]).await;
    let (provider, claims) = (provider(&mock.url), claims(&mock.url));
    let (by_known, by_unknown) = (known.token(&claims), unknown.token(&claims));
    provider.person(&by_known).await.unwrap();
    mock.stop().await;
    for _ in 0..23 {
        pass(HOUR).await;
        provider.person(&by_known).await.unwrap();
        let rejected = provider.person(&by_unknown).await.unwrap_err();
        assert!(matches!(rejected, Rejected::Unavailable(_)), "{rejected:?}");
    }
    pass(2 * HOUR).await;
    let rejected = provider.person(&by_known).await.unwrap_err();
    assert!(matches!(rejected, Rejected::Unavailable(_)), "{rejected:?}");
}

#[tokio::test]
async fn a_provider_that_comes_late_is_asked_again_after_seconds() {
    let signer = Signer::new("a");
    let mock = Mock::start(&[signer.public()]).await;
    mock.says(KEYS, Answer::Json(503, json!({})));
    let provider = provider(&mock.url);
    let token = signer.token(&claims(&mock.url));
    for _ in 0..2 {
        let rejected = provider.person(&token).await.unwrap_err();
        assert!(rejected.to_string().contains("503"), "{rejected}");
    }
    assert_eq!(mock.asked(KEYS).len(), 1);
    mock.publishes(&[signer.public()]);
    pass(Duration::from_secs(5)).await;
    provider.person(&token).await.unwrap();
}

#[tokio::test]
async fn answers_without_an_end_are_cut_off() {
    let signer = Signer::new("a");
    let mock = Mock::start(&[signer.public()]).await;
    let token = signer.token(&claims(&mock.url));
    mock.says(KEYS, Answer::Endless);
    let rejected = provider(&mock.url).person(&token).await.unwrap_err();
    assert!(rejected.to_string().contains("larger than 1 MiB"), "{rejected}");
    mock.says(KEYS, Answer::Never);
    let provider = provider(&mock.url);
    let waiting = tokio::spawn(async move { provider.person(&token).await });
    mock.until_asked(KEYS, 2).await;
    // From here on, the clock advances whenever the runtime is idle.
    tokio::time::pause();
    let began = tokio::time::Instant::now();
    let rejected = waiting.await.unwrap().unwrap_err();
    assert!(rejected.to_string().contains("timed out"), "{rejected}");
    assert!(began.elapsed() < Duration::from_secs(11));
}

#[tokio::test]
async fn nobody_else_is_asked_or_believed() {
    let signer = Signer::new("a");
    let (mock, other) =
        (Mock::start(&[signer.public()]).await, Mock::start(&[signer.public()]).await);
    let token = signer.token(&claims(&mock.url));
    mock.says(KEYS, Answer::SendOn(format!("{}{KEYS}", other.url)));
    let rejected = provider(&mock.url).person(&token).await.unwrap_err();
    assert!(rejected.to_string().contains("not followed"), "{rejected}");
    assert!(other.asked(KEYS).is_empty());
    mock.says(DISCOVERY, Answer::Json(200, other.metadata()));
    let rejected = provider(&mock.url).person(&token).await.unwrap_err();
    assert!(matches!(rejected, Rejected::Misconfigured(_)), "{rejected:?}");
    let text = rejected.to_string();
    assert!(text.contains(&mock.url) && text.contains(&other.url), "{text}");
    assert!(other.asked(KEYS).is_empty());
}
