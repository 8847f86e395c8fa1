//! Connections from non-members, with and without a certificate.

use super::*;

#[tokio::test]
async fn valid_certificate_without_membership_is_rejected() {
    let ca = Pki::new();
    let n1 = Node::start(&ca, 1, "n1", 7).await;
    n1.dial(&[], Vec::new());
    // The non-member needs a lower id than its target, because the lower id dials.
    let n99 = Node::start(&ca, 99, "n99", 7).await;
    let stranger = Node::start(&ca, 50, "n50", 7).await;
    n99.dial(&[], Vec::new());
    stranger.dial(&[], Vec::new());
    stranger.address_book.add_reported([n99.member()]);
    n99.until_rejected("not_admitted").await;
    assert!(matches!(n99.links.state(NodeId(50)), LinkState::Down(_)));
    assert!(matches!(n99.call(50, 0, b"?").await, Err(PeerError::Unreachable { .. })));
    assert!(stranger.call(99, 0, b"?").await.is_err());
}

#[tokio::test]
async fn recently_joined_node_is_verified_with_the_configured_peers() {
    let ca = Pki::new();
    let seed = Node::start(&ca, 1, "n1", 7).await;
    let [joined, here] = [(50, "n50"), (99, "n99")].map(|(id, name)| Node::start(&ca, id, name, 7));
    let (joined, here) = (joined.await, here.await);
    here.dial(&[], vec![seed.address.clone()]);
    until(|| !here.address_book.members().is_empty(), "the seed's response").await;
    let members = vec![joined.member()];
    let standing = move || {
        let members = members.clone();
        Standing::Member(Joined { cluster: cluster(7), shards: 16, node: NodeId(1), members })
    };
    seed.links.register_host(Host { standing: Arc::new(standing), ..host("n1") });
    joined.dial(&[], Vec::new());
    joined.address_book.add_reported([here.member()]);
    here.until_connected(50).await;
    // Each side registers the link independently.
    joined.until_connected(99).await;
    assert_eq!(joined.call(99, 0, b"?").await.unwrap(), b"n99?");
}

#[tokio::test]
async fn removed_node_cannot_list_the_members() {
    let ca = Pki::new();
    let n1 = Node::start(&ca, 1, "n1", 7).await;
    let removed = ca.node("n9").credentials();
    let error = query_membership(&removed, &n1.address).await.unwrap_err().to_string();
    assert!(error.contains("n9 was removed"), "{error}");
}

#[tokio::test]
async fn hundreds_of_idle_connections_do_not_block_a_member() {
    let ca = Pki::new();
    let n1 = Node::start(&ca, 1, "n1", 7).await;
    let n2 = Node::start(&ca, 2, "n2", 7).await;
    // While a blocking task runs, a paused clock moves only by `advance`.
    let (_running, finished) = std::sync::mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || finished.recv());
    tokio::time::pause();
    let mut silent = Vec::new();
    for _ in 0..300 {
        silent.push(TcpStream::connect(&n2.address).await.unwrap());
    }
    let began = Instant::now();
    n1.dial(&[&n2], Vec::new());
    while !matches!(n1.links.state(NodeId(2)), LinkState::Connected { .. }) {
        // An idle connection times out after two seconds.
        assert!(began.elapsed() < SECOND, "the member waits for the idle connections");
        let poll_interval = || std::thread::sleep(Duration::from_millis(20));
        tokio::task::spawn_blocking(poll_interval).await.unwrap();
        tokio::time::advance(Duration::from_millis(1)).await;
    }
    tokio::time::resume();
    assert_eq!(n1.call(2, 0, b"?").await.unwrap(), b"n2?");
}
