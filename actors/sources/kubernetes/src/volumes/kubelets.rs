//! Requests to kubelets.
//!
//! Invariant: credentials are sent to a kubelet only after it has presented a certificate from the cluster CA.

use std::net::SocketAddr;

use http_body_util::{BodyExt, Limited};
use hyper::{Request, StatusCode, body::Bytes};
use kube::{Client, Config, client::Body, core::Status};
use rustls::Error as TlsError;
use tokio::task::spawn_blocking;

use crate::{
    Name,
    reasons::{Trouble, cause, role, root},
    session::Session,
};

/// Maximum response size in bytes.
const LONGEST: usize = 8 * 1024 * 1024;
const SUMMARY: &str = "/stats/summary";

/// A node and the address of its kubelet.
pub(super) type Place = (Name, Option<SocketAddr>);

/// The route by which kubelets are reached.
pub(super) enum Way<'a> {
    /// Through the API server's proxy, which can reach each kubelet and verifies it by its own rules.
    Server(&'a Session),
    /// Directly from this node.
    Direct(&'a Config),
}

impl<'a> Way<'a> {
    /// Chooses the route by RBAC permissions. `nodes/proxy` also allows running commands in pods, so it is granted only
    /// deliberately; with it, this node needs no network access to kubelets.
    pub(super) async fn open(session: &'a Session) -> Result<Self, Trouble> {
        if session.may_read("nodes/proxy").await? {
            return Ok(Self::Server(session));
        }
        let needed = match &session.kubelets {
            Some(config) if session.may_read("nodes/stats").await? => {
                return Ok(Self::Direct(config));
            }
            Some(_) => "nodes/stats",
            None => "nodes/proxy",
        };
        let role = role(None, ("", needed), "get");
        Err(Trouble::Ours(format!("{role} is missing for {}", session.credentials)))
    }

    /// Fetches the stats summary from a node's kubelet.
    pub(super) async fn ask(&self, (node, address): &Place) -> Result<Bytes, Trouble> {
        let node = node.short();
        let answer = match (self, address) {
            (Self::Server(session), _) => {
                let path = format!("/api/v1/nodes/{node}/proxy{SUMMARY}");
                read(&session.client, &path).await.map_err(|error| session.trouble(&error))?
            }
            (Self::Direct(_), None) => {
                return Err(Trouble::Theirs(format!("node {node} has no InternalIP address")));
            }
            (Self::Direct(config), Some(address)) => {
                let client = client(config, *address).await?;
                read(&client, SUMMARY).await.map_err(|error| failed(&error, *address))?
            }
        };
        match answer {
            (status, body) if status.is_success() => Ok(body),
            (status, body) => Err(refused(node, status, &body)),
        }
    }
}

/// Builds the client on a blocking thread, because that reads credential files.
async fn client(config: &Config, address: SocketAddr) -> Result<Client, Trouble> {
    let mut config = config.clone();
    config.cluster_url = format!("https://{address}").parse().expect("the URL is valid");
    let client = spawn_blocking(move || Client::try_from(config)).await;
    let unread = |error: &dyn std::fmt::Display| Trouble::Ours(format!("no credentials: {error}"));
    client.map_err(|error| unread(&error))?.map_err(|error| unread(&error))
}

async fn read(client: &Client, path: &str) -> kube::Result<(StatusCode, Bytes)> {
    let request = Request::get(path).body(Body::empty()).expect("the path is valid");
    let (head, body) = client.send(request).await?.into_parts();
    let body = Limited::new(body, LONGEST).collect().await.map_err(kube::Error::Service)?;
    Ok((head.status, body.to_bytes()))
}

fn failed(error: &kube::Error, address: SocketAddr) -> Trouble {
    if let Some(TlsError::InvalidCertificate(_)) = cause::<TlsError>(error) {
        return Trouble::Ours(format!(
            "the certificate of the kubelet at {address} is not signed by the cluster CA; set \
             `serverTLSBootstrap` for kubelets, or grant `get` on nodes/proxy to reach them through the API \
             server"
        ));
    }
    Trouble::Theirs(format!("the kubelet at {address} is not responding: {}", root(error)))
}

fn refused(node: &str, status: StatusCode, body: &[u8]) -> Trouble {
    // An API server that cannot reach the kubelet returns a JSON `Status`.
    let said = serde_json::from_slice::<Status>(body).map(|status| status.message);
    let said = said.unwrap_or_else(|_| String::from_utf8_lossy(body).into_owned());
    let text = format!("the kubelet on node {node} returned {status}: {}", said.trim());
    match status {
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Trouble::Ours(text),
        _ => Trouble::Theirs(text),
    }
}
