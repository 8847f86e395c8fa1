//! An outbound message in a form that any node can send.
//!
//! Invariant: it contains no address, file name or credential of the receiver. The sending node takes those from its
//! own settings, and only if they lead to the same destination.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use alerts::{Channel, Notification, Outcome, Purpose, digest};
use history::{Alertmanagers, History};
use model::WallTime;
use receivers::{Delivery, Http, RenderedMessage};
use reqwest::{Method, RequestBuilder, Url};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::{
    sync::watch,
    task::{block_in_place, spawn_blocking},
    time::{Instant, timeout_at},
};
use tracing::{Instrument, Span, warn};

use crate::{Settings, Shared, settings::ExternalServer};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const NOT_CONFIGURED: &str =
    "the receiver is missing from the node's configuration, or has another address there";

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Message {
    /// Digest of the receiver's address.
    pub(super) destination: String,
    /// Time that each node gets.
    pub(super) timeout: Duration,
    content: Content,
}

#[derive(Clone, Serialize, Deserialize)]
enum Content {
    Notification(Box<Notification>),
    /// For the heartbeat's server, or an entry of `alerts.alertmanagers`.
    External(Value),
    /// For an Alertmanager of `prometheus.yml`.
    Discovered {
        group: String,
        body: Value,
        /// A peer has to discover the server itself.
        #[serde(skip)]
        url: Option<Url>,
    },
}

/// A message with this node's address and credentials of the receiver.
pub(super) enum Prepared {
    Notification(Box<RenderedMessage>),
    Request(Box<RequestBuilder>, Credentials),
}

/// The settings that a request's credentials came from.
pub(super) enum Credentials {
    External(Box<Http>),
    Discovered(Arc<Alertmanagers>),
}

impl Credentials {
    fn expire_token(&self) {
        match self {
            Self::External(http) => http.expire_token(),
            Self::Discovered(group) => group.expire_token(),
        }
    }
}

impl Message {
    pub(crate) fn notification(channel: &Channel, notification: Notification) -> Self {
        Self {
            destination: channel.destination.clone(),
            timeout: channel.timeout.as_duration(),
            content: Content::Notification(Box::new(notification)),
        }
    }

    pub(crate) fn external(server: &ExternalServer, body: Value) -> Self {
        Self {
            destination: destination_of(server),
            timeout: REQUEST_TIMEOUT,
            content: Content::External(body),
        }
    }

    pub(crate) fn discovered(group: &Alertmanagers, url: &Url, body: Value) -> Self {
        Self {
            destination: digest(url.as_str()),
            timeout: group.timeout.as_duration(),
            content: Content::Discovered {
                group: group.name.clone(),
                body,
                url: Some(url.clone()),
            },
        }
    }

    /// Returns the key under which the node that works is remembered. Polls have their own, because they may go to
    /// another server, and their failures must not move notifications to a worse node.
    pub(super) fn path(&self) -> String {
        match &self.content {
            Content::Notification(notification) if notification.purpose == Purpose::Poll => {
                format!("{} poll", self.destination)
            }
            _ => self.destination.clone(),
        }
    }

    pub(super) async fn prepare(
        self,
        shared: &Shared,
        settings: Arc<Settings>,
    ) -> Result<Prepared, String> {
        let now = shared.shards.now();
        let Self { destination, content, .. } = self;
        let (request, credentials) = match content {
            Content::Notification(notification) => {
                let span = Span::current();
                let rendering = spawn_blocking(move || {
                    span.in_scope(|| render(&settings, &destination, *notification, now))
                });
                return rendering.await.map_err(|error| error.to_string())?;
            }
            Content::External(body) => {
                let (http, request) = block_in_place(|| external_request(&settings, &destination))?;
                let request = http.with_token(request).await?.json(&body);
                (request, Credentials::External(Box::new(http.clone())))
            }
            Content::Discovered { group, body, url } => {
                let mut groups = settings.discovered_alertmanagers.iter();
                let group = groups.find(|one| one.name == group).ok_or(NOT_CONFIGURED)?;
                let url = match url {
                    Some(url) => url,
                    None => discover(&shared.history, group, &destination)
                        .await
                        .ok_or(NOT_CONFIGURED)?,
                };
                (group.request(url).await?.json(&body), Credentials::Discovered(Arc::clone(group)))
            }
        };
        Ok(Prepared::Request(Box::new(request), credentials))
    }
}

