//! Retries the requests of an import, which runs long enough to meet a restart of either server.

use std::time::Duration;

use model::Backoff;
use reqwest::StatusCode;
use tokio::time::sleep;

use crate::{error::CliError, output::note};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(30));
/// These take about five minutes, in which a Prometheus can replay its write-ahead log.
const MAX_RETRIES: u32 = 16;

/// A failed request.
#[derive(Debug)]
pub(super) enum Failure {
    /// The same request may succeed later.
    Transient(CliError),
    /// A request for fewer samples may succeed.
    TooLarge(CliError),
    Permanent(CliError),
}

impl From<Failure> for CliError {
    fn from(failure: Failure) -> Self {
        let (Failure::Transient(error) | Failure::TooLarge(error) | Failure::Permanent(error)) =
            failure;
        error
    }
}

pub(super) fn is_transient(status: StatusCode) -> bool {
    status == StatusCode::TOO_MANY_REQUESTS
        || status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED
}

pub(super) async fn with_retries<T>(
    request: impl AsyncFn() -> Result<T, Failure>,
) -> Result<T, Failure> {
    for retries in 0..MAX_RETRIES {
        let error = match request().await {
            Err(Failure::Transient(error)) => error.to_string(),
            outcome => return outcome,
        };
        // The other lines advise the user, who has nothing to do yet.
        note(&format!("{}; retrying", error.lines().next().unwrap_or_default()));
        sleep(BACKOFF.delay(retries)).await;
    }
    request().await
}
