//! Single requests with the credentials of a source, on any node, whether or not the source runs there.

use std::{sync::Arc, time::Duration};

use hyper::{Method, Request, header::CONTENT_TYPE};
use kit::{CheckContext, Shared};
use serde_json::Value;
use tokio::{sync::Mutex, time::Instant};

use crate::{
    access::CredentialsLoader, api_error::ApiError, clock, declared::Declaration,
    liveness::REFRESH_MARGIN, session::Session,
};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Minimum time between two loads of the credentials.
const RELOAD_INTERVAL: Duration = Duration::from_secs(15);

/// A client for the API server of a `kubernetes` source.
pub struct ApiClient(Mutex<State>);

struct State {
    loader: CredentialsLoader,
    loaded: Option<(Instant, Result<Arc<Session>, String>)>,
    /// True after a failure that new credentials may fix.
    has_failed: bool,
}

/// A failed request of an [`ApiClient`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequestError {
    /// The object or its kind does not exist.
    NotFound,
    /// This user does not have the permission.
    Forbidden(String),
    /// A retry may succeed.
    Unavailable(String),
}

impl RequestError {
    /// Describes the failure of `verb` on a resource of an API group.
    #[must_use]
    pub fn explain(&self, verb: &str, resource: (&str, &str), namespace: Option<&str>) -> String {
        match self {
            Self::NotFound => "it does not exist".to_owned(),
            Self::Forbidden(user) => {
                format!("{user} needs {}", crate::api_error::role(namespace, resource, verb))
            }
            Self::Unavailable(reason) => reason.clone(),
        }
    }
}

impl ApiClient {
    /// Opens no socket and reads no file.
    ///
    /// # Errors
    /// The check is not a valid `kubernetes` source.
    pub fn new(shared: &Shared, context: CheckContext<'_>) -> Result<Self, String> {
        let declaration: Declaration = model::kind::open(&context.spec.check)?;
        let loader = CredentialsLoader::new(declaration.access(shared, context)?);
        Ok(Self(Mutex::new(State { loader, loaded: None, has_failed: false })))
    }

    /// Reads an object, or one page of a list.
    ///
    /// # Errors
    /// See [`RequestError`].
    pub async fn get(&self, path: &str) -> Result<Value, RequestError> {
        Box::pin(self.send(Method::GET, path, Vec::new())).await
    }

    /// Applies a JSON merge patch.
    ///
    /// # Errors
    /// See [`RequestError`].
    pub async fn patch(&self, path: &str, patch: &Value) -> Result<Value, RequestError> {
        Box::pin(self.send(Method::PATCH, path, patch.to_string().into_bytes())).await
    }

    async fn send(&self, method: Method, path: &str, body: Vec<u8>) -> Result<Value, RequestError> {
        use RequestError::{Forbidden, NotFound, Unavailable};
        let session = self.session().await.map_err(Unavailable)?;
        let request = Request::builder().method(method).uri(path);
        let request = request.header(CONTENT_TYPE, "application/merge-patch+json").body(body);
        let request = request.map_err(|error| Unavailable(format!("{path}: {error}")))?;
        match session.request_text(request, REQUEST_TIMEOUT).await {
            Ok(text) => serde_json::from_str(&text)
                .map_err(|error| Unavailable(format!("the response is not JSON: {error}"))),
            Err(ApiError::NotFound) => Err(NotFound),
            Err(ApiError::Forbidden(user)) => Err(Forbidden(user)),
            Err(other) => {
                self.0.lock().await.has_failed = true;
                Err(Unavailable(other.text().to_owned()))
            }
        }
    }

    async fn session(&self) -> Result<Arc<Session>, String> {
        let mut state = self.0.lock().await;
        if state.loader.take_secret_change() {
            state.loaded = None;
        }
        let is_valid = |session: &Arc<Session>| {
            session.expires_at.is_none_or(|end| end.minus(REFRESH_MARGIN) > clock::now())
        };
        if let Some((at, loaded)) = &state.loaded
            && (at.elapsed() < RELOAD_INTERVAL
                || !state.has_failed && loaded.as_ref().is_ok_and(is_valid))
        {
            return loaded.clone();
        }
        let loaded = state.loader.read().await.map(Arc::new);
        (state.loaded, state.has_failed) = (Some((Instant::now(), loaded.clone())), false);
        loaded
    }
}
