//! Cache for credentials and tokens.

use std::time::Duration;

use tokio::{sync::Mutex, time::Instant};

use crate::Trouble;

/// Minimum time between two fetches, because hundreds of calls may notice bad credentials at once.
pub(crate) const AT_LEAST: Duration = Duration::from_secs(2);

/// A value that is fetched once for all callers and cached until it expires or is invalidated.
#[derive(Debug)]
pub struct Kept<T>(Mutex<Option<Fetched<T>>>);

#[derive(Debug)]
struct Fetched<T> {
    value: Result<T, Trouble>,
    at: Instant,
    good_for: Duration,
}

impl<T> Default for Kept<T> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<T: Clone> Kept<T> {
    /// Returns the cached value, or runs `fetch`, which returns a value and its lifetime.
    ///
    /// # Errors
    ///
    /// Returns the error of this fetch or of a very recent one.
    pub async fn get(
        &self,
        fetch: impl Future<Output = Result<(T, Duration), Trouble>>,
    ) -> Result<T, Trouble> {
        let mut kept = self.0.lock().await;
        if let Some(kept) =
            kept.as_ref().filter(|kept| kept.at.elapsed() < kept.good_for.max(AT_LEAST))
        {
            return kept.value.clone();
        }
        let fetched = fetch.await;
        let good_for = fetched.as_ref().map_or(Duration::ZERO, |(_, good_for)| *good_for);
        let value = fetched.map(|(value, _)| value);
        *kept = Some(Fetched { value: value.clone(), at: Instant::now(), good_for });
        value
    }

    /// Invalidates a rejected value, so that it is fetched again.
    pub fn forget(&self) {
        // If the lock is held, a fetch is already in progress.
        if let Ok(Some(kept)) = self.0.try_lock().as_deref_mut() {
            kept.good_for = Duration::ZERO;
        }
    }
}
