//! Typed calls between nodes. A subsystem declares a [`PeerCall`], and registers its handler on every node.
//!
//! Invariant: a decoder ignores the fields that it does not know, so nodes of two versions understand each other.

#[cfg(test)]
mod tests;

use std::{marker::PhantomData, sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, FutureExt};
use model::{NodeId, schema_evolution};
use serde::{Serialize, de::DeserializeOwned};
use tokio::{runtime::Handle, time::Instant};

use super::Shards;
use crate::cluster::calls::{Handler, PeerCallError, ServeError};

/// A request that one node sends to another. Its name and encoding are part of the protocol between nodes.
pub struct PeerCall<Request, Response> {
    name: &'static str,
    request: Encoding,
    response: Encoding,
    types: PhantomData<fn(Request) -> Response>,
}

impl<Request, Response> PeerCall<Request, Response> {
    /// Declares a call that is encoded as JSON. Any struct in it can gain a field with `#[serde(default)]`.
    #[must_use]
    pub const fn json(name: &'static str) -> Self {
        Self { name, request: Encoding::Json, response: Encoding::Json, types: PhantomData }
    }

    /// Declares a call that is encoded with postcard. Each message can gain a field at its end: see
    /// [`schema_evolution`].
    #[must_use]
    pub const fn postcard(name: &'static str) -> Self {
        Self { name, request: Encoding::Postcard, response: Encoding::Postcard, types: PhantomData }
    }

    /// Declares a call with a JSON response and a postcard request, which is empty for `()`.
    #[must_use]
    pub const fn json_response(name: &'static str) -> Self {
        Self { name, request: Encoding::Postcard, response: Encoding::Json, types: PhantomData }
    }
}

impl<Request: Serialize, Response: DeserializeOwned> PeerCall<Request, Response> {
    /// Sends a request to another node, once.
    ///
    /// # Errors
    /// See [`PeerCallError`].
    pub fn call<'a>(
        &self,
        shards: &'a Shards,
        node: NodeId,
        request: &Request,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Response, PeerCallError>>
    where
        Response: 'a,
    {
        self.call_with_transit(shards, node, request, timeout, Duration::ZERO)
    }

    /// Like [`Self::call`], but waits `transit` longer than the handler's `time_limit`, so that the handler can report
    /// its own timeout.
    ///
    /// # Errors
    /// See [`PeerCallError`].
    pub fn call_with_transit<'a>(
        &self,
        shards: &'a Shards,
        node: NodeId,
        request: &Request,
        time_limit: Duration,
        transit: Duration,
    ) -> BoxFuture<'a, Result<Response, PeerCallError>>
    where
        Response: 'a,
    {
        let name = self.name;
        let encoding = self.response;
        let body = self.request.encode(request);
        Box::pin(async move {
            let body = body.map_err(PeerCallError::NotSent)?;
            let response = shards.manager.call_node(node, name, body, time_limit, transit).await?;
            encoding.decode(&response).map_err(PeerCallError::Unknown)
        })
    }

    /// Sends a request to the leader of `meta`, once. If that is this node, passes it to `local` without encoding it.
    /// The node may have lost its leadership by the time it handles the request.
    ///
    /// # Errors
    /// See [`PeerCallError`].
    pub async fn call_leader<F: Future<Output = Result<Response, String>>>(
        &self,
        shards: &Shards,
        request: Request,
        timeout: Duration,
        local: impl FnOnce(Request) -> F,
    ) -> Result<Response, PeerCallError> {
        let no_leader = || PeerCallError::NotSent("the cluster has no leader".to_owned());
        let leader = shards.meta_leader().await.ok_or_else(no_leader)?;
        if leader == shards.node_id() {
            return local(request).await.map_err(PeerCallError::Unknown);
        }
        let response = self.call(shards, leader, &request, timeout);
        response.await
    }
}

impl<Request: DeserializeOwned + 'static, Response: Serialize + 'static>
    PeerCall<Request, Response>
{
    /// Serves the call for other nodes. `handler` gets a clone of `state`, the request and a deadline. It must validate
    /// the request and limit its own concurrency.
    ///
    /// Its error reaches the caller as [`PeerCallError::Unknown`]. A failure that the caller must recognise belongs in
    /// the response.
    ///
    /// # Panics
    /// The name is already registered.
    pub fn register<S, F>(
        &self,
        shards: &Shards,
        state: S,
        handler: impl Fn(S, Request, Instant) -> F + Send + Sync + 'static,
    ) where
        S: Clone + Send + Sync + 'static,
        F: Future<Output = Result<Response, String>> + Send + 'static,
    {
        shards.manager.handlers.register(self.name, self.encoded(state, handler));
    }

    /// Like [`Self::register`], but decodes, handles and encodes in a task on `runtime`. The task continues if the
    /// caller gives up.
    ///
    /// # Panics
    /// The name is already registered.
    pub fn register_on<S, F>(
        &self,
        runtime: Handle,
        shards: &Shards,
        state: S,
        handler: impl Fn(S, Request, Instant) -> F + Send + Sync + 'static,
    ) where
        S: Clone + Send + Sync + 'static,
        F: Future<Output = Result<Response, String>> + Send + 'static,
    {
        let serve = self.encoded(state, handler);
        let spawning: Handler = Arc::new(move |body, deadline| {
            let serve = Arc::clone(&serve);
            let task = runtime.spawn(async move { serve(body, deadline).await });
            async { task.await.map_err(|crash| ServeError::Failed(crash.to_string()))? }.boxed()
        });
        shards.manager.handlers.register(self.name, spawning);
    }

    fn encoded<S, F>(
        &self,
        state: S,
        handler: impl Fn(S, Request, Instant) -> F + Send + Sync + 'static,
    ) -> Handler
    where
        S: Clone + Send + Sync + 'static,
        F: Future<Output = Result<Response, String>> + Send + 'static,
    {
        let request_encoding = self.request;
        let response_encoding = self.response;
        Arc::new(move |body, deadline| {
            let request = request_encoding.decode(&body).map_err(ServeError::Unsupported);
            let handling = request.map(|request| handler(state.clone(), request, deadline));
            Box::pin(async move {
                let response = handling?.await.map_err(ServeError::Failed)?;
                response_encoding.encode(&response).map_err(ServeError::Failed)
            })
        })
    }
}

#[derive(Clone, Copy)]
enum Encoding {
    Json,
    Postcard,
}

impl Encoding {
    fn encode(self, message: &impl Serialize) -> Result<Vec<u8>, String> {
        match self {
            Self::Json => serde_json::to_vec(message).map_err(|error| error.to_string()),
            Self::Postcard => postcard::to_vec(message).map_err(|error| error.to_string()),
        }
    }

    fn decode<T: DeserializeOwned>(self, bytes: &[u8]) -> Result<T, String> {
        let decoded = match self {
            Self::Json => serde_json::from_slice(bytes).map_err(|error| error.to_string()),
            Self::Postcard => schema_evolution::read(bytes).map_err(|error| format!("{error:?}")),
        };
        decoded.map_err(|error| {
            format!("cannot decode a message of another node: {error}; upgrade all nodes")
        })
    }
}
