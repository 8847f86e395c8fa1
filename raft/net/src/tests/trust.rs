//! Established connections while certificates and CAs change.

use super::*;
use crate::tls::tests::pki::Wish;

/// Returns the age of a node's current connection to a peer.
fn age(node: &Node, of: u64) -> Option<Duration> {
    match node.links.state(NodeId(of)) {
        LinkState::Connected { since, .. } => Some(since),
        LinkState::Down(_) => None,
    }
}

#[tokio::test]
async fn a_renewed_certificate_opens_connections_anew_without_a_break() {
    let authority = Pki::new();
    let n1 = Node::start(&authority, 1, "n1", 7).await;
    let n2 = Node::start(&authority, 2, "n2", 7).await;
    n1.dial(&[&n2], Vec::new());
    n1.until_connected(2).await;
    n2.until_connected(1).await;
    // Renew first on the side that dialled, then on the side that accepted.
    for (renewing, other, name) in [(&n1, &n2, "n1"), (&n2, &n1, "n2")] {
        sleep(Duration::from_millis(200)).await;
        let call = Call { group: 2, body: Vec::new(), deadline: 3 * SECOND, haste: Haste::Now };
        let under_way = other.links.call(renewing.myself.node, call);
        authority.renew(&renewing.files, &Wish { names: &[name], ..Wish::good() });
        assert!(renewing.credentials.reload(name).unwrap());
        let before = Instant::now();
        renewing.links.renew();
        let id = renewing.myself.node.0;
        let is_another = || age(other, id).is_some_and(|age| age < before.elapsed());
        let replaced = async {
            while !is_another() {
                assert!(before.elapsed() < 20 * SECOND, "the connection was not replaced");
                assert_eq!(other.ask(id, 0, b"?").await.unwrap(), [name.as_bytes(), b"?"].concat());
                assert!(renewing.ask(other.myself.node.0, 0, b"?").await.is_ok());
            }
        };
        let (under_way, ()) = tokio::join!(under_way, replaced);
        assert!(matches!(under_way, Err(PeerError::TimedOut { .. })), "{under_way:?}");
    }
}

#[tokio::test]
async fn a_connection_ends_with_the_certificate_that_it_was_opened_with() {
    let authority = Pki::new();
    let n1 = Node::start(&authority, 1, "n1", 7).await;
    let short = authority.node_for("n2", 8 * SECOND);
    let n2 = Node::start_with(short, 2, "n2", 7).await;
    n1.dial(&[&n2], Vec::new());
    n1.until_connected(2).await;
    n1.links.judge(&n1.credentials);
    assert_eq!(n1.ask(2, 0, b"?").await.unwrap(), b"n2?", "the certificate is still valid");
    let judged = || {
        n1.links.judge(&n1.credentials);
        age(&n1, 2).is_none()
    };
    until(judged, "the disconnect").await;
    let said = || match n1.links.state(NodeId(2)) {
        LinkState::Down(Some(why)) => why,
        state => format!("{state:?}"),
    };
    until(|| said().contains("certificate has expired"), "the reason").await;
}

#[tokio::test]
async fn a_connection_ends_with_the_authority_that_has_signed_its_other_side() {
    let (former, next) = (Pki::new(), Pki::new());
    let n1 = Node::start(&former, 1, "n1", 7).await;
    let n2 = Node::start(&former, 2, "n2", 7).await;
    n1.dial(&[&n2], Vec::new());
    n1.until_connected(2).await;
    next.renew(&n1.files, &Wish { names: &["n1"], ..Wish::good() });
    n1.files.write("ca.pem", &next.ca_pem());
    assert!(n1.credentials.reload("n1").unwrap());
    n1.links.judge(&n1.credentials);
    until(|| age(&n1, 2).is_none(), "the disconnect").await;
    assert!(matches!(n1.ask(2, 0, b"?").await, Err(PeerError::Unreachable { .. })));
}
