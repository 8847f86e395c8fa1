//! Tests of service discovery on typical hosts.

use super::{super::containers::Published, *};

/// Builds listeners, each with its process name, or an empty name for an unknown owner.
fn seen(listeners: &[(&str, &str)]) -> (Ports, Owners) {
    let mut owners = Owners::default();
    let mut sockets = Vec::new();
    for ((address, program), inode) in listeners.iter().zip(1..) {
        sockets.push(Listener { address: address.parse().unwrap(), inode });
        if !program.is_empty() {
            owners.names.insert(inode, (*program).to_owned());
        }
    }
    let ports = Ports { listeners: sockets, ephemeral: 32_768..=60_999, has_ipv6_loopback: true };
    (ports, owners)
}

fn container(name: &str, image: &str, published: &[(&str, u16)]) -> Container {
    let published = published
        .iter()
        .map(|(address, inner)| Published { address: address.parse().unwrap(), inner: *inner });
    Container { name: name.into(), image: image.into(), published: published.collect() }
}

fn watched(services: &Services) -> Vec<(String, String, Speaks)> {
    let told = |s: &Service| (s.name.clone(), s.open.address.to_string(), s.speaks);
    services.watched.iter().map(told).collect()
}

fn told(name: &str, address: &str, speaks: Speaks) -> (String, String, Speaks) {
    (name.to_owned(), address.to_owned(), speaks)
}

#[test]
fn both_families_of_a_port_are_one_service() {
    let (mut ports, owners) = seen(&[
        ("[::]:80", "nginx"),
        ("0.0.0.0:80", "nginx"),
        ("0.0.0.0:443", "nginx"),
        ("[::]:9100", "node_exporter"),
        ("127.0.0.1:5432", "postgres"),
        ("[::1]:5432", "postgres"),
        ("10.0.0.1:53", "dnsmasq"),
        ("[fe80::1]:54", "dnsmasq"),
        ("127.0.0.53:53", "systemd-resolved"),
        ("0.0.0.0:22", "systemd"),
        ("0.0.0.0:6379", ""),
        ("0.0.0.0:9999", ""),
    ]);
    let expected = [
        told("ssh", "127.0.0.1:22", Speaks::Anything),
        told("dnsmasq", "10.0.0.1:53", Speaks::Anything),
        told("systemd-resolved", "127.0.0.53:53", Speaks::Anything),
        told("nginx-80", "127.0.0.1:80", Speaks::Http),
        told("nginx-443", "127.0.0.1:443", Speaks::Tls),
        told("postgres", "127.0.0.1:5432", Speaks::Anything),
        told("redis", "127.0.0.1:6379", Speaks::Anything),
        told("node_exporter", "[::1]:9100", Speaks::Anything),
        told("port-9999", "127.0.0.1:9999", Speaks::Anything),
    ];
    assert_eq!(watched(&Services::of(&ports, &owners, &[])), expected);
    ports.has_ipv6_loopback = false;
    let found = watched(&Services::of(&ports, &owners, &[]));
    assert!(found.contains(&told("node_exporter", "127.0.0.1:9100", Speaks::Anything)));
}

#[test]
fn what_is_published_belongs_to_its_container() {
    let (ports, owners) = seen(&[
        ("0.0.0.0:8081", "docker-proxy"),
        ("[::]:8081", "docker-proxy"),
        ("127.0.0.1:53", "unbound"),
        ("0.0.0.0:8082", "docker-proxy"),
    ]);
    let containers = [
        container("shop", "nginx", &[("0.0.0.0:8081", 80), ("[::]:8081", 80)]),
        container("dns", "pihole", &[("10.0.0.1:53", 53)]),
        container("edge", "caddy:2", &[("0.0.0.0:443", 443)]),
        container("idle", "redis", &[]),
    ];
    let expected = [
        told("dns", "10.0.0.1:53", Speaks::Anything),
        told("unbound", "127.0.0.1:53", Speaks::Anything),
        told("edge", "127.0.0.1:443", Speaks::TlsByName),
        told("shop", "127.0.0.1:8081", Speaks::Http),
        told("docker-proxy", "127.0.0.1:8082", Speaks::Anything),
    ];
    assert_eq!(watched(&Services::of(&ports, &owners, &containers)), expected);
}

#[test]
fn names_that_are_taken_are_told_apart() {
    let (ports, owners) = seen(&[
        ("0.0.0.0:81", "nginx"),
        ("0.0.0.0:82", "nginx"),
        ("0.0.0.0:83", "nginx-81"),
        ("0.0.0.0:84", "日本"),
    ]);
    let services = Services::of(&ports, &owners, &[]);
    let names: Vec<_> = services.watched.iter().map(|service| service.name.as_str()).collect();
    assert_eq!(names, ["nginx-81", "nginx-82", "nginx-81-too", "port-84"]);
}

#[test]
fn what_is_seldom_a_service_is_left_out_with_its_reason() {
    let (ports, mut owners) = seen(&[
        ("127.0.0.1:7420", "bellwether"),
        ("127.0.0.1:9001", "bellwether"),
        ("0.0.0.0:2049", ""),
        ("0.0.0.0:3260", ""),
        ("127.0.0.1:41234", "containerd"),
    ]);
    let left_out = |owners: &Owners| -> Vec<(Reason, Vec<u16>)> {
        let left_out = Services::of(&ports, owners, &[]).left_out.into_iter();
        let ports = |all: &[Open]| all.iter().map(|open| open.address.port()).collect();
        left_out.map(|(reason, all)| (reason, ports(&all))).collect()
    };
    let expected = |unseen: &[u16]| {
        [
            (Reason::Own, vec![7420, 9001]),
            (Reason::NoProgram, unseen.to_vec()),
            (Reason::Ephemeral, vec![41_234]),
        ]
    };
    assert_eq!(left_out(&owners), expected(&[2049]));
    owners.is_complete = true;
    assert_eq!(left_out(&owners), expected(&[2049, 3260]));
}

#[test]
fn of_very_many_services_the_first_hundred_are_watched() {
    let addresses: Vec<String> = (1_000..1_130).map(|port| format!("0.0.0.0:{port}")).collect();
    let listeners: Vec<_> = addresses.iter().map(|address| (address.as_str(), "java")).collect();
    let (ports, owners) = seen(&listeners);
    let services = Services::of(&ports, &owners, &[]);
    assert_eq!((services.watched.len(), services.beyond), (100, 30));
    assert_eq!(services.watched[99].name, "java-1099");
}
