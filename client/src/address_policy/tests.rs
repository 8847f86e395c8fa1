//! Tests of the policy alone: nothing is sent to any of these addresses.

use super::*;

const OWN: IpAddr = v4(10, 0, 0, 5);

fn policy_allowing(allow: &[&str]) -> AddressPolicy {
    let net = |text: &&str| text.parse().expect("a network");
    AddressPolicy::new(allow.iter().map(net).collect(), vec![7420, 0])
}

fn blocked_reason(policy: &AddressPolicy, address: &str, port: u16) -> Option<&'static str> {
    let ip = embedded_ipv4(address.parse().expect(address));
    policy.blocked_reason((ip, port), |ip| ip == OWN)
}

#[test]
fn host_local_addresses_are_blocked_in_every_notation() {
    for (what, addresses) in [
        (
            Some("a cloud's metadata service"),
            &[
                "169.254.169.254",
                "::ffff:169.254.169.254",
                "::169.254.169.254",
                "64:ff9b::169.254.169.254",
                "64:ff9b:1::169.254.169.254",
                "2002:a9fe:a9fe::1",
                "169.254.170.2",
                "168.63.129.16",
                "100.100.100.200",
                "fd00:ec2::254",
                "fe80::a9fe:a9fe",
            ][..],
        ),
        (
            Some("a loopback address"),
            &["127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1", "2002:7f00:1::"],
        ),
        (Some("an unspecified address"), &["0.0.0.0", "0.1.2.3", "::", "::ffff:0.0.0.0"]),
        (Some("a link-local address"), &["169.254.20.10", "fe80::1", "64:ff9b::169.254.1.1"]),
        (Some("a multicast address"), &["224.0.0.1", "ff02::1"]),
        (Some("the broadcast address"), &["255.255.255.255"]),
        (
            None,
            &[
                "10.0.0.1",
                "172.16.0.1",
                "192.168.1.1",
                "100.64.0.1",
                "192.0.2.1",
                "fd12:3456::1",
                "2001:db8::1",
                "::ffff:10.0.0.1",
                "64:ff9b::192.0.2.1",
            ],
        ),
    ] {
        for address in addresses {
            assert_eq!(blocked_reason(&policy_allowing(&[]), address, 80), what, "{address}");
        }
    }
}

#[test]
fn nodes_port_is_blocked_only_on_its_own_addresses() {
    let own = Some("a port of this node itself");
    for (address, port, what) in [
        ("10.0.0.5", 7420, own),
        ("::ffff:10.0.0.5", 7420, own),
        ("10.0.0.5", 443, None),
        ("10.0.0.6", 7420, None),
        // An echo request.
        ("10.0.0.5", 0, None),
    ] {
        assert_eq!(blocked_reason(&policy_allowing(&[]), address, port), what, "{address} {port}");
    }
    assert_eq!(blocked_reason(&policy_allowing(&["10.0.0.0/8"]), "10.0.0.5", 7420), None);
    assert!(is_local_address(v4(127, 0, 0, 1)));
}

#[test]
fn allow_list_needs_the_exact_address_of_a_metadata_service() {
    let wide = policy_allowing(&["127.0.0.0/8", "169.254.0.0/16", "::/0"]);
    for address in ["127.0.0.1", "::ffff:127.0.0.1", "169.254.20.10", "::1", "fe80::1"] {
        assert_eq!(blocked_reason(&wide, address, 80), None, "{address}");
    }
    for address in ["169.254.169.254", "fd00:ec2::254", "0.0.0.0", "::ffff:0.0.0.0"] {
        assert!(blocked_reason(&wide, address, 80).is_some(), "{address}");
    }
    let exact = policy_allowing(&["169.254.169.254/32", "100.100.100.200/31"]);
    assert_eq!(blocked_reason(&exact, "169.254.169.254", 80), None);
    assert!(blocked_reason(&exact, "100.100.100.200", 80).is_some());
}

#[test]
fn rejection_names_the_address_the_reason_and_the_remedy() {
    let rejected =
        |peer: &str| policy_allowing(&[]).permit(peer.parse().expect("an address and a port"));
    let detail = "checks and receivers that are declared over the API may not reach [::ffff:127.0.0.1]:80, a loopback address; to \
        allow it, list 127.0.0.1 in `targets.allow` of the node's configuration";
    assert_eq!(
        rejected("[::ffff:127.0.0.1]:80"),
        Err(ProbeError::missed(Miss::Permission, detail))
    );
    let echo = rejected("127.0.0.1:0").map_err(ProbeError::into_detail);
    assert!(echo.is_err_and(|detail| detail.contains("may not reach 127.0.0.1, a loopback")));
    assert_eq!(rejected("10.0.0.1:80"), Ok(()));
}

#[test]
fn recorded_exceptions_open_only_their_own_port_and_no_metadata_service() {
    let policy = policy_allowing(&[]);
    let shop = SocketAddr::new(v4(127, 0, 0, 1), 8000);
    let metadata = SocketAddr::new(METADATA[0], 80);
    let recording = policy.recording();
    assert!(recording.permit(shop).is_ok());
    assert!(recording.permit(metadata).is_err());
    assert!(recording.permit(SocketAddr::new(v4(192, 0, 2, 1), 80)).is_err());
    assert_eq!(recording.recorded(), BTreeSet::from([shop]));

    let of_shop = policy.with_exceptions(BTreeSet::from([shop, metadata]));
    assert!(of_shop.permit(shop).is_ok());
    assert!(of_shop.permit(SocketAddr::new(shop.ip(), 8001)).is_err());
    assert!(of_shop.permit(metadata).is_err());
    assert!(policy.permit(shop).is_err());
}
