//! Connections from non-members, with and without a certificate.

use super::*;

#[tokio::test]
async fn a_certificate_without_membership_opens_nothing() {
    let authority = Pki::new();
    let n1 = Node::start(&authority, 1, "n1", 7).await;
    n1.dial(&[], Vec::new());
    // The non-member needs a lower id than its target, because the lower id dials.
    let n99 = Node::start(&authority, 99, "n99", 7).await;
    let stranger = Node::start(&authority, 50, "n50", 7).await;
    n99.dial(&[], Vec::new());
    stranger.dial(&[], Vec::new());
    stranger.book.complete([n99.member()]);
    n99.until_refused("not_admitted").await;
    assert!(matches!(n99.links.state(NodeId(50)), LinkState::Down(_)));
    assert!(matches!(n99.ask(50, 0, b"?").await, Err(PeerError::Unreachable { .. })));
    assert!(stranger.ask(99, 0, b"?").await.is_err());
}

#[tokio::test]
async fn who_has_joined_a_moment_ago_is_asked_for_at_the_configured_peers() {
    let authority = Pki::new();
    let seed = Node::start(&authority, 1, "n1", 7).await;
    let [joined, here] =
        [(50, "n50"), (99, "n99")].map(|(id, name)| Node::start(&authority, id, name, 7));
    let (joined, here) = (joined.await, here.await);
    here.dial(&[], vec![seed.address.clone()]);
    until(|| !here.book.members().is_empty(), "the seed's response").await;
    let members = vec![joined.member()];
    let standing = move || {
        let members = members.clone();
        Standing::Member(Joined { cluster: cluster(7), shards: 16, node: NodeId(1), members })
    };
    seed.links.lend(Host { standing: Arc::new(standing), ..host("n1") });
    joined.dial(&[], Vec::new());
    joined.book.complete([here.member()]);
    here.until_connected(50).await;
    // Each side registers the link independently.
    joined.until_connected(99).await;
    assert_eq!(joined.ask(99, 0, b"?").await.unwrap(), b"n99?");
}

#[tokio::test]
async fn who_was_removed_is_not_told_who_the_members_are() {
    let authority = Pki::new();
    let n1 = Node::start(&authority, 1, "n1", 7).await;
    let removed = authority.node("n9").credentials();
    let refused = ask_standing(&removed, &n1.address).await.unwrap_err().to_string();
    assert!(refused.contains("n9 was removed"), "{refused}");
}

#[tokio::test]
async fn hundreds_of_silent_connections_keep_no_member_out() {
    let authority = Pki::new();
    let n1 = Node::start(&authority, 1, "n1", 7).await;
    let n2 = Node::start(&authority, 2, "n2", 7).await;
    let mut silent = Vec::new();
    for _ in 0..300 {
        silent.push(TcpStream::connect(&n2.address).await.unwrap());
    }
    let began = Instant::now();
    n1.dial(&[&n2], Vec::new());
    n1.until_connected(2).await;
    // The member did not have to wait for any of them to time out.
    assert!(began.elapsed() < 5 * SECOND, "{:?}", began.elapsed());
    assert_eq!(n1.ask(2, 0, b"?").await.unwrap(), b"n2?");
}
