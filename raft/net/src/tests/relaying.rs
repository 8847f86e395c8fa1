//! Three nodes, of which the first cannot connect to the third.

use tokio::sync::Notify;

use super::*;

async fn chain(last: Host) -> [Node; 3] {
    let ca = Pki::new();
    let n1 = Node::start(&ca, 1, "n1", 7).await;
    let n2 = Node::start(&ca, 2, "n2", 7).await;
    let n3 = Node::start(&ca, 3, "n3", 7).await;
    n3.links.register_host(last);
    n1.dial(&[&n2], Vec::new());
    n2.dial(&[&n1, &n3], Vec::new());
    n3.dial(&[&n1, &n2], Vec::new());
    until(|| n1.links.relayed_nodes() == [NodeId(3)], "a route").await;
    [n1, n2, n3]
}

#[tokio::test]
async fn a_relayed_call_has_its_origin_and_the_outcome_of_a_direct_one() {
    let mut last = host("n3");
    let respond = last.handle_call;
    last.handle_call =
        Arc::new(move |from, group, _| respond(from, group, from.0.to_string().into()));
    let [n1, n2, n3] = chain(last).await;
    assert_eq!(n1.call(3, 0, b"").await.unwrap(), b"n31");
    let rejected = PeerError::Rejected { node: NodeId(3), detail: "no".to_owned() };
    assert_eq!(n1.call(3, 1, b"").await, Err(rejected));

    // The relay has not learnt yet that the first node was removed.
    n3.address_book.replace([n2.member()], NodeId(9));
    assert!(matches!(n1.call(3, 0, b"").await, Err(PeerError::Unreachable { .. })));
}

#[tokio::test]
async fn a_call_that_arrived_before_its_path_broke_is_not_reported_as_unsent() {
    let arrived = Arc::new(Notify::new());
    let notify = Arc::clone(&arrived);
    let mut last = host("n3");
    last.handle_call = Arc::new(move |_, _, _| {
        notify.notify_one();
        std::future::pending().boxed()
    });
    let [n1, _n2, n3] = chain(last).await;
    let call = Call { group: 0, body: Vec::new(), deadline: 20 * SECOND, priority: Priority::Bulk };
    let call = tokio::spawn(n1.links.call(NodeId(3), call));
    tokio::time::timeout(20 * SECOND, arrived.notified()).await.unwrap();
    n3.stop.cancel();
    assert_eq!(call.await.unwrap(), Err(PeerError::Lost { node: NodeId(3) }));
    until(|| !n1.links.is_connected(NodeId(3)), "the withdrawal of the route").await;
}
