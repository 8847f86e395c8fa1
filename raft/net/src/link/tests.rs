//! Two links back to back, without a network.

use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream};
use model::NodeId;
use tokio::time::sleep;

use super::*;
use crate::host::CallHandler;

fn call(body: Vec<u8>, deadline: Duration) -> Call {
    Call { group: 3, body, deadline, priority: Priority::Immediate }
}

/// Returns a handler that echoes the body. It never responds to an empty body, and rejects one that starts with 0.
fn echo() -> CallHandler {
    Arc::new(|_, group, body| match body.as_slice() {
        [] => futures_util::future::pending().boxed(),
        [0, ..] => async { Err("no".to_owned()) }.boxed(),
        _ => async move { Ok([vec![u8::try_from(group).unwrap()], body].concat()) }.boxed(),
    })
}

fn pair() -> (Arc<Link>, Arc<Link>) {
    let new =
        || Link::new(proto::Hello::default(), &PeerMetrics::default(), CancellationToken::new());
    let ((one, from_one), (other, from_other)) = (new(), new());
    for (link, frames) in [(&one, from_other), (&other, from_one)] {
        // Skip the Hello, which the code that opens a connection handles.
        let frames = frames.skip(1).map(Ok);
        tokio::spawn(Inbound::new(NodeId(2), Arc::clone(link), echo()).read(Box::pin(frames)));
    }
    (one, other)
}

#[tokio::test(start_paused = true)]
async fn both_sides_call_over_one_connection() {
    let (one, other) = pair();
    let second = Duration::from_secs(1);
    let (a, b) = tokio::join!(one.call(call(vec![7], second)), other.call(call(vec![8], second)));
    assert_eq!((a, b), (Ok(vec![3, 7]), Ok(vec![3, 8])));
    assert_eq!(one.call(call(vec![0], second)).await, Err(Failure::Rejected("no".to_owned())));
    let large = vec![1; LARGE_CALL_BYTES * 3];
    assert_eq!(one.call(call(large.clone(), second)).await.unwrap()[1..], large);
}

#[tokio::test(start_paused = true)]
async fn unanswered_call_times_out_and_is_removed() {
    let (one, _other) = pair();
    let waited = one.call(call(vec![], Duration::from_millis(300))).await;
    assert_eq!(waited, Err(Failure::TimedOut));
    assert!(one.pending.calls.lock().is_empty());
}

#[tokio::test(start_paused = true)]
async fn pending_call_fails_when_the_connection_breaks() {
    let (one, _other) = pair();
    let waiting = tokio::spawn({
        let one = Arc::clone(&one);
        async move { one.call(call(vec![], Duration::from_secs(60))).await }
    });
    while one.pending.calls.lock().is_empty() {
        tokio::task::yield_now().await;
    }
    one.end();
    assert_eq!(waiting.await.unwrap(), Err(Failure::Lost));
    let late = one.call(call(vec![1], Duration::from_secs(1))).await;
    assert!(matches!(late, Err(Failure::NotSent(_))), "{late:?}");
}

#[tokio::test(start_paused = true)]
async fn send_queue_is_bounded_when_the_peer_does_not_read() {
    let metrics = PeerMetrics::default();
    let (link, _frames) = Link::new(proto::Hello::default(), &metrics, CancellationToken::new());
    let mut rejected = 0;
    for _ in 0..200 {
        let body = vec![1; LARGE_CALL_BYTES];
        let sent = link.call(call(body, Duration::from_millis(1))).now_or_never();
        rejected += usize::from(matches!(sent, Some(Err(Failure::NotSent(_)))));
    }
    assert_eq!(rejected, 0, "12 MiB fit in the queue");
    let many = stream::iter(0..2_000)
        .map(|_| link.call(call(vec![1; LARGE_CALL_BYTES], Duration::from_millis(1))));
    let outcomes: Vec<_> = many.buffer_unordered(2_000).collect().await;
    assert!(
        outcomes.iter().any(|o| matches!(o, Err(Failure::NotSent(_)))),
        "125 MiB do not fit in the queue"
    );
}

#[tokio::test(start_paused = true)]
async fn small_calls_share_a_frame_and_overtake_large_ones() {
    let metrics = PeerMetrics::default();
    let (link, mut frames) = Link::new(proto::Hello::default(), &metrics, CancellationToken::new());
    assert!(frames.next().await.unwrap().hello.is_some());
    let bodies = [vec![1; LARGE_CALL_BYTES + 1], vec![2], vec![3]];
    for body in bodies {
        let link = Arc::clone(&link);
        tokio::spawn(async move { link.call(call(body, Duration::from_secs(1))).await });
        tokio::task::yield_now().await;
    }
    let sizes = |frame: proto::Frame| -> Vec<usize> {
        frame.calls.iter().map(|call| call.body.len()).collect()
    };
    assert_eq!(sizes(frames.next().await.unwrap()), [1, 1]);
    assert_eq!(sizes(frames.next().await.unwrap()), [LARGE_CALL_BYTES + 1]);
}

#[tokio::test(start_paused = true)]
async fn batchable_calls_share_a_frame_after_a_short_delay() {
    let metrics = PeerMetrics::default();
    let (link, mut frames) = Link::new(proto::Hello::default(), &metrics, CancellationToken::new());
    assert!(frames.next().await.unwrap().hello.is_some());
    let send = |body: Vec<u8>, priority: Priority| {
        let link = Arc::clone(&link);
        let call = Call { priority, ..call(body, Duration::from_secs(1)) };
        tokio::spawn(async move { link.call(call).await });
    };
    let began = tokio::time::Instant::now();
    send(vec![1], Priority::Batched);
    let late = async {
        sleep(Duration::from_millis(1)).await;
        send(vec![2], Priority::Batched);
    };
    let (frame, ()) = tokio::join!(frames.next(), late);
    let bodies =
        |frame: &proto::Frame| frame.calls.iter().map(|call| call.body[0]).collect::<Vec<_>>();
    assert_eq!(bodies(&frame.unwrap()), [1, 2]);
    assert!(began.elapsed() < Duration::from_millis(10), "{:?}", began.elapsed());
    send(vec![3], Priority::Batched);
    tokio::task::yield_now().await;
    send(vec![4], Priority::Immediate);
    let began = tokio::time::Instant::now();
    let mut both = bodies(&frames.next().await.unwrap());
    both.sort_unstable();
    assert_eq!(
        (both, began.elapsed()),
        (vec![3, 4], Duration::ZERO),
        "an urgent message is not delayed"
    );
}

#[tokio::test(start_paused = true)]
async fn reconnect_request_reaches_the_peer() {
    let (one, other) = pair();
    one.request_reconnect();
    assert!(other.closed_or_reconnect().await);
    assert!(one.closed_or_reconnect().now_or_never().is_none(), "the link stays open meanwhile");
}
