//! Decodes the `cluster`, `node` and `listen` sections.

use std::{
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
};

use api::HostName;
use config::NAME;
use model::kind::{CustomType, FileContent, Key, Table, ValueType};
use serde_json::{Value, json};

use super::{
    peers,
    secrets::{PEM_CERTIFICATE, PEM_KEY, check_readable},
};

pub(super) const CLUSTER: Key = Key::new(
    "cluster",
    ValueType::Object(&[
        Key::new("name", NAME, "Name of the cluster. Must be the same on all nodes.").defaults_to("bellwether"),
        Key::new("shards", ValueType::Integer(1, 256), "Number of shards that resources are split into. Fixed when the cluster is created.").defaults_to("16"),
        Key::new("voters", ValueType::Integer(3, 5), "Voters of each shard in a new cluster: 3, or 5 to survive the loss of any two nodes. \
             Change it later with `bellwether cluster voters`.").defaults_to("3"),
        Key::new("founder", NAME, "Node that bootstraps the cluster once all `peers` report that they belong to none. \
             If absent, run `bellwether cluster init`."),
        Key::new("replace_lost", ValueType::Bool, "Let a node with an empty `data_dir` replace an unreachable node with the same name and key. \
             Anybody who has that key and can cut the node off can then replace it, too.").defaults_to("false"),
    ]),
    "The cluster that this node belongs to.",
);

/// The lowest `memory_limit`. A node without resources uses less than this.
const MIN_MEMORY: u64 = 64 << 20;
const MAX_BYTES: u64 = 1 << 50;

pub(super) const NODE: Key = Key::new(
    "node",
    ValueType::Object(&[
        Key::new("name", NAME, "Name of the node. `host` checks refer to nodes by it.")
            .defaults_to("n1"),
        Key::new("region", NAME, "Region of the node, and of resources that set none."),
        Key::new("zone", NAME, "Zone within the region."),
        Key::new(
            "data_dir",
            ValueType::File(FileContent::Directory),
            "Directory for the node's state.",
        )
        .defaults_to("./data"),
        Key::new(
            "disk_reserve",
            ValueType::Size(0, MAX_BYTES),
            "Free space to keep on the file system of `data_dir`; below it, writes are rejected. \
             Defaults to the smaller of 256MiB and 5%.",
        ),
        Key::new(
            "memory_limit",
            ValueType::Size(MIN_MEMORY, MAX_BYTES),
            "Memory that the node may use; close to it, list and watch requests are rejected. \
             Defaults to the cgroup's limit.",
        ),
    ]),
    "Identity, storage and limits of this node.",
);

const DEFAULT_GRPC: &str = "127.0.0.1:7421";

pub(super) const LISTEN: Key = Key::new(
    "listen",
    ValueType::Object(&[
        Key::new("http", SOCKET, "Address for the HTTP API, streams and metrics.")
            .defaults_to("127.0.0.1:7420"),
        Key::new("grpc", SOCKET, "Address for gRPC. The default is used only if its port is free.")
            .defaults_to(DEFAULT_GRPC),
        Key::new("status", SOCKET, "Additional address that serves only the public status pages."),
        Key::new("peer", SOCKET, "Address for connections from other nodes.")
            .defaults_to("127.0.0.1:7422"),
        Key::new(
            "advertise",
            peers::ADDRESS,
            "Address at which other nodes reach this one. Defaults to `peer`.",
        ),
        Key::new(
            "hosts",
            ValueType::List(100, &HOST),
            "Public host names that clients use, such as that of a proxy that forwards `Host`. \
             `*.example.org` matches all names below example.org.",
        ),
        Key::new(
            "tls",
            ValueType::Object(LISTEN_TLS),
            "Server certificate for `http`, `grpc` and `status`. Renewed files are reloaded automatically.",
        ),
    ]),
    "Addresses that the node listens on.",
);

const LISTEN_TLS: &[Key] = &[
    Key::new("cert_file", ValueType::File(FileContent::Certificates), "Certificate chain (PEM).")
        .required(),
    Key::new("key_file", ValueType::File(FileContent::PrivateKey), "Private key (PEM).").required(),
    peers::file_only("cert_secret"),
    peers::file_only("key_secret"),
];

const SOCKET: ValueType = ValueType::Custom(&CustomType {
    read: |value| Ok(address(value)?.to_string().into()),
    schema: || json!({"title": "IP:port", "type": "string"}),
});

const HOST: ValueType = ValueType::Custom(&CustomType {
    read: |value| host(value).map(|_| value.clone()),
    schema: || json!({"title": "host name", "type": "string"}),
});

