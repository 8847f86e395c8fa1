//! Browser sign-in against a certified provider (`scripts/components oidc-provider`).

use std::time::{Duration, SystemTime};

use bellwether_oidc::{Begun, Callback, Provider, Reason, Rejected, Settings};
use harness::{
    control::skip,
    identity::{Browser, IdentityProvider},
};
use serde_json::Value;
use url::{Url, form_urlencoded};

use super::{pass, settings};

const BACK: &str = "http://127.0.0.1:4711/auth/callback";

struct Scene {
    real: IdentityProvider,
    settings: Settings,
    back: Url,
    _directory: tempfile::TempDir,
}

/// Starts the provider. Reports a skip and returns `None` if it is not available on this machine.
async fn begin(name: &str) -> Option<Scene> {
    let program = match IdentityProvider::available().await {
        Ok(program) => program,
        Err(why) => {
            skip(name, &why.to_string());
            return None;
        }
    };
    let real = IdentityProvider::start(&program, "http://127.0.0.1/auth/callback").await.unwrap();
    let directory = tempfile::tempdir().unwrap();
    let secret = directory.path().join("secret");
    std::fs::write(&secret, IdentityProvider::CLIENT_SECRET).unwrap();
    let settings = Settings { client_secret_file: Some(secret), ..settings(real.issuer()) };
    Some(Scene { real, settings, back: BACK.parse().unwrap(), _directory: directory })
}

impl Scene {
    fn provider(&self) -> Provider {
        Provider::new(self.settings.clone()).unwrap()
    }

    /// Signs in to `account` and returns the callback parameters.
    async fn callback(&self, begun: &Begun, account: &str) -> Callback {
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
            .append_pair("redirect_uri", BACK)
            .append_pair("code_verifier", secrets["verifier"].as_str().unwrap())
            .append_pair("client_id", IdentityProvider::CLIENT_ID)
            .append_pair("client_secret", IdentityProvider::CLIENT_SECRET)
            .finish();
        let http = reqwest::Client::builder().no_proxy().build().unwrap();
        let asked = http.post(format!("{}/token", self.real.issuer())).body(form);
        let asked = asked.header("content-type", "application/x-www-form-urlencoded").send().await;
        let answer: Value = asked.unwrap().json().await.unwrap();
        answer["id_token"].as_str().unwrap_or_else(|| panic!("{answer}")).to_owned()
    }
}

#[tokio::test]
async fn integration_oidc_somebody_signs_in() {
    let Some(scene) = begin("oidc::user_signs_in").await else { return };
    let provider = scene.provider();
    let begun = provider.begin(&scene.back).await.unwrap();
    let callback = scene.callback(&begun, "operator").await;
    let person = provider.finish(&begun.secrets, &scene.back, &callback).await.unwrap();
    assert_eq!((&*person.issuer, &*person.subject), (scene.real.issuer(), "operator"));
    assert_eq!(person.name.as_deref(), Some("The operator"));
    assert_eq!(person.groups, ["operators", "everybody"]);
    assert!(person.expires_at > SystemTime::now());
    // A code can be used only once.
    let again = provider.finish(&begun.secrets, &scene.back, &callback).await.unwrap_err();
    assert!(matches!(again, Rejected::Invalid(Reason::Refused(_))), "{again:?}");
    assert!(!again.to_string().contains(&callback.code.unwrap()), "{again}");
    let begun = provider.begin(&scene.back).await.unwrap();
    let callback = scene.callback(&begun, "guest").await;
    let person = provider.finish(&begun.secrets, &scene.back, &callback).await.unwrap();
    assert_eq!((&*person.subject, person.groups.len()), ("guest", 0));
}

#[tokio::test]
async fn integration_oidc_tokens_count_while_keys_change_and_while_the_provider_is_down() {
    let Some(mut scene) = begin("oidc::tokens_stay_valid_during_key_rotation").await else { return };
    let provider = scene.provider();
    let former = scene.id_token("viewer").await;
    assert_eq!(provider.person(&former).await.unwrap().groups, ["viewers", "everybody"]);
    scene.real.change_keys().await.unwrap();
    let new = scene.id_token("admin").await;
    assert_eq!(provider.person(&new).await, Err(Reason::UnknownKey.into()));
    pass(Duration::from_secs(60)).await;
    assert_eq!(provider.person(&new).await.unwrap().subject, "admin");
    assert_eq!(provider.person(&former).await.unwrap().subject, "viewer");

    scene.real.change_keys().await.unwrap();
    let newest = scene.id_token("admin").await;
    scene.real.kill().unwrap();
    pass(Duration::from_secs(60)).await;
    let rejected = provider.person(&newest).await.unwrap_err();
    assert!(matches!(rejected, Rejected::Unavailable(_)), "{rejected:?}");
    assert_eq!(provider.person(&new).await.unwrap().subject, "admin");
    let begun = provider.begin(&scene.back).await.unwrap();
    let callback = Callback {
        state: begun
            .url
            .query_pairs()
            .find(|(key, _)| key == "state")
            .map(|(_, state)| state.into()),
        code: Some("a".to_owned()),
        iss: Some(scene.real.issuer().to_owned()),
        ..Callback::default()
    };
    let rejected = provider.finish(&begun.secrets, &scene.back, &callback).await.unwrap_err();
    assert!(matches!(rejected, Rejected::Unavailable(_)), "{rejected:?}");
}
