//! Well-known ports, with their usual service and protocol.

/// The protocol of a service, which determines its check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Speaks {
    /// Checked with an HTTP request.
    Http,
    /// Checked with a TLS handshake, without verifying the certificate.
    Tls,
    /// Checked with a TCP connection, because the server requires a known SNI name for TLS.
    TlsByName,
    /// Checked with a TCP connection.
    Anything,
}

use Speaks::{Anything, Http, Tls};

/// The well-known ports, sorted by number.
const USUAL: [(u16, &str, Speaks); 47] = [
    (22, "ssh", Anything),
    (25, "smtp", Anything),
    (53, "dns", Anything),
    (80, "http", Http),
    (110, "pop3", Anything),
    (111, "rpcbind", Anything),
    (139, "netbios", Anything),
    (143, "imap", Anything),
    (389, "ldap", Anything),
    (443, "https", Tls),
    (445, "smb", Anything),
    (465, "smtps", Tls),
    (587, "submission", Anything),
    (631, "cups", Anything),
    (636, "ldaps", Tls),
    (853, "dns-over-tls", Tls),
    (873, "rsync", Anything),
    (993, "imaps", Tls),
    (995, "pop3s", Tls),
    (1433, "mssql", Anything),
    (1521, "oracle", Anything),
    (1883, "mqtt", Anything),
    (2049, "nfs", Anything),
    (2181, "zookeeper", Anything),
    (2379, "etcd", Anything),
    (3128, "squid", Anything),
    (3306, "mysql", Anything),
    (3389, "rdp", Anything),
    (5061, "sips", Tls),
    (5432, "postgres", Anything),
    (5671, "amqps", Tls),
    (5672, "amqp", Anything),
    (5900, "vnc", Anything),
    (6379, "redis", Anything),
    (6443, "kubernetes", Tls),
    (6650, "pulsar", Anything),
    (8080, "http", Http),
    (8443, "https", Tls),
    (8883, "mqtts", Tls),
    (9042, "cassandra", Anything),
    (9090, "prometheus", Anything),
    (9092, "kafka", Anything),
    (9100, "node-exporter", Anything),
    (9200, "elasticsearch", Anything),
    (9443, "https", Tls),
    (11211, "memcached", Anything),
    (27017, "mongodb", Anything),
];

/// Returns the usual service name and protocol of a port.
pub(super) fn usual(port: u16) -> Option<(&'static str, Speaks)> {
    let at = USUAL.binary_search_by_key(&port, |(port, ..)| *port).ok()?;
    Some((USUAL[at].1, USUAL[at].2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_usual_port_is_found() {
        assert!(USUAL.iter().all(|(port, name, speaks)| usual(*port) == Some((name, *speaks))));
        assert_eq!(usual(8_081), None);
    }
}
