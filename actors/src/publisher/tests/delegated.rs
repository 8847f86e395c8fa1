//! Sessions that a node runs at a leader's request.

use model::NodeId;

use super::*;
use crate::publisher::delegate::{Operation, Request, Status};

struct Fixture {
    shards: Shards,
    sink: Arc<MemorySink>,
    delegate: Delegate,
}

impl Fixture {
    /// Creates a shard with three unpublished events.
    async fn new() -> Self {
        let shards = one_shard().await;
        let sink = Arc::new(MemorySink::default());
        publisher(&shards, sink.clone()).ensure_cursor(Offset(0)).await.unwrap();
        declare(&shards, 0..3).await;
        let sinks = Sinks::new(vec![sink.clone()], PublishMetrics::default());
        let delegate = Delegate::start(&shards, &sinks);
        Self { shards, sink, delegate }
    }

    fn request(&self, operation: Operation) -> Request {
        let leader = self.shards.node_id();
        Request { sink: "memory".to_owned(), shard: SHARD, leader, id: 1, operation }
    }

    /// Sends a request, renews the session until it ends, and returns the reason.
    async fn end_after(&self, mut request: Request) -> String {
        let ending = async {
            loop {
                if let Status::Ended(reason) = self.delegate.serve(&request).await.unwrap() {
                    return reason;
                }
                request.operation = Operation::Renew;
            }
        };
        timeout(WAIT_TIMEOUT, ending).await.expect("the session ends")
    }
}

#[tokio::test]
async fn semantics_10_a_delegated_session_publishes_until_the_next_one_fences_it() {
    let fixture = Fixture::new().await;
    let Fixture { shards, sink, delegate } = &fixture;
    let taking_over = async {
        caught_up(shards, "memory").await;
        let stale = Request { id: 0, ..fixture.request(Operation::Stop) };
        delegate.serve(&stale).await.unwrap_err();
        Running::start(publisher(shards, sink.clone()))
    };
    let (reason, next) =
        tokio::join!(fixture.end_after(fixture.request(Operation::Start)), taking_over);
    assert!(reason.contains("another publisher"), "{reason}");
    declare(shards, 3..5).await;
    caught_up(shards, "memory").await;
    next.stop().await;
    assert_eq!(sink.offsets(), [1, 2, 3, 4, 5]);
}

#[tokio::test]
async fn a_deposed_leader_cannot_delegate() {
    let fixture = Fixture::new().await;
    fixture.end_after(Request { leader: NodeId(9), ..fixture.request(Operation::Start) }).await;
    assert!(fixture.sink.offsets().is_empty());
}

#[tokio::test]
async fn a_delegated_session_ends_with_its_first_error() {
    let fixture = Fixture::new().await;
    fixture.sink.set(Behavior::Failing);
    let reason = fixture.end_after(fixture.request(Operation::Start)).await;
    assert!(reason.contains("is not accepting events"), "{reason}");
}