/// The `cluster` section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Cluster {
    /// The name of the cluster.
    pub(crate) name: String,
    /// The number of shards. It is read at bootstrap and fixed afterwards.
    pub(crate) shards: u32,
    /// The number of voters per shard. It is read at bootstrap and replicated afterwards.
    pub(crate) voters: usize,
    /// The node that bootstraps the cluster automatically, if any.
    pub(crate) founder: Option<String>,
    /// If true, a node with the certificate of an unreachable member replaces that member automatically.
    pub(crate) replace_lost: bool,
}

/// The `node` section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Node {
    /// The node name, which `host` checks refer to.
    pub(crate) name: String,
    /// The region of the node, and of resources that set none.
    pub(crate) region: Option<String>,
    /// The zone within the region.
    pub(crate) zone: Option<String>,
    /// The directory for the node's state.
    pub(crate) data_dir: PathBuf,
    /// The free space to reserve on the file system of `data_dir`, in bytes.
    pub(crate) disk_reserve: Option<u64>,
    /// The memory limit, in bytes.
    pub(crate) memory_limit: Option<u64>,
}

/// The `listen` section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Listen {
    /// REST, streams and metrics.
    pub(crate) http: SocketAddr,
    /// gRPC.
    pub(crate) grpc: Grpc,
    /// Only the status pages.
    pub(crate) status: Option<SocketAddr>,
    /// Other nodes.
    pub(crate) peer: SocketAddr,
    /// The address at which other nodes reach this one, if it differs from `peer`.
    pub(crate) advertise: Option<String>,
    /// Additional host names that clients may use.
    pub(crate) hosts: Vec<HostName>,
    /// The server certificate. If `None`, client connections are unencrypted.
    pub(crate) tls: Option<ListenTls>,
}

/// The files of the server certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ListenTls {
    /// The certificate chain.
    pub(crate) cert: PathBuf,
    /// The private key.
    pub(crate) key: PathBuf,
}

/// The gRPC listen address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Grpc {
    /// A configured address. The node fails to start if it cannot bind it.
    At(SocketAddr),
    /// The default port on the loopback interface, used only if it is free.
    DefaultPort,
}

/// A listener that other machines can reach without both TLS and authentication.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "listen.{key} is {address}, which other machines can reach; set {missing}, or listen on 127.0.0.1, or run with \
     --insecure behind a firewall or a proxy"
)]
pub(crate) struct ExposedListener {
    key: &'static str,
    address: SocketAddr,
    missing: &'static str,
}

impl Listen {
    /// Returns the URL scheme of the API.
    pub(crate) fn scheme(&self) -> &'static str {
        if self.tls.is_some() { "https" } else { "http" }
    }

    /// Returns the gRPC listen address.
    pub(crate) fn grpc(&self) -> SocketAddr {
        match self.grpc {
            Grpc::At(address) => address,
            Grpc::DefaultPort => DEFAULT_GRPC.parse().expect("the default is an address"),
        }
    }

    /// Rejects non-loopback addresses, unless both TLS and authentication are enabled or `--insecure` is set.
    ///
    /// # Errors
    ///
    /// Names the first listener that other machines can reach.
    pub(crate) fn check_exposure(&self, auth: bool, insecure: bool) -> Result<(), ExposedListener> {
        let missing = match (self.tls.is_some(), auth) {
            (true, true) => return Ok(()),
            (true, false) => {
                "`auth` (or run `bellwether auth enable` before you change the address)"
            }
            (false, true) => "`listen.tls`",
            (false, false) => "`listen.tls` and `auth`",
        };
        // The peer listener is exempt, because it requires a client certificate. So is that of the public status pages.
        let all = [("http", self.http), ("grpc", self.grpc())];
        match all.into_iter().find(|(_, address)| !address.ip().is_loopback()) {
            Some((key, address)) if !insecure => Err(ExposedListener { key, address, missing }),
            _ => Ok(()),
        }
    }
}

/// Returns the address at which a listener is reachable from this machine.
pub(super) fn local_address(listener: SocketAddr) -> SocketAddr {
    let ip = match listener.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => IpAddr::from([127, 0, 0, 1]),
        IpAddr::V6(ip) if ip.is_unspecified() => IpAddr::V6(std::net::Ipv6Addr::LOCALHOST),
        ip => ip,
    };
    SocketAddr::new(ip, listener.port())
}

pub(super) fn cluster(table: &Table<'_>, data_dir: &Path) -> Cluster {
    // A first file continues the cluster that the quick start has created in its directory.
    let of_quick_start =
        || raft::stored_cluster_name(data_dir).filter(|name| name == super::quickstart::CLUSTER);
    Cluster {
        name: table.written("name").or_else(of_quick_start).unwrap_or_else(|| table.value("name")),
        shards: table.value("shards"),
        voters: table.parse("voters", store::voters::parse).unwrap_or(store::voters::DEFAULT),
        founder: table.get("founder"),
        replace_lost: table.value("replace_lost"),
    }
}

