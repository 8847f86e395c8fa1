//! Established connections while certificates and CAs change.

use super::*;
use crate::tls::tests::pki::CertificateSpec;

/// Returns the age of a node's current connection to a peer.
fn age(node: &Node, of: u64) -> Option<Duration> {
    match node.links.state(NodeId(of)) {
        LinkState::Connected { since, .. } => Some(since),
        LinkState::Down(_) => None,
    }
}

#[tokio::test]
async fn certificate_renewal_reconnects_without_failing_calls() {
    let ca = Pki::new();
    let n1 = Node::start(&ca, 1, "n1", 7).await;
    let n2 = Node::start(&ca, 2, "n2", 7).await;
    n1.dial(&[&n2], Vec::new());
    n1.until_connected(2).await;
    n2.until_connected(1).await;
    // Renew first on the side that dialled, then on the side that accepted.
    for (renewing, other, name) in [(&n1, &n2, "n1"), (&n2, &n1, "n2")] {
        sleep(Duration::from_millis(200)).await;
        let call = Call {
            group: 2,
            body: Vec::new(),
            deadline: 3 * SECOND,
            priority: Priority::Immediate,
        };
        let in_flight = other.links.call(renewing.local_node.node, call);
        ca.renew(&renewing.files, &CertificateSpec { names: &[name], ..CertificateSpec::valid() });
        assert!(renewing.credentials.reload(name).unwrap());
        let before = Instant::now();
        renewing.links.renew();
        let id = renewing.local_node.node.0;
        let is_another = || age(other, id).is_some_and(|age| age < before.elapsed());
        let replaced = async {
            while !is_another() {
                assert!(before.elapsed() < 20 * SECOND, "the connection was not replaced");
                assert_eq!(
                    other.call(id, 0, b"?").await.unwrap(),
                    [name.as_bytes(), b"?"].concat()
                );
                assert!(renewing.call(other.local_node.node.0, 0, b"?").await.is_ok());
            }
        };
        let (in_flight, ()) = tokio::join!(in_flight, replaced);
        assert!(matches!(in_flight, Err(PeerError::TimedOut { .. })), "{in_flight:?}");
    }
}

#[tokio::test]
async fn connection_closes_when_the_peer_certificate_expires() {
    let ca = Pki::new();
    let n1 = Node::start(&ca, 1, "n1", 7).await;
    let short = ca.node_for("n2", 8 * SECOND);
    let n2 = Node::start_with(short, 2, "n2", 7).await;
    n1.dial(&[&n2], Vec::new());
    n1.until_connected(2).await;
    n1.links.revalidate_certificates(&n1.credentials);
    assert_eq!(n1.call(2, 0, b"?").await.unwrap(), b"n2?", "the certificate is still valid");
    let judged = || {
        n1.links.revalidate_certificates(&n1.credentials);
        age(&n1, 2).is_none()
    };
    until(judged, "the disconnect").await;
    let last_error = || match n1.links.state(NodeId(2)) {
        LinkState::Down(Some(reason)) => reason,
        state => format!("{state:?}"),
    };
    until(|| last_error().contains("certificate has expired"), "the reason").await;
}

#[tokio::test]
async fn connection_closes_when_the_peer_ca_is_no_longer_trusted() {
    let (previous, next) = (Pki::new(), Pki::new());
    let n1 = Node::start(&previous, 1, "n1", 7).await;
    let n2 = Node::start(&previous, 2, "n2", 7).await;
    n1.dial(&[&n2], Vec::new());
    n1.until_connected(2).await;
    next.renew(&n1.files, &CertificateSpec { names: &["n1"], ..CertificateSpec::valid() });
    n1.files.write("ca.pem", &next.ca_pem());
    assert!(n1.credentials.reload("n1").unwrap());
    n1.links.revalidate_certificates(&n1.credentials);
    until(|| age(&n1, 2).is_none(), "the disconnect").await;
    assert!(matches!(n1.call(2, 0, b"?").await, Err(PeerError::Unreachable { .. })));
}
