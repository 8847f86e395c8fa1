//! The essential query: the server's version, role and connections. Its failure fails the check.

use super::{
    rules::{
        COMMITS_HANG, CONNECTIONS, CORRUPTION, DEAD_ROWS, OLD_TRANSACTION, READ_ONLY, REPLICA_LAG,
    },
    run::is_set,
};
use crate::{
    collection::Collection,
    rows::Row,
    topology::{Replication, host_and_port},
};

/// Without `pg_monitor`, `backend_type` is NULL for the sessions of other roles. Read-only mode that is set only for our
/// role says nothing about the server.
pub(super) const SQL: &str = "\
SELECT current_setting('server_version') AS version,
  current_setting('server_version_num') AS version_number,
  extract(epoch FROM pg_postmaster_start_time()) AS started,
  host(inet_server_addr()) AS host, inet_server_port() AS port,
  pg_is_in_recovery() AS is_replica,
  to_regproc('aurora_version') IS NOT NULL AS is_aurora,
  CASE WHEN current_setting('default_transaction_read_only')::bool THEN
    (SELECT source NOT IN ('user', 'database user', 'client', 'session') FROM pg_settings
     WHERE name = 'default_transaction_read_only') END AS is_read_only,
  current_setting('archive_mode') AS archive_mode,
  current_setting('data_checksums') AS data_checksums, current_setting('track_counts') AS track_counts,
  current_setting('track_activities') AS track_activities,
  pg_has_role('pg_read_all_stats', 'USAGE') AS has_grant, quote_ident(current_user) AS role,
  current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
    - coalesce(current_setting('reserved_connections', true)::int, 0) AS max_connections,
  count(*) FILTER (WHERE coalesce(backend_type = 'client backend',
    datid IS NOT NULL AND usesysid IS NOT NULL)) AS connections,
  count(*) FILTER (WHERE state = 'idle') AS idle,
  count(*) FILTER (WHERE wait_event_type = 'Lock') AS blocked,
  count(*) FILTER (WHERE lower(wait_event) IN ('walwrite', 'walwritelock', 'walsync', 'walinitwrite', 'walinitsync'))
    AS wal_waits,
  count(*) FILTER (WHERE wait_event = 'SyncRep' AND query_start < now() - interval '1 second') AS hanging
FROM pg_stat_activity";

/// Separate, because some managed services deny it.
pub(super) const SYSTEM_SQL: &str = "SELECT system_identifier FROM pg_control_system()";

/// The state that decides which other queries apply.
#[derive(Debug, Clone, Copy)]
pub(super) struct Server {
    pub(super) major_version: u32,
    pub(super) is_replica: bool,
    /// Aurora replicates through its storage, and rejects the functions that concern WAL files.
    pub(super) is_aurora: bool,
    pub(super) is_archiving: bool,
    pub(super) has_lock_waits: bool,
    pub(super) has_wal_waits: bool,
    pub(super) tracks_activities: bool,
}

impl Server {
    pub(super) fn of(row: Row<'_>) -> Self {
        let (is_replica, is_aurora) = (is_set(row, "is_replica"), is_set(row, "is_aurora"));
        let mode = row.text("archive_mode");
        Self {
            major_version: row.number("version_number").unwrap_or_default() as u32 / 10_000,
            is_replica,
            is_aurora,
            is_archiving: !is_aurora && (mode == "always" || mode == "on" && !is_replica),
            has_lock_waits: row.number("blocked") > Some(0.0),
            has_wal_waits: !is_replica && !is_aurora && row.number("wal_waits") > Some(0.0),
            tracks_activities: is_set(row, "track_activities") && is_set(row, "has_grant"),
        }
    }
}

