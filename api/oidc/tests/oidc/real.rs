//! Browser sign-in against a certified provider (`scripts/components oidc-provider`).

use std::time::{Duration, SystemTime};

use bellwether_oidc::{AuthError, Callback, InvalidCredentials, PendingSignIn, Provider, Settings};
use harness::{
    control::skip,
    identity::{Browser, IdentityProvider},
};
use serde_json::Value;
use url::{Url, form_urlencoded};

use super::{advance_clock, settings};

const REDIRECT_URI: &str = "http://127.0.0.1:4711/auth/callback";

struct Fixture {
    real: IdentityProvider,
    settings: Settings,
    back: Url,
    _directory: tempfile::TempDir,
}

/// Starts the provider. Reports a skip and returns `None` if it is not available on this machine.
async fn setup(name: &str) -> Option<Fixture> {
    let program = match IdentityProvider::available().await {
        Ok(program) => program,
        Err(reason) => {
            skip(name, &reason.to_string());
            return None;
        }
    };
    let real = IdentityProvider::start(&program, "http://127.0.0.1/auth/callback").await.unwrap();
    let directory = tempfile::tempdir().unwrap();
    let secret = directory.path().join("secret");
    std::fs::write(&secret, IdentityProvider::CLIENT_SECRET).unwrap();
    let settings = Settings { client_secret_file: Some(secret), ..settings(real.issuer()) };
    Some(Fixture { real, settings, back: REDIRECT_URI.parse().unwrap(), _directory: directory })
}

impl Fixture {
    fn provider(&self) -> Provider {
        Provider::new(self.settings.clone()).unwrap()
    }

    /// Signs in to `account` and returns the callback parameters.
    async fn callback(&self, begun: &PendingSignIn, account: &str) -> Callback {
        let mut browser = Browser::new().unwrap();
        let back = browser.sign_in(&begun.url, account, &self.back).await.unwrap();
        let found = |name: &str| {
            back.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
        };
        Callback {
            state: found("state"),
            code: found("code"),
            iss: found("iss"),
            ..Callback::default()
        }
    }

    /// Obtains an ID token the way a command-line tool with its own sign-in would.
    async fn id_token(&self, account: &str) -> String {
        // Use a separate `Provider`, so that the cache of the one under test is not filled.
        let begun = self.provider().begin(&self.back).await.unwrap();
        let callback = self.callback(&begun, account).await;
        let secrets = serde_json::to_value(&begun.secrets).unwrap();
        let form = form_urlencoded::Serializer::new(String::new())
            .append_pair("grant_type", "authorization_code")
            .append_pair("code", &callback.code.unwrap())
            .append_pair("redirect_uri", REDIRECT_URI)
            .append_pair("code_verifier", secrets["verifier"].as_str().unwrap())
            .append_pair("client_id", IdentityProvider::CLIENT_ID)
            .append_pair("client_secret", IdentityProvider::CLIENT_SECRET)
            .finish();
        let http = reqwest::Client::builder().no_proxy().build().unwrap();
        let requested = http.post(format!("{}/token", self.real.issuer())).body(form);
        let requested =
            requested.header("content-type", "application/x-www-form-urlencoded").send().await;
        let response: Value = requested.unwrap().json().await.unwrap();
        response["id_token"].as_str().unwrap_or_else(|| panic!("{response}")).to_owned()
    }
}

#[tokio::test]
#[ignore = "needs an OpenID provider; run `make test-integration AREA=oidc`"]
async fn integration_oidc_user_signs_in() {
    let Some(fixture) = setup("oidc::user_signs_in").await else { return };
    let provider = fixture.provider();
    let begun = provider.begin(&fixture.back).await.unwrap();
    let callback = fixture.callback(&begun, "operator").await;
    let person = provider.finish(&begun.secrets, &fixture.back, &callback).await.unwrap();
    assert_eq!((&*person.issuer, &*person.subject), (fixture.real.issuer(), "operator"));
    assert_eq!(person.name.as_deref(), Some("The operator"));
    assert_eq!(person.groups, ["operators", "everybody"]);
    assert!(person.expires_at > SystemTime::now());
    // A code can be used only once.
    let again = provider.finish(&begun.secrets, &fixture.back, &callback).await.unwrap_err();
    assert!(matches!(again, AuthError::Invalid(InvalidCredentials::Denied(_))), "{again:?}");
    assert!(!again.to_string().contains(&callback.code.unwrap()), "{again}");
    let begun = provider.begin(&fixture.back).await.unwrap();
    let callback = fixture.callback(&begun, "guest").await;
    let person = provider.finish(&begun.secrets, &fixture.back, &callback).await.unwrap();
    assert_eq!((&*person.subject, person.groups.len()), ("guest", 0));
}

#[tokio::test]
#[ignore = "needs an OpenID provider; run `make test-integration AREA=oidc`"]
async fn integration_oidc_tokens_stay_valid_during_key_rotation_and_outage() {
    let Some(mut fixture) = setup("oidc::tokens_stay_valid_during_key_rotation").await else {
        return;
    };
    let provider = fixture.provider();
    let previous = fixture.id_token("viewer").await;
    assert_eq!(provider.authenticate(&previous).await.unwrap().groups, ["viewers", "everybody"]);
    fixture.real.rotate_keys().await.unwrap();
    let new = fixture.id_token("admin").await;
    assert_eq!(provider.authenticate(&new).await, Err(InvalidCredentials::UnknownKey.into()));
    advance_clock(Duration::from_secs(60)).await;
    assert_eq!(provider.authenticate(&new).await.unwrap().subject, "admin");
    assert_eq!(provider.authenticate(&previous).await.unwrap().subject, "viewer");

    fixture.real.rotate_keys().await.unwrap();
    let newest = fixture.id_token("admin").await;
    fixture.real.kill().unwrap();
    advance_clock(Duration::from_secs(60)).await;
    let auth_error = provider.authenticate(&newest).await.unwrap_err();
    assert!(matches!(auth_error, AuthError::Unavailable(_)), "{auth_error:?}");
    assert_eq!(provider.authenticate(&new).await.unwrap().subject, "admin");
    let begun = provider.begin(&fixture.back).await.unwrap();
    let callback = Callback {
        state: begun
            .url
            .query_pairs()
            .find(|(key, _)| key == "state")
            .map(|(_, state)| state.into()),
        code: Some("a".to_owned()),
        iss: Some(fixture.real.issuer().to_owned()),
        ..Callback::default()
    };
    let auth_error = provider.finish(&begun.secrets, &fixture.back, &callback).await.unwrap_err();
    assert!(matches!(auth_error, AuthError::Unavailable(_)), "{auth_error:?}");
}