/// `resolve_path` resolves relative paths.
pub(super) fn node(table: &Table<'_>, resolve_path: &dyn Fn(&str, &str) -> PathBuf) -> Node {
    let data_dir = resolve_path(&table.at("data_dir"), &table.value::<String>("data_dir"));
    if let Some(file) = first_existing(&data_dir).filter(|path| !path.is_dir()) {
        table.problem("data_dir", format!("{} is not a directory", file.display()));
    }
    Node {
        name: table.value("name"),
        region: table.get("region"),
        zone: table.get("zone"),
        data_dir,
        disk_reserve: table.get("disk_reserve"),
        memory_limit: table.get("memory_limit"),
    }
}

fn first_existing(path: &Path) -> Option<&Path> {
    path.ancestors().find(|path| !path.as_os_str().is_empty() && path.exists())
}

pub(super) fn listen(table: &Table<'_>, resolve_path: &dyn Fn(&str, &str) -> PathBuf) -> Listen {
    let tls = table.table("tls").and_then(|tls| {
        let cert = pem_file(&tls, "cert_file", PEM_CERTIFICATE, resolve_path);
        Some(ListenTls { key: pem_file(&tls, "key_file", PEM_KEY, resolve_path)?, cert: cert? })
    });
    let listen = Listen {
        http: table.get("http").expect("it has a default"),
        grpc: table.written("grpc").map_or(Grpc::DefaultPort, Grpc::At),
        peer: table.get("peer").expect("it has a default"),
        status: table.get("status"),
        advertise: table.get("advertise"),
        hosts: table.list("hosts", |_, name| host(name)),
        tls,
    };
    let mut all = vec![("http", listen.http), ("peer", listen.peer)];
    if let Grpc::At(grpc) = listen.grpc {
        all.insert(1, ("grpc", grpc));
    }
    all.extend(listen.status.map(|status| ("status", status)));
    for (n, (key, address)) in all.iter().enumerate() {
        let same = all[..n].iter().find(|(_, other)| other == address && address.port() != 0);
        if let Some((other, _)) = same {
            table.problem(key, format!("{address} is also the address of listen.{other}"));
        }
    }
    listen
}

/// The path at `key`, if the file is readable and contains `marker`.
pub(super) fn pem_file(
    table: &Table<'_>,
    key: &str,
    marker: &str,
    resolve_path: &dyn Fn(&str, &str) -> PathBuf,
) -> Option<PathBuf> {
    let path = resolve_path(&table.at(key), &table.get::<String>(key)?);
    check_readable(&path, Some(marker)).map_err(|error| table.invalid(key, error)).ok()?;
    Some(path)
}

fn host(name: &Value) -> Result<HostName, String> {
    let parsed = name.as_str().unwrap_or_default().parse();
    parsed.map_err(|expected: String| format!("{expected}; found {name}"))
}

fn address(value: &Value) -> Result<SocketAddr, String> {
    let text = value.as_str().unwrap_or_default();
    let named = text.strip_prefix("localhost:").map(|port| format!("127.0.0.1:{port}"));
    named.as_deref().unwrap_or(text).parse().map_err(|_| {
        "expected an IP address and a port, such as 127.0.0.1:7420 or [::1]:7420".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_listener_needs_tls_and_auth_or_insecure() {
        let problems = model::decode::Problems::default();
        let mut listen =
            listen(&Table::defaults(LISTEN.value_type.keys(), &problems), &|_, path| path.into());
        assert_eq!(listen.check_exposure(false, false), Ok(()));
        listen.http = "0.0.0.0:7420".parse().unwrap();
        let rejection = listen.check_exposure(false, false).unwrap_err().to_string();
        assert!(rejection.starts_with("listen.http is 0.0.0.0:7420"), "{rejection}");
        assert!(rejection.contains("--insecure"), "{rejection}");
        assert!(rejection.contains("`listen.tls` and `auth`"), "{rejection}");
        assert_eq!(listen.check_exposure(false, true), Ok(()));
        assert!(
            listen.check_exposure(true, false).unwrap_err().to_string().contains("`listen.tls`,")
        );
        listen.tls = Some(ListenTls { cert: "a.pem".into(), key: "a.key".into() });
        assert_eq!(listen.check_exposure(true, false), Ok(()));
    }

    #[test]
    fn wildcard_listener_is_reached_on_loopback() {
        let local = |text: &str| local_address(text.parse().unwrap()).to_string();
        assert_eq!(local("0.0.0.0:80"), "127.0.0.1:80");
        assert_eq!(local("[::]:80"), "[::1]:80");
        assert_eq!(local("10.0.0.1:80"), "10.0.0.1:80");
    }
}
