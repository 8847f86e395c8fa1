//! Tests of the requests sent during sign-in, and of failed sign-ins.

use std::path::PathBuf;

use base64::{Engine, prelude::BASE64_STANDARD};
use bellwether_oidc::{Begun, Callback, Provider, Reason, Rejected, Secrets, Settings};
use serde_json::{Value, json};
use url::Url;

use super::{
    mock::{Answer, DISCOVERY, Mock, TOKEN},
    settings,
    tokens::{Signer, but},
};

struct Scene {
    mock: Mock,
    signer: Signer,
    provider: Provider,
    back: Url,
    secret_file: PathBuf,
    _directory: tempfile::TempDir,
}

impl Scene {
    async fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let secret_file = directory.path().join("secret");
        std::fs::write(&secret_file, "hu&sh\n").unwrap();
        let signer = Signer::new("a");
        let mock = Mock::start(&[signer.public()]).await;
        let settings =
            Settings { client_secret_file: Some(secret_file.clone()), ..settings(&mock.url) };
        let provider = Provider::new(settings).unwrap();
        let back = "https://watch.example/callback".parse().unwrap();
        Self { mock, signer, provider, back, secret_file, _directory: directory }
    }

    async fn begin(&self) -> Secrets {
        self.provider.begin(&self.back).await.unwrap().secrets
    }

    async fn finish(&self, secrets: &Secrets, callback: Callback) -> Result<(), Rejected> {
        self.provider.finish(secrets, &self.back, &callback).await.map(drop)
    }

    /// Makes the provider return a token for the next code.
    fn grants(&self, nonce: &Value) {
        let token = self.signer.token(&but(&self.mock.url, &json!({"nonce": nonce})));
        self.mock.says(TOKEN, Answer::Json(200, json!({"id_token": token, "access_token": "a"})));
    }
}

/// Returns a field of the secrets as a server would store it.
fn kept(secrets: &Secrets, name: &str) -> String {
    serde_json::to_value(secrets).unwrap()[name].as_str().unwrap().to_owned()
}

fn back_with(secrets: &Secrets) -> Callback {
    let state = Some(kept(secrets, "state"));
    Callback { state, code: Some("the-code".to_owned()), ..Callback::default() }
}

#[tokio::test]
async fn a_browser_is_sent_with_what_ties_the_answer_to_it() {
    let scene = Scene::new().await;
    let Begun { url, secrets } = scene.provider.begin(&scene.back).await.unwrap();
    assert!(url.as_str().starts_with(&format!("{}/authorize?tenant=a&", scene.mock.url)), "{url}");
    let sent = |name: &str| {
        let found = url.query_pairs().find(|(key, _)| key == name);
        found.unwrap_or_else(|| panic!("no {name} in {url}")).1.into_owned()
    };
    assert_eq!(sent("response_type"), "code");
    assert_eq!(sent("client_id"), "bellwether");
    assert_eq!(sent("redirect_uri"), scene.back.as_str());
    assert_eq!(sent("scope"), "openid profile groups");
    assert_eq!((sent("state"), sent("nonce")), (kept(&secrets, "state"), kept(&secrets, "nonce")));
    assert_eq!(sent("code_challenge_method"), "S256");
    assert!(!url.as_str().contains(&kept(&secrets, "verifier")));
    let again = scene.begin().await;
    for name in ["state", "nonce", "verifier"] {
        assert_ne!(kept(&again, name), kept(&secrets, name));
        assert_eq!(kept(&again, name).len(), 43);
    }
}

#[tokio::test]
async fn the_code_is_given_once_with_the_secret_of_the_moment() {
    let scene = Scene::new().await;
    let secrets = scene.begin().await;
    scene.grants(&json!(kept(&secrets, "nonce")));
    scene.finish(&secrets, back_with(&secrets)).await.unwrap();
    std::fs::write(&scene.secret_file, "new").unwrap();
    scene.finish(&secrets, back_with(&secrets)).await.unwrap();
    let asked = scene.mock.asked(TOKEN);
    for (request, secret) in asked.iter().zip(["hu%26sh", "new"]) {
        let basic = BASE64_STANDARD.encode(format!("bellwether:{secret}"));
        assert!(request.contains(&format!("authorization: Basic {basic}\r\n")), "{request}");
        let verifier = format!("&code_verifier={}", kept(&secrets, "verifier"));
        assert!(request.ends_with(&verifier) && request.contains("code=the-code&"), "{request}");
    }
    assert_eq!(asked.len(), 2);
}