pub(super) fn collect(row: Row<'_>) -> Collection {
    let mut collection = Collection::default();
    role(&mut collection, row);
    connections(&mut collection, row);
    collection
        .metric("blocked_sessions", row.number("blocked").filter(|_| is_set(row, "has_grant")));
    for (rule, setting) in [
        (CORRUPTION, "data_checksums"),
        (DEAD_ROWS, "track_counts"),
        (OLD_TRANSACTION, "track_activities"),
    ] {
        if !is_set(row, setting) {
            collection.cannot_check(rule, format!("{setting} is off"));
        }
    }
    if let Some(count) = row.number("hanging").filter(|count| *count > 0.0) {
        let reason = format!(
            "commits wait for a synchronous standby ({count} now); restore the standby, or change synchronous_standby_names"
        );
        collection.condition(COMMITS_HANG, reason);
    }
    if !is_set(row, "has_grant") {
        collection.missing_grant = Some(format!(
            "the user cannot see other sessions or replication; run: GRANT pg_monitor TO {};",
            row.text("role")
        ));
    }
    collection
}

fn role(collection: &mut Collection, row: Row<'_>) {
    let (server, full_version) = (Server::of(row), row.text("version"));
    let version = full_version.split(' ').next().unwrap_or_default();
    let product = if server.is_aurora { "Aurora PostgreSQL" } else { "PostgreSQL" };
    let role = if server.is_replica { "replica" } else { "primary" };
    collection.summary = Some(format!("{product} {version}, {role}"));
    collection.fact("Version", format!("{product} {version}"));
    collection.fact("Role", role);
    collection.metric("is_replica", row.number("is_replica"));
    collection.sample("pg_replication_is_replica", &[], row.number("is_replica"));
    collection.sample("pg_postmaster_start_time_seconds", &[], row.number("started"));
    collection.sample("pg_static", &[("short_version", version), ("version", full_version)], 1.0);
    if !server.is_replica {
        collection.sample("pg_replication_lag_seconds", &[], 0.0);
    } else if server.is_aurora {
        collection.cannot_check(REPLICA_LAG, "Aurora hides it; see AuroraReplicaLag in CloudWatch");
    }
    if !server.is_replica && is_set(row, "is_read_only") {
        let reason = "this primary rejects writes, because default_transaction_read_only is on; managed services set it when the disk is full";
        collection.condition(READ_ONLY, reason.to_owned());
    } else if !server.is_replica && row.get("is_read_only").is_some() {
        collection.cannot_check(
            READ_ONLY,
            "the role's own default_transaction_read_only hides the server's; reset it",
        );
    }
}

fn connections(collection: &mut Collection, row: Row<'_>) {
    let (Some(used), Some(max)) = (row.number("connections"), row.number("max_connections")) else {
        return;
    };
    let percent = 100.0 * used / max.max(1.0);
    collection.metric("connections", used);
    collection.metric("max_connections", max);
    collection.metric("connections_percent", percent);
    collection.fact("Connections", format!("{used} of {max}"));
    let reason = format!(
        "{used} of {max} connections are in use ({percent:.0}%), {} of them idle; close some, add a pooler, or raise max_connections",
        row.text("idle")
    );
    collection.measure(CONNECTIONS, percent, reason);
}

/// Describes the server for the topology. `upstream` is the address that a standby streams from.
pub(super) fn replication(row: Row<'_>, system: &str, upstream: Option<String>) -> Replication {
    let is_replica = is_set(row, "is_replica");
    // PostgreSQL has no id per server, but its start time has microseconds.
    let id = format!("{system}@{}", row.text("started"));
    Replication {
        system: system.to_owned(),
        names: [id].into_iter().chain(address(row)).collect(),
        is_replica,
        is_writable: !is_replica && !is_set(row, "is_read_only"),
        is_connected: upstream.is_some(),
        upstream_names: upstream.into_iter().collect(),
    }
}

/// Joins the columns `host` and `port`.
pub(super) fn address(row: Row<'_>) -> Option<String> {
    Some(host_and_port(row.get("host")?, row.get("port")?))
}
