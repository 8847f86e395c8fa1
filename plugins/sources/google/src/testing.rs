//! A mock Google Cloud API and a source that uses it.

use cloud::{
    CallError, Credential, Listing, Provider, Scope,
    testing::{MockResponse, Request, Server, caller, http, settings},
};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::{provider::Google, session::Session};

pub(crate) const ZONE: &str =
    "https://www.googleapis.com/compute/v1/projects/shop/zones/europe-west1-b";

/// A source for the project `shop`, with one mock server for tokens and API calls.
pub(crate) struct MockGoogle {
    pub(crate) google: Google,
    _kept: (Server, NamedTempFile),
}

impl MockGoogle {
    pub(crate) async fn start(
        response: impl Fn(&Request) -> MockResponse + Send + Sync + 'static,
    ) -> Self {
        let server = Server::start(move |request| match request.header("authorization") {
            _ if request.path == "/token" => MockResponse::new(
                200,
                json!({"access_token": "sesame", "token_type": "Bearer", "expires_in": 3_600}),
            ),
            "Bearer sesame" => response(request),
            _ => error(401, "required"),
        })
        .await;
        let file = NamedTempFile::new().unwrap();
        let key = json!({"type": "authorized_user", "client_id": "c", "client_secret": "s", "refresh_token": "r", "token_uri": format!("{}token", server.url)});
        std::fs::write(&file, key.to_string()).unwrap();
        let session = Session::new(
            http(),
            Some(server.url.clone()),
            Some(Credential::File(file.path().to_owned())),
        );
        let google = Google {
            session,
            projects: vec!["shop".to_owned()],
            zones: Vec::new(),
            settings: settings(&json!({})),
        };
        Self { google, _kept: (server, file) }
    }

    /// Serves these responses, which are matched by path suffix.
    pub(crate) async fn with(responses: &[(String, Value)]) -> Self {
        let responses = responses.to_vec();
        Self::start(move |request| {
            let found = responses.iter().find(|(path, _)| request.path.ends_with(path));
            found.map_or_else(|| error(404, "notFound"), |(_, body)| MockResponse::new(200, body))
        })
        .await
    }

    pub(crate) async fn list(&self, part: &str) -> Result<Listing, CallError> {
        self.google.list(&caller("shop", "all"), &Scope::new("shop", "all", part)).await
    }
}

pub(crate) fn error(status: u16, reason: &str) -> MockResponse {
    MockResponse::new(
        status,
        json!({"error": {"code": status, "message": "so it is", "errors": [{"domain": "global", "reason": reason}]}}),
    )
}

/// Returns the path suffix and response of an aggregated list.
pub(crate) fn aggregated(collection: &str, items: &[Value]) -> (String, Value) {
    let empty = json!({"warning": {"code": "NO_RESULTS_ON_PAGE"}});
    let page = json!({"kind": "compute#aggregatedList", "items": {"zones/asia-east1-a": empty, "zones/europe-west1-b": {collection: items}}});
    (format!("/shop/aggregated/{collection}"), page)
}

/// Runs a listing against these responses, which are matched by path suffix.
pub(crate) async fn listed(part: &str, responses: &[(String, Value)]) -> Listing {
    MockGoogle::with(responses).await.list(part).await.unwrap()
}
