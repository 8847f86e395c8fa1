//! Tries nodes in order until one reaches the server. Attempts may overlap, so that an outage that drops packets does
//! not cost one timeout for each node.

use std::{future::pending, time::Duration};

use futures_util::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use model::NodeId;
use tokio::time::sleep;

use super::{Failure, Overlap};

/// Head start of each overlapping attempt, as in Happy Eyeballs (RFC 8305, section 5).
pub(super) const STAGGER: Duration = Duration::from_millis(250);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome<T> {
    /// A node has a response or a final failure.
    Reached(NodeId, Result<T, Failure>),
    /// The failure of each node, in the order in which they ended.
    Unreachable(Vec<(NodeId, Failure)>),
}

/// The second attempt starts when the first fails, or when `head_start` completes.
pub(super) async fn race<'a, T>(
    nodes: &[NodeId],
    overlap: Overlap,
    mut head_start: BoxFuture<'a, ()>,
    attempt: impl Fn(NodeId) -> BoxFuture<'a, Result<T, Failure>>,
) -> Outcome<T> {
    let mut waiting = nodes.iter();
    let mut running = FuturesUnordered::new();
    let mut reasons = Vec::new();
    while reasons.len() < nodes.len() {
        if let Some(&node) = waiting.next() {
            running.push(attempt(node).map(move |result| (node, result)));
        }
        if overlap == Overlap::Never || waiting.len() == 0 {
            head_start = pending().boxed();
        }
        tokio::select! {
            biased;
            Some((node, result)) = running.next() => match result {
                Err(failure @ Failure::Unreachable(..)) => reasons.push((node, failure)),
                Ok(_) | Err(Failure::Final(_)) => return Outcome::Reached(node, result),
            },
            () = head_start => {}
        }
        head_start = sleep(STAGGER).boxed();
    }
    Outcome::Unreachable(reasons)
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use tokio::time::Instant;

    use super::*;

    /// Each attempt takes a second. Returns the outcome, and the virtual millisecond at which each attempt started.
    async fn run(
        overlap: Overlap,
        head_start: BoxFuture<'static, ()>,
        result: fn(NodeId) -> Result<(), Failure>,
    ) -> (Outcome<()>, Vec<u128>) {
        let began = Instant::now();
        let starts = Mutex::new(Vec::new());
        let attempt = |node| {
            starts.lock().push(began.elapsed().as_millis());
            sleep(Duration::from_secs(1)).map(move |()| result(node)).boxed()
        };
        let outcome = race(&[1, 2, 3].map(NodeId), overlap, head_start, attempt).await;
        (outcome, starts.into_inner())
    }

    fn dropped(_: NodeId) -> Result<(), Failure> {
        Err(Failure::unreachable("timeout".to_owned()))
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_or_failing_server_gets_one_request() {
        let slow = run(Overlap::AfterFailure, pending().boxed(), |_| Ok(())).await;
        assert_eq!(slow, (Outcome::Reached(NodeId(1), Ok(())), vec![0]));
        let error = |_| Err(Failure::Final("500".to_owned()));
        let failing = run(Overlap::AfterFailure, pending().boxed(), error).await;
        assert_eq!(failing, (Outcome::Reached(NodeId(1), error(NodeId(1))), vec![0]));
    }

    #[tokio::test(start_paused = true)]
    async fn the_only_node_that_reaches_the_server_is_found_without_waiting_for_each_timeout() {
        let only_last = |node| if node == NodeId(3) { Ok(()) } else { dropped(node) };
        let found = run(Overlap::AfterFailure, pending().boxed(), only_last).await;
        assert_eq!(found, (Outcome::Reached(NodeId(3), Ok(())), vec![0, 1_000, 1_250]));
        let (_, starts) = run(Overlap::AfterFailure, sleep(STAGGER).boxed(), only_last).await;
        assert_eq!(starts, [0, 250, 500]);
    }

    #[tokio::test(start_paused = true)]
    async fn ordered_requests_never_overlap() {
        let (outcome, starts) = run(Overlap::Never, sleep(STAGGER).boxed(), dropped).await;
        assert_eq!(starts, [0, 1_000, 2_000]);
        assert!(matches!(outcome, Outcome::Unreachable(reasons) if reasons.len() == 3));
    }
}
