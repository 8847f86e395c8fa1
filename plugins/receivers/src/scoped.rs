//! Receivers with a `scope`. A team chooses their addresses, so they get no shared credentials and obey the address
//! policy.

use std::{
    fmt,
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use alerts::{Scope, digest};
use client::{
    Budget, Client, ProbeError,
    dial::Endpoint,
    http::{TargetClient, describe},
    timings::Timings,
};
use model::{kind::Table, spec::Origin};
use reqwest::RequestBuilder;
use tokio::time::Instant;
use url::Url;

use crate::{Integration, ReceiverDecoder, http::Pems, kinds::Kind, setting::Setting};

/// The client for the latest origin of an integration, and the certificates that it was built with.
pub(crate) type TargetCache = Mutex<Option<(url::Origin, Pems, TargetClient)>>;

/// The node's address policy, as it applies to targets from the API.
#[derive(Clone)]
pub struct Policy(Arc<Client>);

impl From<Arc<Client>> for Policy {
    fn from(client: Arc<Client>) -> Self {
        Self(client)
    }
}

impl fmt::Debug for Policy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Policy")
    }
}

impl Policy {
    pub(crate) fn client(&self) -> &Arc<Client> {
        &self.0
    }

    /// Moves a request that has no body yet to a client that connects only to allowed addresses.
    pub(crate) fn apply(
        &self,
        integration: &Integration,
        request: RequestBuilder,
    ) -> Result<RequestBuilder, String> {
        let request = request.build().map_err(describe)?;
        let target = self.target(integration, request.url())?;
        let restricted = target.request(request.method().clone(), request.url().as_str());
        Ok(restricted.map_err(ProbeError::into_detail)?.headers(request.headers().clone()))
    }

    fn target(&self, integration: &Integration, url: &Url) -> Result<TargetClient, String> {
        let pems = integration.http.tls.read_pems()?;
        let mut known = integration.target.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((origin, previous, target)) = &*known
            && *origin == url.origin()
            && *previous == pems
        {
            return Ok(target.clone());
        }
        // The path may hold a secret.
        let base = url.join("/").map_err(|error| error.to_string())?;
        let builder = integration.http.builder(&pems)?;
        let target = builder.build_for_target(&self.0, Origin::Api, &base);
        let target = target.map_err(ProbeError::into_detail)?;
        *known = Some((url.origin(), pems, target.clone()));
        Ok(target)
    }

    /// Returns the first allowed address of `HOST:PORT`.
    pub(crate) async fn resolve(
        &self,
        server: &str,
        timeout: Duration,
    ) -> Result<SocketAddr, ProbeError> {
        let endpoint = Endpoint::parse(server);
        let endpoint = endpoint.ok_or_else(|| ProbeError::failed("expected a host and a port"))?;
        let budget = Budget::until(Instant::now() + timeout);
        let mut timings = Timings::default();
        let peers = self.0.dialer(Origin::Api).peers(&endpoint, budget, &mut timings).await;
        let mut peers = peers?;
        peers.next().await.ok_or_else(|| peers.exhausted(None))
    }
}

impl ReceiverDecoder<'_> {
    /// Lets scoped receivers send mail through the server in the `global` settings of `other`.
    pub fn share_mail_server(&mut self, other: &ReceiverDecoder<'_>) {
        self.mail_globals.clone_from(&other.mail_globals);
    }

    pub(crate) fn scoped_integration(
        &self,
        table: &Table<'_>,
        kind: &'static Kind,
        name: String,
        scope: &Scope,
    ) -> Integration {
        let mut decoder = ReceiverDecoder::new(self.base, self.library);
        // With a server of its own, it would send the shared password there.
        if kind.key == "email_configs" && table.raw("smarthost").is_none() {
            decoder.globals.clone_from(&self.mail_globals);
        }
        // The shared token may be valid for any mailbox of the organisation.
        if kind.key == "email_configs" && table.raw("auth_username").is_some() {
            decoder.globals.remove("smtp_oauth2");
        }
        let mut integration = decoder.integration(table, kind, name, None);
        let has_token_proxy = integration.own_keys.contains(&"oauth2")
            && matches!(integration.settings.get("oauth2"), Some(Setting::OAuth2(own)) if own.has_proxy());
        if integration.http.has_proxy() || has_token_proxy {
            let detail = "a receiver with a `scope` cannot use a proxy, which would bypass the address policy";
            table.problem("http_config", detail);
        }
        let channel = &mut integration.channel;
        // A copy of another team's address must not take over its open incidents or its delivery status.
        channel.destination = digest(&format!("{} {scope}", channel.destination));
        channel.scope = scope.clone();
        integration
    }
}