#[tokio::test]
async fn an_answer_to_another_sign_in_is_refused() {
    let scene = Scene::new().await;
    let (secrets, other) = (scene.begin().await, scene.begin().await);
    let without_code = Callback { code: None, ..back_with(&secrets) };
    for wrong in [back_with(&other), Callback::default(), without_code] {
        assert_eq!(scene.finish(&secrets, wrong).await, Err(Reason::OtherSignIn.into()));
    }
    assert!(scene.mock.asked(TOKEN).is_empty());
    for nonce in [json!(kept(&other, "nonce")), json!(null)] {
        scene.grants(&nonce);
        let finished = scene.finish(&secrets, back_with(&secrets)).await;
        assert_eq!(finished, Err(Reason::OtherSignIn.into()), "{nonce}");
    }
}

#[tokio::test]
async fn an_answer_of_another_provider_is_refused() {
    let scene = Scene::new().await;
    let mut metadata = scene.mock.metadata();
    metadata["authorization_response_iss_parameter_supported"] = json!(true);
    scene.mock.says(DISCOVERY, Answer::Json(200, metadata));
    let secrets = scene.begin().await;
    scene.grants(&json!(kept(&secrets, "nonce")));
    for iss in [None, Some("https://other.example".to_owned())] {
        let callback = Callback { iss, ..back_with(&secrets) };
        assert_eq!(scene.finish(&secrets, callback).await, Err(Reason::Issuer.into()));
    }
    assert!(scene.mock.asked(TOKEN).is_empty());
    let callback = Callback { iss: Some(scene.mock.url.clone()), ..back_with(&secrets) };
    scene.finish(&secrets, callback).await.unwrap();
}

#[tokio::test]
async fn errors_are_shown_without_what_they_repeat() {
    let scene = Scene::new().await;
    let secrets = scene.begin().await;
    let denied = Callback { error: Some("access_denied".to_owned()), ..back_with(&secrets) };
    let rejected = scene.finish(&secrets, denied).await.unwrap_err();
    assert_eq!(rejected, Reason::Refused("access_denied".to_owned()).into());
    let verifier = kept(&secrets, "verifier");
    for error in ["invalid_grant", "invalid_client", "server_error"] {
        let why = format!("the-code, hu&sh or {verifier} is wrong");
        scene
            .mock
            .says(TOKEN, Answer::Json(400, json!({"error": error, "error_description": why})));
        let rejected = scene.finish(&secrets, back_with(&secrets)).await.unwrap_err();
        let is_for_the_person = matches!(rejected, Rejected::Invalid(Reason::Refused(_)));
        assert_eq!(is_for_the_person, error == "invalid_grant", "{rejected:?}");
        let text = format!("{rejected} {rejected:?}");
        assert!(text.contains(error) && text.contains("…, … or … is wrong"), "{text}");
    }
    let all = format!("{secrets:?} {:?} {:?}", back_with(&secrets), scene.provider);
    for secret in ["state", "nonce", "verifier"].map(|name| kept(&secrets, name)) {
        assert!(!all.contains(&secret) && !all.contains("the-code"), "{all}");
    }
}

#[tokio::test]
async fn a_provider_that_wants_the_secret_in_the_form_gets_it_there() {
    let scene = Scene::new().await;
    let secrets = scene.begin().await;
    scene.mock.says(TOKEN, Answer::Json(401, json!({"error": "invalid_client"})));
    let rejected = scene.finish(&secrets, back_with(&secrets)).await.unwrap_err();
    assert!(rejected.to_string().contains("client_secret_file"), "{rejected}");
    let asked = scene.mock.asked(TOKEN);
    assert!(asked[0].contains("authorization: Basic ") && !asked[0].contains("client_secret="));
    assert!(asked[1].ends_with("&client_id=bellwether&client_secret=hu%26sh"), "{}", asked[1]);
    assert!(asked.len() == 2 && !asked[1].contains("authorization: "));
}

#[tokio::test]
async fn what_an_administrator_has_to_mend_is_named() {
    let scene = Scene::new().await;
    let secrets = scene.begin().await;
    scene.mock.says(TOKEN, Answer::Json(200, json!({"access_token": "a"})));
    let no_token = scene.finish(&secrets, back_with(&secrets)).await.unwrap_err();
    assert!(no_token.to_string().contains("no ID token"), "{no_token}");
    for content in ["", "\n", "two\nlines"] {
        std::fs::write(&scene.secret_file, content).unwrap();
        let unread = scene.finish(&secrets, back_with(&secrets)).await.unwrap_err();
        assert!(unread.to_string().contains("must contain the secret on a single line"), "{unread}");
    }
    std::fs::remove_file(&scene.secret_file).unwrap();
    let gone = scene.finish(&secrets, back_with(&secrets)).await.unwrap_err();
    assert!(matches!(gone, Rejected::Misconfigured(_)), "{gone:?}");
    assert!(gone.to_string().contains("client_secret_file"), "{gone}");
}
