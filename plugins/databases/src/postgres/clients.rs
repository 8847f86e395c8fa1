//! Obstacles that clients meet although the check's own session works: limits, rejected logins and a stalled WAL.

use super::rules::{COMMITS_HANG, CONNECTION_LIMITS, READ_ONLY, REJECTED_LOGINS, SERVER_LIMITS};
use crate::{collection::Collection, rows::Rows};

/// Limits do not apply to superusers. A role with a limit of 1 is meant to reach it, as that of a backup job does.
pub(super) const LIMITS_SQL: &str = "\
WITH clients AS (
  SELECT datid, usesysid FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid())
SELECT * FROM (
  SELECT 'database' AS kind, datname AS name, datconnlimit AS allowed, count(*) AS used
  FROM pg_database JOIN clients ON datid = oid WHERE datconnlimit > 0 GROUP BY 2, 3
  UNION ALL
  SELECT 'role', rolname, rolconnlimit, count(*) FROM pg_roles JOIN clients ON usesysid = oid
  WHERE rolconnlimit > 1 AND NOT rolsuper AND rolname <> current_user GROUP BY 2, 3) AS limits
ORDER BY used::float8 / allowed DESC LIMIT 1";

/// Open sessions show that a database or role is still needed. A role that has logged in since its password expired
/// uses another method.
pub(super) const LOGINS_SQL: &str = "\
WITH clients AS (SELECT datid, usesysid, backend_start FROM pg_stat_activity WHERE backend_type = 'client backend')
SELECT 'database' AS kind, datname AS name FROM pg_database
WHERE (NOT datallowconn OR datconnlimit = 0) AND oid IN (SELECT datid FROM clients)
UNION ALL
SELECT 'role', rolname FROM pg_roles
JOIN (SELECT usesysid, max(backend_start) AS last_login FROM clients GROUP BY 1) AS users ON usesysid = oid
WHERE NOT rolcanlogin OR (rolconnlimit = 0 AND NOT rolsuper) OR rolvaliduntil BETWEEN last_login AND now()
LIMIT 1";

/// Operators that protect a full disk leave `postgres` writable, which is where the check usually logs in.
pub(super) const READ_ONLY_SQL: &str = "\
SELECT count(*) AS databases, count(*) FILTER (WHERE (
  SELECT split_part(setting, '=', 2)::bool FROM pg_db_role_setting, unnest(setconfig) AS setting
  WHERE setdatabase = d.oid AND setrole = 0 AND setting LIKE 'default_transaction_read_only=%')) AS read_only
FROM pg_database AS d WHERE datallowconn AND NOT datistemplate AND datname <> 'postgres'";

/// The spare WAL senders are meant for backups, so those do not count.
pub(super) const SERVER_LIMITS_SQL: &str = "\
SELECT name, used, current_setting(name) AS allowed FROM (VALUES
  ('max_prepared_transactions', (SELECT count(*) FROM pg_prepared_xacts)),
  ('max_wal_senders', (SELECT count(*) FROM pg_stat_replication WHERE state <> 'backup' AND application_name <> 'pg_basebackup'))
) AS limits (name, used) WHERE used > 1";

/// Runs only while a process waits for a write of the WAL.
pub(super) const FLUSH_SQL: &str = "SELECT pg_current_wal_flush_lsn() AS flushed";

pub(super) fn limits(rows: &Rows) -> Collection {
    let mut collection = Collection::default();
    if let Some(row) = rows.first()
        && let Some(used) = row.number("used")
        && let Some(allowed) = row.number("allowed")
    {
        let reason = format!(
            "{} {} uses {used} of its {allowed} connections; close some, or raise its CONNECTION LIMIT",
            row.text("kind"),
            row.text("name")
        );
        collection.measure(CONNECTION_LIMITS, 100.0 * used / allowed, reason);
    }
    collection
}

pub(super) fn logins(rows: &Rows) -> Collection {
    let mut collection = Collection::default();
    if let Some(row) = rows.first() {
        let kind = row.text("kind");
        let settings = if kind == "role" { "VALID UNTIL, LOGIN" } else { "ALLOW_CONNECTIONS" };
        let reason = format!(
            "{kind} {} is in use, but new logins fail; check its {settings} and CONNECTION LIMIT",
            row.text("name")
        );
        collection.condition(REJECTED_LOGINS, reason);
    }
    collection
}

/// A read-only database beside a writable one is usually an archive.
pub(super) fn read_only(rows: &Rows) -> Collection {
    let mut collection = Collection::default();
    if let Some(row) = rows.first()
        && row.number("read_only") > Some(0.0)
        && row.get("read_only") == row.get("databases")
    {
        let reason = "all application databases reject writes, because default_transaction_read_only is on; check the disk, then reset it with ALTER DATABASE";
        collection.condition(READ_ONLY, reason.to_owned());
    }
    collection
}

pub(super) fn server_limits(rows: &Rows) -> Collection {
    let mut collection = Collection::default();
    for row in rows.iter() {
        let Some((used, allowed)) = row.number("used").zip(row.number("allowed")) else { continue };
        let reason = format!(
            "{used} of {} = {allowed} are in use; free some, or raise the setting",
            row.text("name")
        );
        collection.measure(SERVER_LIMITS, 100.0 * used / allowed, reason).about(row.text("name"));
    }
    collection
}

/// The flushed position of the WAL at the previous reading.
#[derive(Default)]
pub(super) struct Flush(Option<String>);

impl Flush {
    /// A bulk load waits for the WAL too, but advances it. The first reading counts, so that a stored timer continues.
    pub(super) fn collect(&mut self, rows: &Rows) -> Collection {
        let mut collection = Collection::default();
        if let Some(flushed) = rows.first().and_then(|row| row.get("flushed"))
            && self.0.replace(flushed.to_owned()).is_none_or(|previous| previous == flushed)
        {
            let reason =
                "commits wait, because writes to the WAL do not finish; check the disk of pg_wal";
            collection.condition(COMMITS_HANG, reason.to_owned());
        }
        collection
    }
}
