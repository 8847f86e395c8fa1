//! Evaluates the replication section of `INFO`: the role, the link to the primary, and the replicas.

use std::collections::HashSet;

use model::details::Table;
use serde_json::Value;

use super::{info::Info, rules};
use crate::{
    collection::Collection,
    rows::cell,
    rules::format_seconds,
    topology::{Replication, host_and_port},
};

/// The default of `repl-ping-replica-period`: an idle primary is silent for this long, which is no lag.
const HEARTBEAT_SECONDS: f64 = 10.0;

/// Adds the server's replication state, and returns its role.
pub(super) fn collect(info: &Info<'_>, out: &mut Collection) -> &'static str {
    let is_replica = info.is_replica();
    let role = if is_replica { "replica" } else { "primary" };
    out.fact("Role", role);
    out.metric("is_replica", f64::from(u8::from(is_replica)));
    out.metric("replicas", info.number("connected_slaves"));
    let primary = host_and_port(info.text("master_host"), info.text("master_port"));
    if is_replica {
        link(info, &primary, out);
    }
    replicas(info, out);
    // A backup with `redis-cli --rdb` announces no port.
    let backups = info.numbered("slave").iter().filter(|(_, one)| one.text("port") == "0").count();
    out.replicas =
        info.number("connected_slaves").map(|count| (count as usize).saturating_sub(backups));
    out.replication = Some(identity(info, primary));
    role
}

/// A promotion changes the replication id, so it names the current primary and not the data.
fn identity(info: &Info<'_>, primary: String) -> Replication {
    let id = |field| Some(info.text(field)).filter(|id| !id.is_empty()).map(str::to_owned);
    let is_replica = info.is_replica();
    let mut own = Replication { is_replica, is_writable: !is_replica, ..Replication::default() };
    own.names.extend(id("run_id"));
    if is_replica {
        // The address comes first, because in a chain of replicas the id is that of the first server.
        own.upstream_names.push(primary);
        own.upstream_names.extend(id("master_replid"));
        own.is_connected = info.text("master_link_status") == "up";
    } else {
        own.names.extend(id("master_replid"));
    }
    own
}

fn link(info: &Info<'_>, primary: &str, out: &mut Collection) {
    out.fact("Replicates from", primary);
    let labels =
        [("master_host", info.text("master_host")), ("master_port", info.text("master_port"))];
    for (series, field) in [
        ("redis_master_link_up", "master_link_status"),
        ("redis_master_last_io_seconds_ago", "master_last_io_seconds_ago"),
        ("redis_master_sync_in_progress", "master_sync_in_progress"),
        ("redis_slave_repl_offset", "slave_repl_offset"),
    ] {
        out.sample(series, &labels, info.number(field));
    }
    if info.is_set("master_sync_in_progress") {
        let reason = format!(
            "copying all data from {primary}; if this repeats, raise its `repl-backlog-size` and `client-output-buffer-limit`"
        );
        out.condition(rules::REPLICA_SYNCING, reason).follows_upstream = true;
    } else if info.text("master_link_status") == "down" {
        disconnected(info, primary, out);
    } else if let Some(silence) = info.number("master_last_io_seconds_ago") {
        let lag = if silence > HEARTBEAT_SECONDS { silence } else { 0.0 };
        // The age of data that is received but not applied is unknown.
        if lag > 0.0 || info.number("slave_read_repl_offset") <= info.number("slave_repl_offset") {
            out.metric("replication_lag_seconds", lag);
            out.fact("Lag", format_seconds(lag));
        }
        let reason = format!(
            "received nothing from {primary} for {}; check that server and the network",
            format_seconds(silence)
        );
        out.measure(rules::REPLICA_LAG, lag, reason).follows_upstream = true;
    }
}

fn disconnected(info: &Info<'_>, primary: &str, out: &mut Collection) {
    const ADVICE: &str = "check that server, the network and `masterauth`";
    // A replica that never connected reports -1, or the seconds since 1970 before Redis 6.2.
    let possible = 0.0..=info.number("uptime_in_seconds").unwrap_or_default();
    let down = info.number("master_link_down_since_seconds").filter(|down| possible.contains(down));
    let finding = match down {
        Some(down) => {
            let reason = format!("no link to {primary} for {}; {ADVICE}", format_seconds(down));
            out.measure(rules::REPLICA_DISCONNECTED, down, reason)
        }
        None => {
            out.condition(rules::REPLICA_DISCONNECTED, format!("no link to {primary}; {ADVICE}"))
        }
    };
    finding.follows_upstream = true;
}

fn replicas(info: &Info<'_>, out: &mut Collection) {
    let columns = [("address", ""), ("state", ""), ("behind", "bytes"), ("last_ack", "s")];
    let mut table = Table::new("replicas", "Replicas", &columns);
    let mut seen = HashSet::new();
    for (_, replica) in info.numbered("slave") {
        let [ip, port, state] = ["ip", "port", "state"].map(|field| replica.text(field));
        let (offset, last_ack) = (replica.number("offset"), replica.number("lag"));
        // Replicas behind NAT can share an address, and a series must be unique.
        if seen.insert([ip, port, state]) {
            let labels = [("slave_ip", ip), ("slave_port", port), ("slave_state", state)];
            out.sample("redis_connected_slave_offset_bytes", &labels, offset);
            out.sample("redis_connected_slave_lag_seconds", &labels, last_ack);
        }
        let offsets = info.number("master_repl_offset").zip(offset).filter(|_| state == "online");
        let behind = offsets.map(|(own, offset)| (own - offset).max(0.0));
        let numbers = [behind, last_ack].map(|number| number.map_or(Value::Null, cell));
        table.push([host_and_port(ip, port).into(), state.into()].into_iter().chain(numbers));
    }
    out.tables.push(table);
}
