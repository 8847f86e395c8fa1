//! Cache of the provider's metadata and keys, filled on first use.
//!
//! Invariant: at most one fetch runs at a time and is shared by all waiters. The next one does not start before the
//! minimum interval has passed, whatever tokens are presented.

use std::{sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, FutureExt, Shared};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};
use tracing::warn;

use super::{
    AuthError, Settings,
    keys::Keys,
    metadata::{self, Metadata},
};

/// Age after which the keys are refreshed in the background, so that withdrawn keys stop being accepted.
const REFRESH_AFTER: Duration = Duration::from_secs(60 * 60);
/// Maximum age of cached keys while the provider is unreachable.
const MAX_AGE: Duration = Duration::from_secs(24 * 60 * 60);
/// Minimum interval between fetches.
const MIN_FETCH_INTERVAL: Duration = Duration::from_secs(60);
/// Minimum interval between fetches while the cache is empty.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout of a fetch, including file reads. Shorter than `MIN_FETCH_INTERVAL`, so that fetches never overlap.
const FETCH_TIMEOUT: Duration = Duration::from_secs(30);

/// Shared cache of the provider's metadata and keys.
#[derive(Clone)]
pub(crate) struct ProviderCache(Arc<Inner>);

struct Inner {
    settings: Arc<Settings>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    cached: Option<Arc<CacheEntry>>,
    latest: Option<Fetch>,
}

/// The provider's metadata and keys, as last fetched.
pub(crate) struct CacheEntry {
    pub(crate) metadata: Metadata,
    pub(crate) keys: Keys,
    fetched_at: Instant,
}

/// The latest fetch. It is either running, or its result is reused until the next one may start.
struct Fetch {
    result: SharedFetch,
    next: Instant,
}

/// Result of a fetch. The fetch runs in its own task, because any waiting request may be cancelled.
type SharedFetch = Shared<BoxFuture<'static, Result<Arc<CacheEntry>, AuthError>>>;

impl ProviderCache {
    pub(crate) fn new(settings: Arc<Settings>) -> Self {
        Self(Arc::new(Inner { settings, state: Mutex::default() }))
    }

    /// Returns the metadata and keys, at most a day old.
    pub(crate) async fn current(&self) -> Result<Arc<CacheEntry>, AuthError> {
        let result = {
            let mut state = self.0.state.lock();
            state.cached.take_if(|cached| cached.fetched_at.elapsed() > MAX_AGE);
            match state.cached.clone() {
                Some(cached) if cached.fetched_at.elapsed() <= REFRESH_AFTER => return Ok(cached),
                Some(cached) => {
                    // Refresh in the background.
                    drop(self.fetch(&mut state));
                    return Ok(cached);
                }
                None => self.fetch(&mut state),
            }
        };
        result.await
    }

    /// Returns an entry newer than `than`, which is missing a key. Returns the same entry if the last fetch was too
    /// recent.
    pub(crate) async fn newer(&self, than: &Arc<CacheEntry>) -> Result<Arc<CacheEntry>, AuthError> {
        let result = {
            let mut state = self.0.state.lock();
            match &state.cached {
                Some(cached) if !Arc::ptr_eq(cached, than) => return Ok(Arc::clone(cached)),
                _ => self.fetch(&mut state),
            }
        };
        result.await
    }

    /// Returns the latest fetch, or starts a new one if the minimum interval has passed.
    fn fetch(&self, state: &mut State) -> SharedFetch {
        match &state.latest {
            Some(latest) if Instant::now() < latest.next => latest.result.clone(),
            _ => {
                let result = spawn_fetch(Arc::clone(&self.0));
                let next = Instant::now() + MIN_FETCH_INTERVAL;
                state.latest = Some(Fetch { result: result.clone(), next });
                result
            }
        }
    }
}

fn spawn_fetch(inner: Arc<Inner>) -> SharedFetch {
    let running = tokio::spawn(async move {
        let fetched = timeout(FETCH_TIMEOUT, metadata::fetch(&inner.settings)).await;
        let late =
            |_| Err(AuthError::Unavailable("fetching its metadata and keys timed out".to_owned()));
        let fetched = fetched.unwrap_or_else(late);
        inner.state.lock().finish_fetch(fetched)
    });
    let lost = |panic: tokio::task::JoinError| Err(AuthError::Unavailable(panic.to_string()));
    async move { running.await.unwrap_or_else(lost) }.boxed().shared()
}

impl State {
    fn finish_fetch(
        &mut self,
        fetched: Result<(Metadata, Keys), AuthError>,
    ) -> Result<Arc<CacheEntry>, AuthError> {
        let now = Instant::now();
        let result = fetched
            .map(|(metadata, keys)| Arc::new(CacheEntry { metadata, keys, fetched_at: now }));
        match &result {
            Ok(cached) => self.cached = Some(Arc::clone(cached)),
            Err(error) if self.cached.is_some() => {
                warn!(%error, "cannot refresh the keys of the OpenID Connect provider; using the cached keys");
            }
            Err(_) => {}
        }
        if let Some(latest) = &mut self.latest {
            latest.next =
                now + if self.cached.is_some() { MIN_FETCH_INTERVAL } else { RETRY_INTERVAL };
        }
        result
    }
}
