//! The JSON Schema of the configuration file, for editors and pipelines.
//!
//! Invariant: it has exactly the keys that the decoders know; a test compares them.

#[cfg(test)]
mod tests;

use config::schema::{name, text};
use model::{
    access::Role,
    kind::schema::{SIZE, object},
    selector::MAX_SELECTOR,
};
use serde_json::{Value, json};

use super::{
    auth::{MAX_CALLS, MAX_GROUPS},
    peers::MAX_PEERS,
    sections::{MAX_BYTES, MAX_HOSTS, MIN_MEMORY},
    targets::MAX_ALLOWED,
};
use crate::kinds::{KINDS, SINKS};

/// The schema, draft 2020-12.
pub(crate) fn schema() -> Value {
    config::schema::document(
        "The configuration of a Bellwether node and its cluster.",
        KINDS,
        json!({
            "cluster": cluster(),
            "node": node(),
            "listen": listen(),
            "peers": {"description": "Where other nodes are reached, each as a host and a port. If empty, \
                    this node founds a cluster by itself.",
                "type": ["array", "null"], "maxItems": MAX_PEERS,
                "items": text("A host and a port, such as n2.example:7422.", 260)},
            "auth": auth(),
            "tls": tls(),
            "sinks": config::schema::sinks(SINKS),
            "history": history::schema(),
            "alerts": pager::schema(),
            "targets": targets(),
        }),
    )
}

fn cluster() -> Value {
    object(
        "The cluster that the node belongs to.",
        &[],
        json!({
            "name": name("Its name, which is the same on all nodes."),
            "shards": {"description": "Into how many shards the resources are split; fixed once the cluster is founded.",
                "type": "integer", "minimum": 1, "maximum": 256, "default": 16},
            "founder": name("The node that founds the cluster without being asked to, once all `peers` have said that \
                they know of none; if absent, `bellwether cluster init` does."),
            "replace_lost": {"description": "Whether a node that starts with an empty `data_dir` takes the place of a \
                silent one with the same name and key. Whoever has that key, and can silence the node, then does so, too.",
                "type": "boolean", "default": false},
        }),
    )
}

fn node() -> Value {
    object(
        "This node.",
        &[],
        json!({
            "name": name("Its name; `host` checks name nodes by it."),
            "region": name("Its region; also the region of resources that name none."),
            "zone": name("Its zone within the region."),
            "data_dir": text("Where it keeps its state; a relative path starts at this file.", 1_000),
            "disk_reserve": {"description": "Bytes that are kept free on the file system of data_dir: with \
                less, writes are refused; the smaller of 256 MiB and 5 % if absent.",
                "type": ["string", "integer"], "pattern": SIZE, "minimum": 0, "maximum": MAX_BYTES},
            "memory_limit": {"description": "Bytes of memory that the node may use: close to the limit, \
                lists and watches are refused; the control group's limit if absent.",
                "type": ["string", "integer"], "pattern": SIZE, "minimum": MIN_MEMORY, "maximum": MAX_BYTES},
        }),
    )
}

fn listen() -> Value {
    object(
        "Where the node listens, each as an IP address and a port.",
        &[],
        json!({
            "http": text("REST, streams and metrics; 127.0.0.1:7420 if absent.", 60),
            "grpc": text("gRPC; if absent, 127.0.0.1:7421 unless that is taken.", 60),
            "peer": text("Other nodes; 127.0.0.1:7422 if absent.", 60),
            "advertise": text("Where other nodes reach this one, as a host and a port; `peer` if \
                absent.", 260),
            "hosts": {"description": "Public host names by which clients reach this node, such as that of a \
                    proxy that passes `Host` on; `*.example.org` stands for all names below example.org.",
                "type": ["array", "null"], "maxItems": MAX_HOSTS,
                "items": text("A name without a port.", 256)},
            "tls": listen_tls(),
        }),
    )
}

fn auth() -> Value {
    let about = "Has every caller show credentials: a token of `bellwether token create`, or one of the provider below \
        `oidc`. The same on all nodes.";
    let mut schema = object(
        about,
        &[],
        json!({"oidc": oidc(), "calls_per_second": {"type": "integer",
        "description": "How much one token or person may ask of a node, beyond which it is refused.", "minimum": 1,
        "maximum": MAX_CALLS, "default": 2_000}}),
    );
    // An empty key would leave the node open.
    schema["type"] = json!("object");
    schema
}

fn oidc() -> Value {
    let texts = |about: &str| json!({"description": about, "type": ["array", "null"], "maxItems": MAX_GROUPS, "items": text("A text.", 1_000)});
    let role = object(
        "What the members of a group may do.",
        &["group", "role"],
        json!({
            "group": text("The group, as the provider names it.", 1_000),
            "role": {"description": "What they may do.", "enum": Role::ALL.map(Role::as_str)},
            "selector": text("The resources that they reach, such as team=shop; all if absent.", MAX_SELECTOR),
        }),
    );
    object(
        "A provider of OpenID Connect, by which people sign in.",
        &["issuer_url", "client_id", "roles"],
        json!({
            "issuer_url": text("The provider, exactly as its own documents write it.", 1_000),
            "client_id": text("What the provider calls Bellwether.", 1_000),
            "client_secret_file": text("The file with the secret between them; a relative path starts at this file.", 1_000),
            "ca_file": text("The authorities of the provider's certificate, as PEM; those of the system if absent.", 1_000),
            "groups_claim": text("The claim that names a person's groups; `groups` if absent.", 1_000),
            "redirect_url": text("Where browsers come back to; /auth/callback of the host that they asked if absent. \
                Needed behind a proxy that speaks TLS.", 1_000),
            "scopes": texts("What is asked for beside `openid`; `profile` if absent."),
            "audiences": texts("Other applications of the provider whose tokens count here, too."),
            "roles": {"description": "What groups may do; of those that a person is in, the first counts.",
                "type": "array", "minItems": 1, "maxItems": MAX_GROUPS, "items": role},
        }),
    )
}

fn listen_tls() -> Value {
    let file = |what: &str| text(&format!("{what}; a relative path starts at this file."), 1_000);
    object(
        "The certificate that clients of `http` and `grpc` are shown; renewed files are loaded by themselves.",
        &["cert_file", "key_file"],
        json!({
            "cert_file": file("The certificate, and those that lead to an authority, as PEM"),
            "key_file": file("Its private key, as PEM"),
        }),
    )
}

fn tls() -> Value {
    let file = |what: &str| text(&format!("{what}; a relative path starts at this file."), 1_000);
    object(
        "The certificate by which other nodes know this one; `bellwether certs` creates the files.",
        &["ca_file", "cert_file", "key_file"],
        json!({
            "ca_file": file("The authority of the cluster, as PEM"),
            "cert_file": file("The certificate of this node, as PEM"),
            "key_file": file("Its private key, as PEM"),
        }),
    )
}

fn targets() -> Value {
    object(
        "Where checks that are declared over the API may connect to.",
        &[],
        json!({
            "allow": {"description": "Addresses that are closed to them otherwise: loopback, link-local, multicast and \
                    broadcast, the ports of the node itself, and a cloud's metadata service, which has to be named alone.",
                "type": ["array", "null"], "maxItems": MAX_ALLOWED,
                "items": text("An IP address, or a network such as 169.254.20.0/24.", 50)},
        }),
    )
}
