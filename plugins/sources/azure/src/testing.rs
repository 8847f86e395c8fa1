//! A mock Azure API and a source that uses it.

use cloud::{
    CallError, Credential, Listing, Provider, Scope,
    testing::{MockResponse, Request, Server, caller, http, settings},
};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::{graph::type_of, identity::Identity, provider::Azure, session::Session};

/// A source for the subscription `sub`, with one mock server for tokens and API calls.
pub(crate) struct MockAzure {
    pub(crate) azure: Azure,
    pub(crate) secret: NamedTempFile,
    _server: Server,
}

impl MockAzure {
    pub(crate) async fn start(
        response: impl Fn(&Request) -> MockResponse + Send + Sync + 'static,
    ) -> Self {
        let server = Server::start(move |request| match (request.path.as_str(), request.header("authorization")) {
            ("/tenant/oauth2/v2.0/token", _) if request.body.split('&').any(|pair| pair == "client_secret=secret") => {
                MockResponse::new(200, json!({"access_token": "sesame", "token_type": "Bearer", "expires_in": 3_600}))
            }
            (_, "Bearer sesame") => response(request),
            _ => MockResponse::new(401, json!({"error": "invalid_client", "error_description": "AADSTS7000215: Invalid client secret provided.", "error_codes": [7_000_215]})),
        })
        .await;
        let secret = NamedTempFile::new().unwrap();
        std::fs::write(&secret, "\u{feff}secret\r\n").unwrap();
        let identity = Identity {
            method: None,
            tenant: Some("tenant".to_owned()),
            client: Some("client".to_owned()),
            secret: Some(Credential::File(secret.path().to_owned())),
        };
        let session = Session::new(http(), Some(server.url.clone()), identity);
        Self {
            azure: Azure {
                session,
                subscriptions: vec!["sub".to_owned()],
                settings: settings(&json!({})),
            },
            secret,
            _server: server,
        }
    }

    /// Serves these rows and other responses, which are matched by path suffix.
    pub(crate) async fn with(rows: &[Value], others: &[(&'static str, MockResponse)]) -> Self {
        let (rows, others) = (rows.to_vec(), others.to_vec());
        Self::start(move |request| {
            match others.iter().find(|(path, _)| request.path.ends_with(path)) {
                Some((_, response)) => response.clone(),
                None => MockResponse::new(
                    200,
                    page(
                        &rows
                            .iter()
                            .filter(|row| request.body.contains(&format!("'{}'", type_of(row))))
                            .collect::<Vec<_>>(),
                    ),
                ),
            }
        })
        .await
    }

    pub(crate) async fn list(&self, part: &str) -> Result<Listing, CallError> {
        self.azure.list(&caller("sub", "all"), &Scope::new("sub", "all", part)).await
    }
}

pub(crate) fn error(status: u16, code: &str) -> MockResponse {
    MockResponse::new(status, json!({"error": {"code": code, "message": "so it is"}}))
}

/// A Resource Graph page.
pub(crate) fn page(rows: &[&Value]) -> Value {
    json!({"totalRecords": rows.len(), "count": rows.len(), "resultTruncated": "false", "facets": [], "data": rows})
}

/// A Resource Graph row.
pub(crate) fn row(resource_type: &str, name: &str, properties: Value) -> Value {
    let mut row = json!({"id": format!("/subscriptions/sub/resourceGroups/Shop/providers/{resource_type}/{name}"), "name": name, "type": resource_type, "location": "westeurope"});
    row["properties"] = properties;
    row
}

/// Runs a listing against these rows and other responses, which are matched by path suffix.
pub(crate) async fn listed(
    part: &str,
    rows: &[Value],
    others: &[(&'static str, MockResponse)],
) -> Listing {
    MockAzure::with(rows, others).await.list(part).await.unwrap()
}