impl Prepared {
    pub(super) async fn send(self, deadline: Instant) -> Delivery {
        // Runs as a separate task, so that a panic still produces an outcome.
        let sending = match self {
            Self::Notification(message) => {
                let sending = async move { Box::pin(message.send(deadline)).await };
                tokio::spawn(Delivery::of(sending).in_current_span())
            }
            Self::Request(request, credentials) => {
                let sending = async move {
                    let outcome = post(*request, deadline).await;
                    // A cached token may have been revoked.
                    if matches!(outcome, Outcome::Refused(_)) {
                        credentials.expire_token();
                    }
                    Delivery::without_response(outcome)
                };
                tokio::spawn(Delivery::of(sending).in_current_span())
            }
        };
        let delivery = sending.await;
        delivery
            .unwrap_or_else(|error| Delivery::without_response(Outcome::Unknown(error.to_string())))
    }
}

async fn post(request: RequestBuilder, deadline: Instant) -> Outcome {
    let Ok(response) = timeout_at(deadline, receivers::call(request)).await else {
        return Outcome::Unknown("the request timed out".to_owned());
    };
    response.and_then(receivers::HttpResponse::ensure_success).err().unwrap_or(Outcome::Sent)
}

pub(super) fn render(
    settings: &Settings,
    destination: &str,
    notification: Notification,
    now: WallTime,
) -> Result<Prepared, String> {
    let channel = notification.receipt.channel.clone();
    let integration = settings.integrations.get(&channel);
    let integration =
        integration.filter(|one| one.channel.destination == destination).ok_or(NOT_CONFIGURED)?;
    let mut message =
        RenderedMessage::new(Arc::clone(integration), notification, &settings.external_url, now)?;
    if integration.is_restricted() {
        let policy = settings.policy.clone().ok_or("the node has not loaded its address policy")?;
        message = message.with_policy(policy);
    }
    for (key, reason) in &message.template_errors {
        warn!(channel, key, reason, "a template failed; sending the default text");
    }
    Ok(Prepared::Notification(Box::new(message)))
}

/// Omits the path of a `url_file`, which depends on the directory of each node's configuration.
fn destination_of(server: &ExternalServer) -> String {
    digest(&format!("{} {}", server.name, server.url.as_deref().unwrap_or("file")))
}

fn external_request<'a>(
    settings: &'a Settings,
    destination: &str,
) -> Result<(&'a Http, RequestBuilder), String> {
    let heartbeat = settings.heartbeat.iter().map(|(server, _)| (server, None));
    let alertmanagers = settings.alertmanagers.iter().map(|server| (server, Some("api/v2/alerts")));
    let found =
        heartbeat.chain(alertmanagers).find(|(server, _)| destination_of(server) == destination);
    let (server, path) = found.ok_or(NOT_CONFIGURED)?;
    let mut url = server.url.clone().or_else(|file| receivers::read(&file))?;
    if let Some(path) = path {
        url = format!("{}/{path}", url.trim_end_matches('/'));
    }
    Ok((&server.http, server.http.request(Method::POST, &url)?))
}

/// Waits until this node discovers the server. The caller limits the time.
async fn discover(history: &History, group: &Alertmanagers, destination: &str) -> Option<Url> {
    let (publish, mut urls) = watch::channel(BTreeSet::new());
    let find =
        |all: &BTreeSet<Url>| all.iter().find(|url| digest(url.as_str()) == destination).cloned();
    tokio::select! {
        () = Box::pin(group.discover(history, publish)) => None,
        all = urls.wait_for(|all| find(all).is_some()) => find(&*all.ok()?),
    }
}
