//! Logical replication, as the subscriber sees it.
//!
//! Invariant: a worker that fails and restarts does not count as running in between.

use std::{collections::HashMap, time::Duration};

use model::details::Table;
use tokio::time::Instant;

use super::{rules::SUBSCRIPTION, run::is_set};
use crate::{
    collection::Collection,
    rows::{Row, Rows},
};

/// Spans several restarts, which are 5 s apart by default, but is too short for a single error to fail the rule.
const ERROR_WINDOW: Duration = Duration::from_secs(30);

/// Errors are counted from version 15 on. Older versions hide `pg_subscription.oid`, so the name joins the two.
pub(super) fn sql(major_version: u32) -> String {
    let errors = match major_version {
        15.. => {
            "(SELECT apply_error_count + sync_error_count FROM pg_stat_get_subscription_stats(s.subid))"
        }
        _ => "NULL",
    };
    format!(
        "\
SELECT subid, subname, {errors} AS errors,
  (SELECT bool_or(subenabled) FROM pg_subscription WHERE subname = s.subname) AS is_enabled,
  count(relid) = 0 AND EXISTS (
    SELECT FROM pg_subscription_rel WHERE srsubid = s.subid AND srsubstate NOT IN ('r', 's')) AS is_copy_stalled,
  bool_or(relid IS NULL AND received_lsn IS NOT NULL AND backend_start < now() - interval '10 seconds') AS is_running
FROM pg_stat_subscription AS s LEFT JOIN pg_stat_activity USING (pid)
GROUP BY subid, subname ORDER BY is_running NULLS FIRST, subname LIMIT 200"
    )
}

/// The errors of each subscription at the previous check, by its id.
#[derive(Default)]
pub(super) struct Subscriptions(HashMap<String, Errors>);

struct Errors {
    count: Option<f64>,
    increased_at: Option<Instant>,
}

impl Subscriptions {
    pub(super) fn collect(&mut self, rows: &Rows, now: Instant) -> Collection {
        let mut collection = Collection::default();
        let columns = [("name", ""), ("state", ""), ("errors", "")];
        let mut table = Table::new("subscriptions", "Subscriptions", &columns);
        let previous = std::mem::take(&mut self.0);
        for row in rows.iter() {
            let count = row.number("errors");
            let increased_at = match previous.get(row.text("subid")) {
                Some(last) if count <= last.count => last.increased_at,
                // Errors at the first reading count too, so that a stored timer continues.
                _ => (count > Some(0.0)).then_some(now),
            };
            self.0.insert(row.text("subid").to_owned(), Errors { count, increased_at });
            let has_errors = increased_at.is_some_and(|time| now - time < ERROR_WINDOW);
            let state = judge(row, has_errors, &mut collection);
            table.push([row.text("subname").into(), state.into(), row.cell("errors")]);
        }
        collection.tables.push(table);
        collection
    }
}

/// Evaluates a subscription, and returns its state.
fn judge(row: Row<'_>, has_errors: bool, collection: &mut Collection) -> &'static str {
    let (state, advice) = if !is_set(row, "is_enabled") {
        ("disabled", "enable it or drop it")
    } else if has_errors {
        ("failing", "the server's log has the error")
    } else if !is_set(row, "is_running") {
        ("not running", "check the publisher, the server's log and max_logical_replication_workers")
    } else if is_set(row, "is_copy_stalled") {
        (
            "not copying",
            "check the server's log, max_logical_replication_workers and max_worker_processes",
        )
    } else {
        return "running";
    };
    let name = row.text("subname");
    let reason = format!("subscription {name} is {state}, so its tables are stale; {advice}");
    collection.condition(SUBSCRIPTION, reason).about(name);
    state
}
