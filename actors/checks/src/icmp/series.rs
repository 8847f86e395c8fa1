//! Runs a series of echo requests to one host and summarizes the results.

use std::{collections::BTreeMap, time::Duration};

use client::{Budget, ProbeError};
use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::time::{Instant, sleep_until};

/// Interval between requests, if the timeout allows it.
const SPACING: Duration = Duration::from_millis(200);

/// The result of one request.
pub(super) enum Reply {
    /// A reply arrived after this round-trip time.
    After(Duration),
    /// No reply arrived.
    Lost,
    /// The request failed with this error, such as "host unreachable".
    Refused(String),
}

/// The results of all requests.
pub(super) struct Series {
    pub(super) sent: u16,
    /// Round-trip times, in request order.
    pub(super) times: Vec<Duration>,
    pub(super) refusal: Option<String>,
    /// A local error because of which a request was not sent, or may not have been.
    pub(super) own_fault: Option<ProbeError>,
}

impl Series {
    /// Sends the requests evenly spaced over at most half of the budget; each times out with the budget. Requests that
    /// fail with a local error are not counted.
    pub(super) async fn run<R>(requests: Vec<R>, budget: Budget) -> Result<Self, ProbeError>
    where
        R: Future<Output = Result<Reply, ProbeError>>,
    {
        let sent = u16::try_from(requests.len()).unwrap_or(u16::MAX);
        let spacing = SPACING.min(budget.left() / (2 * u32::from(sent.max(1))));
        let start = Instant::now();
        let mut waiting: FuturesUnordered<_> = (0_u32..)
            .zip(requests)
            .map(|(number, request)| async move {
                sleep_until(start + spacing * number).await;
                (number, request.await)
            })
            .collect();
        let mut series = Self { sent, times: Vec::new(), refusal: None, own_fault: None };
        let mut times = BTreeMap::new();
        while let Some((number, reply)) = waiting.next().await {
            match reply {
                Ok(Reply::After(time)) => {
                    times.insert(number, time);
                }
                Ok(Reply::Lost) => {}
                Ok(Reply::Refused(reason)) => series.refusal = Some(reason),
                Err(fault) => {
                    series.sent -= 1;
                    series.own_fault = Some(fault);
                }
            }
        }
        series.times = times.into_values().collect();
        match &series.own_fault {
            Some(fault) if series.times.is_empty() => Err(fault.clone()),
            _ => Ok(series),
        }
    }

    /// Returns the number of replies.
    pub(super) fn answered(&self) -> usize {
        self.times.len()
    }

    /// Returns the packet loss, from 0 to 100.
    pub(super) fn loss_percent(&self) -> f64 {
        let answered = u16::try_from(self.answered()).unwrap_or(self.sent);
        let lost = self.sent.saturating_sub(answered);
        100.0 * f64::from(lost) / f64::from(self.sent.max(1))
    }

    /// Returns the average and maximum round-trip time, or `None` without replies.
    pub(super) fn round_trips(&self) -> Option<(Duration, Duration)> {
        let longest = *self.times.iter().max()?;
        let total: Duration = self.times.iter().sum();
        Some((total / u32::try_from(self.answered()).unwrap_or(u32::MAX), longest))
    }

    /// Returns the mean difference between consecutive round-trip times, or `None` with fewer than two replies.
    pub(super) fn jitter(&self) -> Option<Duration> {
        let pairs = self.times.windows(2);
        let count = u32::try_from(pairs.len()).ok().filter(|count| *count > 0)?;
        Some(pairs.map(|pair| pair[0].abs_diff(pair[1])).sum::<Duration>() / count)
    }
}
