//! Builds the configuration of a node under test, as the YAML that users write.

use std::{
    fmt::Write,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};

use anyhow::Result;
use serde_json::Value;

use crate::ports::free_port;

/// The settings that vary between tests; [`crate::Node`] fills in ports and paths.
#[derive(Debug, Clone, Default)]
pub struct Config {
    cluster: String,
    shards: Option<u32>,
    /// Additional keys under `cluster`.
    cluster_extra: String,
    region: Option<String>,
    grpc: Option<u16>,
    listen: String,
    member: Option<Membership>,
    defaults: String,
    sinks: Vec<String>,
    no_file: bool,
    resources: Vec<Value>,
    extra: String,
}

/// The additional settings of a node in a multi-node cluster.
#[derive(Debug, Clone)]
pub struct Membership {
    /// The node's name, as in its certificate.
    pub name: String,
    /// The node's zone.
    pub zone: String,
    /// The node's peer address.
    pub peer: SocketAddr,
    /// The addresses listed under `peers`.
    pub peers: Vec<SocketAddr>,
    /// The directory with `ca.pem`, `NAME.pem` and `NAME.key`.
    pub certificates: PathBuf,
}

impl Membership {
    fn render(&self, yaml: &mut String) {
        let peers: Vec<String> = self.peers.iter().map(|peer| format!("\"{peer}\"")).collect();
        let file = |name: &str| {
            Value::from(self.certificates.join(name).display().to_string()).to_string()
        };
        let (cert, key) = (format!("{}.pem", self.name), format!("{}.key", self.name));
        let _ = writeln!(yaml, "peers: [{}]", peers.join(", "));
        let (ca, cert, key) = (file("ca.pem"), file(&cert), file(&key));
        let _ = writeln!(yaml, "tls: {{ ca_file: {ca}, cert_file: {cert}, key_file: {key} }}");
    }
}

impl Config {
    /// Creates a single-node cluster named `test`, without resources.
    #[must_use]
    pub fn new() -> Self {
        Self { cluster: "test".to_owned(), ..Self::default() }
    }

    /// Sets the cluster name.
    #[must_use]
    pub fn cluster(mut self, name: &str) -> Self {
        name.clone_into(&mut self.cluster);
        self
    }

    /// Sets the number of shards at bootstrap; 16 by default.
    #[must_use]
    pub fn shards(mut self, shards: u32) -> Self {
        self.shards = Some(shards);
        self
    }

    /// Sets the number of voters per shard at the bootstrap.
    #[must_use]
    pub fn voters(mut self, voters: usize) -> Self {
        self.cluster_extra += &format!(", voters: {voters}");
        self
    }

    /// Sets the node that bootstraps the cluster automatically.
    #[must_use]
    pub fn founder(mut self, name: &str) -> Self {
        self.cluster_extra += &format!(", founder: {name}");
        self
    }

    /// Enables automatic replacement of a node that has lost its disk.
    #[must_use]
    pub fn replace_lost(mut self) -> Self {
        self.cluster_extra += ", replace_lost: true";
        self
    }

    /// Sets the node's region; `eu-1` by default.
    #[must_use]
    pub fn region(mut self, name: &str) -> Self {
        self.region = Some(name.to_owned());
        self
    }

    /// Sets the gRPC port; an ephemeral port by default.
    #[must_use]
    pub fn grpc(mut self, port: u16) -> Self {
        self.grpc = Some(port);
        self
    }

    /// Adds keys under `listen`, as one line of YAML.
    #[must_use]
    pub fn listen(mut self, yaml: &str) -> Self {
        self.listen = format!(", {yaml}");
        self
    }

    /// Makes the node a member of a multi-node cluster.
    #[must_use]
    pub fn member(mut self, membership: Membership) -> Self {
        self.member = Some(membership);
        self
    }

    /// Sets the default check interval and timeout, such as `1s` and `500ms`. A single result changes health, so that
    /// tests need not wait for a second one.
    #[must_use]
    pub fn timing(mut self, interval: &str, timeout: &str) -> Self {
        self.defaults =
            format!("{{ interval: {interval}, timeout: {timeout}, failures: 1, successes: 1 }}");
        self
    }

