//! The consumers of a server's WAL: replicas, replication slots and the archiver.
//!
//! `pg_current_wal_lsn()` fails on a standby, which can have all three.

use model::details::Table;

use super::{
    rules::{ARCHIVING, SLOT_LAG, SLOT_LOST, SLOT_RETENTION},
    run::{is_set, series},
};
use crate::{
    collection::Collection,
    rows::{Row, Rows},
    rules::{format_bytes, format_seconds},
};

pub(super) const REPLICAS_SQL: &str = "\
SELECT pid, application_name, host(client_addr) AS client_addr, state, sync_state,
  CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END
    - replay_lsn AS behind,
  extract(epoch FROM replay_lag) AS replay_lag,
  pid IN (SELECT active_pid FROM pg_replication_slots WHERE temporary OR slot_type = 'logical')
    OR application_name = 'pg_basebackup' AS is_tool
FROM pg_stat_replication WHERE state IS DISTINCT FROM 'backup'
ORDER BY application_name, pid LIMIT 200";

/// `wal_status` exists from version 13 on, and `invalidation_reason` from 17.
pub(super) const SLOTS_SQL: &str = "\
SELECT *,
  CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END
    - restart_lsn AS retained, confirmed_flush_lsn - restart_lsn AS confirmed
FROM pg_replication_slots WHERE NOT temporary ORDER BY retained DESC NULLS FIRST LIMIT 200";

pub(super) const ARCHIVER_SQL: &str = "\
SELECT archived_count, failed_count, last_failed_wal,
  extract(epoch FROM now() - last_archived_time) AS last_archive_age,
  last_failed_time > coalesce(last_archived_time, '-infinity') AS is_failing
FROM pg_stat_archiver";

/// An `archive_command` that hangs or is not found counts no failure, but leaves files waiting.
pub(super) const ARCHIVE_QUEUE_SQL: &str = "\
SELECT count(*) AS files, extract(epoch FROM now() - min(modification)) AS seconds
FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'";

pub(super) const SIZE_SQL: &str = "SELECT count(*) AS segments, sum(size) AS size_bytes FROM pg_ls_waldir() WHERE length(name) = 24";

pub(super) fn replicas(rows: &Rows) -> Collection {
    let mut collection = Collection::default();
    let columns = [
        ("name", ""),
        ("address", ""),
        ("state", ""),
        ("sync", ""),
        ("behind", "bytes"),
        ("replay_lag", "s"),
    ];
    let mut table = Table::new("replicas", "Replicas", &columns);
    for row in rows.iter() {
        // Only the pid distinguishes two replicas with the default name behind one address.
        let labels =
            ["application_name", "client_addr", "state", "pid"].map(|name| (name, row.text(name)));
        collection.sample("pg_stat_replication_pg_wal_lsn_diff", &labels, row.number("behind"));
        let texts = ["application_name", "client_addr", "state", "sync_state"];
        let numbers = ["behind", "replay_lag"].map(|name| row.cell(name));
        table.push(texts.map(|name| row.text(name).into()).into_iter().chain(numbers));
    }
    collection.metric("replicas", rows.iter().count() as f64);
    // Backups and logical consumers come and go, and the rules for slots cover the latter.
    collection.replicas = Some(rows.iter().filter(|row| !is_set(*row, "is_tool")).count());
    collection.tables.push(table);
    collection
}

/// `max_retained` is the limit of `slot_retention`, in bytes.
pub(super) fn slots(rows: &Rows, max_retained: Option<f64>) -> Collection {
    let mut collection = Collection::default();
    let columns = [("name", ""), ("type", ""), ("state", ""), ("retained", "bytes")];
    let mut table = Table::new("slots", "Replication slots", &columns);
    for row in rows.iter() {
        let labels = ["slot_name", "database"].map(|name| (name, row.text(name)));
        collection.sample("pg_replication_slots_active", &labels, row.number("active"));
        collection.sample("pg_replication_slots_pg_wal_lsn_diff", &labels, row.number("retained"));
        let texts = [
            row.text("slot_name"),
            row.text("slot_type"),
            slot(&mut collection, row, max_retained),
        ];
        table.push(texts.map(Into::into).into_iter().chain([row.cell("retained")]));
    }
    collection.tables.push(table);
    collection
}

/// Evaluates a slot, and returns its state.
fn slot(collection: &mut Collection, row: Row<'_>, max_retained: Option<f64>) -> &'static str {
    let name = row.text("slot_name");
    if row.text("wal_status") == "lost" || row.get("invalidation_reason").is_some() {
        let reason = format!(
            "replication slot {name} is invalid, so its consumer cannot continue; drop the slot and rebuild the consumer"
        );
        collection.condition(SLOT_LOST, reason).about(name);
        return "lost";
    }
    if is_set(row, "active") {
        // A logical slot also retains the WAL of open transactions, which is not its consumer's fault.
        let confirmed = row.number("confirmed").unwrap_or_default();
        if let Some(retained) = row.number("retained")
            && max_retained.is_some_and(|limit| retained - confirmed >= limit)
        {
            let reason = format!(
                "replication slot {name} retains {} of WAL, because its consumer is connected but behind; check the consumer",
                format_bytes(retained)
            );
            collection.condition(SLOT_LAG, reason).about(name);
        }
        return "active";
    }
    if let Some(bytes) = row.number("retained") {
        let reason = format!(
            "inactive replication slot {name} retains {} of WAL; start its consumer, or drop it with pg_drop_replication_slot",
            format_bytes(bytes)
        );
        collection.measure(SLOT_RETENTION, bytes, reason).about(name);
    }
    "inactive"
}

pub(super) fn archiver(rows: &Rows) -> Collection {
    let mut collection = Collection::default();
    let Some(row) = rows.first() else { return collection };
    for column in ["archived_count", "failed_count", "last_archive_age"] {
        collection.sample(&format!("pg_stat_archiver_{column}"), &[], row.number(column));
    }
    if is_set(row, "is_failing") {
        let reason = format!(
            "archiving of {} fails, so WAL accumulates and backups are incomplete; see the server's log, and fix archive_command",
            row.text("last_failed_wal")
        );
        collection.condition(ARCHIVING, reason);
    }
    collection
}

pub(super) fn archive_queue(rows: &Rows) -> Collection {
    let mut collection = Collection::default();
    let Some(row) = rows.first() else { return collection };
    if let Some(seconds) = row.number("seconds") {
        let reason = format!(
            "WAL has waited {} to be archived (files: {}); see the server's log, and fix archive_command",
            format_seconds(seconds),
            row.text("files"),
        );
        collection.measure(ARCHIVING, seconds.max(0.0), reason);
    }
    collection
}

pub(super) fn size(rows: &Rows) -> Collection {
    let mut collection = series("pg_wal", &[], rows);
    if let Some(bytes) = rows.first().and_then(|row| row.number("size_bytes")) {
        collection.fact("WAL", format_bytes(bytes));
    }
    collection
}
