//! Cache for credentials and tokens.

use std::time::Duration;

use tokio::{sync::Mutex, time::Instant};

use crate::{CallError, ErrorClass, responses};

/// Minimum time between two fetches, because hundreds of calls may notice bad credentials at once.
pub(crate) const MIN_REFETCH_INTERVAL: Duration = Duration::from_secs(2);

/// A value that is fetched once for all callers and cached until it expires or is invalidated.
#[derive(Debug)]
pub struct TokenCache<T>(Mutex<Option<Fetched<T>>>);

#[derive(Debug)]
struct Fetched<T> {
    value: Result<T, CallError>,
    at: Instant,
    lifetime: Duration,
}

impl<T> Default for TokenCache<T> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<T: Clone> TokenCache<T> {
    /// Returns the cached value, or runs `fetch`, which returns a value and its lifetime.
    ///
    /// # Errors
    ///
    /// Returns the error of this fetch or of a very recent one, as [`ErrorClass::NoCredentials`]: its original class
    /// describes the request for credentials, not the call that needs them.
    pub async fn get(
        &self,
        fetch: impl Future<Output = Result<(T, Duration), CallError>>,
    ) -> Result<T, CallError> {
        let mut cached = self.0.lock().await;
        if let Some(cached) = cached
            .as_ref()
            .filter(|cached| cached.at.elapsed() < cached.lifetime.max(MIN_REFETCH_INTERVAL))
        {
            return cached.value.clone();
        }
        let fetched = responses::unrecorded(fetch).await.map_err(|mut error| {
            error.cause = ErrorClass::NoCredentials;
            error
        });
        let lifetime = fetched.as_ref().map_or(Duration::ZERO, |(_, lifetime)| *lifetime);
        let value = fetched.map(|(value, _)| value);
        *cached = Some(Fetched { value: value.clone(), at: Instant::now(), lifetime });
        value
    }

    /// Invalidates a rejected value, so that it is fetched again.
    pub fn invalidate(&self) {
        // If the lock is held, a fetch is already in progress.
        if let Ok(Some(cached)) = self.0.try_lock().as_deref_mut() {
            cached.lifetime = Duration::ZERO;
        }
    }
}