    /// Adds a resource declaration.
    #[must_use]
    pub fn resource(mut self, declaration: Value) -> Self {
        self.resources.push(declaration);
        self
    }

    /// Adds a sink besides the file sink, as one line of YAML.
    #[must_use]
    pub fn sink(mut self, yaml: &str) -> Self {
        self.sinks.push(yaml.to_owned());
        self
    }

    /// Omits the file sink.
    #[must_use]
    pub fn without_file(mut self) -> Self {
        self.no_file = true;
        self
    }

    /// Appends lines verbatim; they may be invalid.
    #[must_use]
    pub fn extra(mut self, yaml: &str) -> Self {
        self.extra = format!("{yaml}\n");
        self
    }

    /// Renders the YAML for a node that stores everything under `dir` and listens on `http`.
    #[must_use]
    pub fn render(&self, dir: &Path, http: SocketAddr) -> String {
        let (name, zone, peer) = match &self.member {
            Some(member) => {
                let peer = format!(", peer: \"{}\"", member.peer);
                (member.name.as_str(), member.zone.as_str(), peer)
            }
            None => ("n1", "a", String::new()),
        };
        let grpc = SocketAddr::new(http.ip(), self.grpc.unwrap_or(0));
        let mut yaml = format!(
            "cluster: {{ name: {}, shards: {}{} }}\n\
             node: {{ name: {name}, region: {}, zone: {zone}, data_dir: {} }}\n\
             listen: {{ http: \"{http}\", grpc: \"{grpc}\"{peer}{} }}\n",
            self.cluster,
            self.shards.unwrap_or(16),
            self.cluster_extra,
            self.region.as_deref().unwrap_or("eu-1"),
            Value::from(dir.join("data").display().to_string()),
            self.listen,
        );
        if let Some(member) = &self.member {
            member.render(&mut yaml);
        }
        if !self.defaults.is_empty() {
            let _ = writeln!(yaml, "defaults: {}", self.defaults);
        }
        let events = Value::from(dir.join("events.jsonl").display().to_string());
        yaml.push_str("sinks:\n");
        if !self.no_file {
            let _ = writeln!(yaml, "  - file: {{ path: {events} }}");
        }
        for sink in &self.sinks {
            let _ = writeln!(yaml, "  - {{ {sink} }}");
        }
        yaml.push_str("resources:");
        yaml.push_str(if self.resources.is_empty() { " []\n" } else { "\n" });
        for resource in &self.resources {
            // One line of JSON is valid YAML.
            let _ = writeln!(yaml, "  - {resource}");
        }
        yaml + &self.extra
    }
}

/// The addresses that a node listens on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListenAddresses {
    /// The HTTP listener.
    pub http: SocketAddr,
    /// The gRPC listener.
    pub grpc: SocketAddr,
    /// The listener for other nodes.
    pub peer: SocketAddr,
}

impl ListenAddresses {
    /// Allocates free loopback ports.
    ///
    /// # Errors
    ///
    /// Fails if no port is free.
    pub fn loopback() -> Result<Self> {
        let free = || Ok::<_, anyhow::Error>((Ipv4Addr::LOCALHOST, free_port()?).into());
        Ok(Self { http: free()?, grpc: free()?, peer: free()? })
    }

    /// Uses the default ports on an IP address dedicated to this node.
    #[must_use]
    pub fn default_ports(ip: IpAddr) -> Self {
        let at = |port| (ip, port).into();
        Self { http: at(7420), grpc: at(7421), peer: at(7422) }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_rendered_config_uses_the_given_port_and_directory() {
        let config = Config::new().timing("1s", "500ms").resource(json!({"name": "a"}));
        let yaml = config.render(Path::new("/t/x"), ([127, 0, 0, 1], 81).into());
        for line in [
            "listen: { http: \"127.0.0.1:81\", grpc: \"127.0.0.1:0\" }",
            "defaults: { interval: 1s, timeout: 500ms, failures: 1, successes: 1 }",
            "  - {\"name\":\"a\"}",
            "  - file: { path: \"/t/x/events.jsonl\" }",
        ] {
            assert!(yaml.lines().any(|found| found == line), "{line}\nis not in\n{yaml}");
        }
        assert!(yaml.contains("data_dir: \"/t/x/data\""));
    }
}
