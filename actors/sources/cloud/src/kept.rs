//! Credentials between two calls.

use std::time::Duration;

use tokio::{sync::Mutex, time::Instant};

use crate::Trouble;

/// Hundreds of calls notice at once that credentials are bad. They are fetched once in so long.
pub(crate) const AT_LEAST: Duration = Duration::from_secs(2);

/// Something that is fetched once for all who need it, until it expires or is refused.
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
    /// What is kept, or what `fetch` brings, with for how long it is good.
    ///
    /// # Errors
    /// Why it could not be fetched, now or a moment ago.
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

    /// It was refused: it is fetched anew.
    pub fn forget(&self) {
        // Whoever holds the lock is fetching already.
        if let Ok(Some(kept)) = self.0.try_lock().as_deref_mut() {
            kept.good_for = Duration::ZERO;
        }
    }
}
