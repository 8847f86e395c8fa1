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
    Rejected, Settings,
    keys::Keys,
    metadata::{self, Metadata},
};

/// Age after which the keys are refreshed in the background, so that withdrawn keys stop being accepted.
const FRESH: Duration = Duration::from_secs(60 * 60);
/// Maximum age of cached keys while the provider is unreachable.
const KEPT: Duration = Duration::from_secs(24 * 60 * 60);
/// Minimum interval between fetches.
const PAUSE: Duration = Duration::from_secs(60);
/// Minimum interval between fetches while the cache is empty.
const SHORT_PAUSE: Duration = Duration::from_secs(5);
/// Timeout of a fetch, including file reads. Shorter than `PAUSE`, so that fetches never overlap.
const FETCH: Duration = Duration::from_secs(30);

/// Shared cache of the provider's metadata and keys.
#[derive(Clone)]
pub(crate) struct Kept(Arc<Inner>);

struct Inner {
    settings: Arc<Settings>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    known: Option<Arc<Known>>,
    latest: Option<Fetch>,
}

/// The provider's metadata and keys, as last fetched.
pub(crate) struct Known {
    pub(crate) metadata: Metadata,
    pub(crate) keys: Keys,
    since: Instant,
}

/// The latest fetch. It is either running, or its result is reused until the next one may start.
struct Fetch {
    answer: Answer,
    next: Instant,
}

/// Result of a fetch. The fetch runs in its own task, because any waiting request may be cancelled.
type Answer = Shared<BoxFuture<'static, Result<Arc<Known>, Rejected>>>;

impl Kept {
    pub(crate) fn new(settings: Arc<Settings>) -> Self {
        Self(Arc::new(Inner { settings, state: Mutex::default() }))
    }

    /// Returns the metadata and keys, at most a day old.
    pub(crate) async fn current(&self) -> Result<Arc<Known>, Rejected> {
        let answer = {
            let mut state = self.0.state.lock();
            state.known.take_if(|known| known.since.elapsed() > KEPT);
            match state.known.clone() {
                Some(known) if known.since.elapsed() <= FRESH => return Ok(known),
                Some(known) => {
                    // Refresh in the background.
                    drop(self.fetch(&mut state));
                    return Ok(known);
                }
                None => self.fetch(&mut state),
            }
        };
        answer.await
    }

    /// Returns an entry newer than `than`, which is missing a key. Returns the same entry if the last fetch was too
    /// recent.
    pub(crate) async fn newer(&self, than: &Arc<Known>) -> Result<Arc<Known>, Rejected> {
        let answer = {
            let mut state = self.0.state.lock();
            match &state.known {
                Some(known) if !Arc::ptr_eq(known, than) => return Ok(Arc::clone(known)),
                _ => self.fetch(&mut state),
            }
        };
        answer.await
    }

    /// Returns the latest fetch, or starts a new one if the minimum interval has passed.
    fn fetch(&self, state: &mut State) -> Answer {
        match &state.latest {
            Some(latest) if Instant::now() < latest.next => latest.answer.clone(),
            _ => {
                let answer = begin(Arc::clone(&self.0));
                let next = Instant::now() + PAUSE;
                state.latest = Some(Fetch { answer: answer.clone(), next });
                answer
            }
        }
    }
}

fn begin(inner: Arc<Inner>) -> Answer {
    let running = tokio::spawn(async move {
        let fetched = timeout(FETCH, metadata::fetch(&inner.settings)).await;
        let late = |_| Err(Rejected::Unavailable("fetching its metadata and keys timed out".to_owned()));
        let fetched = fetched.unwrap_or_else(late);
        inner.state.lock().end(fetched)
    });
    let lost = |panic: tokio::task::JoinError| Err(Rejected::Unavailable(panic.to_string()));
    async move { running.await.unwrap_or_else(lost) }.boxed().shared()
}

impl State {
    fn end(&mut self, fetched: Result<(Metadata, Keys), Rejected>) -> Result<Arc<Known>, Rejected> {
        let now = Instant::now();
        let answer = fetched.map(|(metadata, keys)| Arc::new(Known { metadata, keys, since: now }));
        match &answer {
            Ok(known) => self.known = Some(Arc::clone(known)),
            Err(error) if self.known.is_some() => {
                warn!(%error, "cannot refresh the keys of the OpenID Connect provider; using the cached keys");
            }
            Err(_) => {}
        }
        if let Some(latest) = &mut self.latest {
            latest.next = now + if self.known.is_some() { PAUSE } else { SHORT_PAUSE };
        }
        answer
    }
}
