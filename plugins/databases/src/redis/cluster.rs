//! Evaluates a server's view of other servers: `CLUSTER INFO` of a cluster node, and `INFO` of a Sentinel.

use std::collections::HashSet;

use model::details::Table;
use serde_json::Value;

use super::{info::Info, rules};
use crate::{collection::Collection, rows::cell};

/// The fields of `CLUSTER INFO` that become series of the same name.
const FIELDS: [&str; 8] = [
    "cluster_state",
    "cluster_slots_assigned",
    "cluster_slots_ok",
    "cluster_slots_pfail",
    "cluster_slots_fail",
    "cluster_known_nodes",
    "cluster_size",
    "cluster_current_epoch",
];

/// Builds the collection of a reply to `CLUSTER INFO`.
pub(super) fn collect(info: &Info<'_>) -> Collection {
    let mut out = Collection::default();
    for field in FIELDS {
        out.sample(&format!("redis_{field}"), &[], info.number(field));
    }
    let (state, nodes) = (info.text("cluster_state"), info.text("cluster_known_nodes"));
    out.fact("Cluster", format!("{state}, {nodes} known nodes"));
    // With `cluster-require-full-coverage no`, the state stays ok while slots have failed.
    if state != "ok" || info.number("cluster_slots_fail").is_some_and(|slots| slots > 0.0) {
        let reason = format!(
            "the cluster's state is {state}, and {} of 16384 slots are served; look for failed nodes and unassigned slots in CLUSTER NODES",
            info.text("cluster_slots_ok")
        );
        out.condition(rules::CLUSTER, reason).follows_upstream = true;
    }
    out
}

/// Adds the primaries that a Sentinel monitors, and returns its role.
pub(super) fn sentinel(info: &Info<'_>, out: &mut Collection) -> &'static str {
    out.fact("Role", "sentinel");
    let columns =
        [("name", ""), ("address", ""), ("status", ""), ("replicas", ""), ("sentinels", "")];
    let mut table = Table::new("primaries", "Monitored primaries", &columns);
    let mut seen = HashSet::new();
    for (_, primary) in info.numbered("master") {
        let texts @ [name, address, status] =
            ["name", "address", "status"].map(|field| primary.text(field));
        let counts @ [replicas, sentinels] =
            ["slaves", "sentinels"].map(|field| primary.number(field));
        if !seen.insert(name) {
            continue;
        }
        let labels =
            [("master_name", name), ("master_address", address), ("master_status", status)];
        out.sample("redis_sentinel_master_status", &labels, f64::from(u8::from(status == "ok")));
        out.sample("redis_sentinel_master_slaves", &labels[..2], replicas);
        out.sample("redis_sentinel_master_sentinels", &labels[..2], sentinels);
        let counts = counts.map(|count| count.map_or(Value::Null, cell));
        table.push(texts.map(Value::from).into_iter().chain(counts));
        if status != "ok" {
            let reason = format!(
                "the primary of {name} at {address} is down ({status}) and has not been replaced; check it, its replicas and the quorum"
            );
            out.condition(rules::SENTINEL, reason).about(name);
        }
    }
    if info.is_set("sentinel_tilt") {
        let reason =
            "the Sentinel is in TILT mode and starts no failover; check its host's clock and load";
        out.condition(rules::SENTINEL, reason.to_owned());
    }
    out.tables.push(table);
    "sentinel"
}
