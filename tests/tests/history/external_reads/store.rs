//! Another node as the external store, behind a gateway that adds a label and fails as Thanos does.

use std::sync::Arc;

use anyhow::Result;
use axum::{
    Router,
    body::Bytes,
    extract::State,
    http::{Method, StatusCode, Uri},
};
use bellwether_tests::{Node, history::Api};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use wire::remote_write::{self, Message, Version};

use crate::support::start;

/// The way in which queries fail.
#[derive(Debug, Clone, Copy)]
pub(super) enum Fault {
    Empty,
    Partial,
    /// An error, unless the query has `partial_response=true`.
    PartialIfAccepted,
    Hanging,
}

pub(super) struct Store {
    _node: Node,
    /// Bypasses the gateway.
    pub(super) api: Api,
    url: String,
    pub(super) fault: Mutex<Option<Fault>>,
    /// Writes fail if a series has this label `id`.
    pub(super) rejected_id: Mutex<Option<&'static str>>,
}

impl Store {
    pub(super) async fn start() -> Result<Arc<Self>> {
        let (_node, api) = start(&json!({"late": "9d"})).await?;
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let store = Arc::new(Self {
            _node,
            api,
            url,
            fault: Mutex::default(),
            rejected_id: Mutex::default(),
        });
        let handle =
            async |State(store): State<Arc<Self>>, method: Method, uri: Uri, body: Bytes| {
                store.respond(&method, &uri, &body).await.map_err(|_| StatusCode::BAD_GATEWAY)
            };
        let router = Router::new().fallback(handle).with_state(Arc::clone(&store));
        tokio::spawn(async move { axum::serve(listener, router).await });
        Ok(store)
    }

    /// Returns the section `history.external`.
    pub(super) fn section(&self) -> Value {
        json!({
            "write": {"url": format!("{}/api/v1/receive", self.url)},
            "read": {"url": self.url},
            "labels": {"site": "eu"},
        })
    }

    async fn respond(
        &self,
        method: &Method,
        uri: &Uri,
        body: &[u8],
    ) -> Result<(StatusCode, String)> {
        let fault = *self.fault.lock();
        let response = match fault {
            _ if uri.path() == "/api/v1/receive" => {
                let batch = remote_write::decode(Version::V1, body)?.batch;
                let rejected = *self.rejected_id.lock();
                if batch.entries().any(|entry| Some(entry.labels.get("id")) == rejected) {
                    return Ok((StatusCode::BAD_REQUEST, "series limit exceeded".to_owned()));
                }
                self.api.send_samples(with_tenant(body)?).await?
            }
            Some(Fault::Hanging) => std::future::pending().await,
            Some(Fault::PartialIfAccepted) if !accepts_partial(body) => {
                return Ok((StatusCode::SERVICE_UNAVAILABLE, String::new()));
            }
            Some(fault) => {
                let data = if uri.path().contains("query") {
                    json!({"resultType": "vector", "result": []})
                } else {
                    json!([])
                };
                let body = json!({"status": "success", "isPartial": !matches!(fault, Fault::Empty), "data": data});
                return Ok((StatusCode::OK, body.to_string()));
            }
            None if method == Method::GET => {
                self.api.get(uri.to_string().trim_start_matches("/api/v1/"), &[]).await?
            }
            None => {
                let form = ("content-type", "application/x-www-form-urlencoded");
                self.api.post(uri.path(), &[form], body.to_vec()).await?
            }
        };
        Ok((response.status, response.text))
    }
}

/// Takes the first value of the parameter, as Go's `FormValue` does.
fn accepts_partial(form: &[u8]) -> bool {
    let form = String::from_utf8_lossy(form);
    form.split('&').find_map(|pair| pair.strip_prefix("partial_response=")) == Some("true")
}

fn with_tenant(body: &[u8]) -> Result<Vec<u8>> {
    let mut message = Message::default();
    for entry in remote_write::decode(Version::V1, body)?.batch.entries() {
        let labels = entry.labels.to_labels().with("tenant_id", "default-tenant");
        message.push(labels.view(), entry.time, &entry.datum);
    }
    Ok(message.body())
}
