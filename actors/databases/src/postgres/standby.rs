//! A standby's link to its upstream server, and its replay lag.
//!
//! Invariant: a standby that is cut off reports no lag rather than 0, and an idle primary causes none.

use tokio::time::Instant;

use super::{
    rules::{REPLICA_DISCONNECTED, REPLICA_LAG},
    run::is_set,
    server::address,
};
use crate::{
    collection::Collection,
    rows::Row,
    rules::{format_bytes, format_seconds},
};

/// `latest_end_lsn` includes WAL that the upstream has but has not sent yet. A standby with only a `restore_command`
/// never streams.
pub(super) const SQL: &str = "\
SELECT status, sender_host AS host, sender_port AS port,
  greatest(pg_last_wal_receive_lsn(), latest_end_lsn) - pg_last_wal_replay_lsn() AS pending_bytes,
  extract(epoch FROM now() - pg_last_xact_replay_timestamp()) AS replay_age,
  extract(epoch FROM current_setting('recovery_min_apply_delay')::interval) AS delay,
  CASE WHEN pg_has_role('pg_read_all_settings', 'USAGE') AND pg_has_role('pg_read_all_stats', 'USAGE') THEN
    current_setting('primary_conninfo') <> '' OR current_setting('restore_command') = '' END AS should_stream,
  CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END AS is_paused
FROM (SELECT) AS one LEFT JOIN pg_stat_wal_receiver ON true";

/// The progress of replay at the previous check.
#[derive(Debug, Clone, Copy, Default)]
pub(super) enum Replay {
    #[default]
    Unknown,
    CaughtUp,
    BehindSince(Instant),
}

impl Replay {
    /// Returns the lag in seconds. The age of the last replayed commit includes the time for which the primary was
    /// idle, so it is capped by the time for which WAL has been waiting.
    fn lag(&mut self, row: Row<'_>, now: Instant) -> Option<f64> {
        if row.number("pending_bytes")? <= 0.0 {
            *self = Self::CaughtUp;
            return Some(0.0);
        }
        let age = row.number("replay_age").map(|age| age.max(0.0));
        let since = match *self {
            Self::BehindSince(since) => since,
            Self::Unknown if age.is_some() => return age,
            Self::Unknown | Self::CaughtUp => now,
        };
        *self = Self::BehindSince(since);
        let waited = now.duration_since(since).as_secs_f64();
        Some(age.map_or(waited, |age| age.min(waited)))
    }
}

/// Returns the address of the upstream server while the standby streams from it.
pub(super) fn upstream(row: Row<'_>) -> Option<String> {
    address(row).filter(|_| row.text("status") == "streaming")
}

pub(super) fn collect(row: Row<'_>, replay: &mut Replay, now: Instant) -> Collection {
    let mut collection = Collection::default();
    let is_streaming = row.text("status") == "streaming";
    if let Some(upstream) = upstream(row) {
        collection.fact("Replicates from", upstream);
    } else if !is_streaming && is_set(row, "should_stream") {
        collection.fact("Replicates from", "disconnected");
        let reason = "the standby is not streaming WAL, so its data is stale; check its upstream server, primary_conninfo and its log";
        collection.condition(REPLICA_DISCONNECTED, reason.to_owned()).follows_upstream = true;
    }
    collection.sample("pg_replication_last_replay_seconds", &[], row.number("replay_age"));
    if let Some(seconds) = replay.lag(row, now).filter(|lag| is_streaming || *lag > 0.0) {
        lag(&mut collection, row, seconds, is_streaming);
    }
    collection
}

fn lag(collection: &mut Collection, row: Row<'_>, seconds: f64, is_streaming: bool) {
    collection.metric("replication_lag_seconds", seconds);
    collection.sample("pg_replication_lag_seconds", &[], seconds);
    collection.fact("Lag", format_seconds(seconds));
    let is_paused = is_set(row, "is_paused");
    let advice = match is_paused {
        true => "replay is paused; run: SELECT pg_wal_replay_resume();",
        false => "check the standby's disk and network, and queries that delay replay",
    };
    let reason = format!(
        "the standby is {} behind, with {} of WAL to replay; {advice}",
        format_seconds(seconds),
        format_bytes(row.number("pending_bytes").unwrap_or_default().max(0.0)),
    );
    let excess = (seconds - row.number("delay").unwrap_or_default()).max(0.0);
    // An upstream that dies within a record leaves WAL that can never be replayed.
    collection.measure(REPLICA_LAG, excess, reason).follows_upstream = !is_streaming && !is_paused;
}
