//! The tables of an installation, indexed for the conversion.
//!
//! Invariant: a row that many monitors can share is small, so that the result is bounded by the number of monitors.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use super::row::Row;
use crate::input::items;

/// Several times the size at which Uptime Kuma itself becomes slow.
const MAX_MONITORS: usize = 10_000;
/// Ten tags or notifications for each monitor.
const MAX_LINKS: usize = 10 * MAX_MONITORS;
/// The limit on receivers in a configuration.
const MAX_OBJECTS: usize = 1_000;
/// These rows have a few columns of at most 255 characters.
const MAX_SHARED_ROW_BYTES: usize = 4_096;
const SHARED: [&str; 4] = ["tag", "proxy", "docker_host", "domain_expiry"];
/// By default, Uptime Kuma warns 21, 14 and 7 days before an expiry.
const EXPIRY_DAYS: u64 = 21;

/// A table that the conversion reads.
pub struct Table {
    /// Its name in the database.
    pub name: &'static str,
    /// The number of rows above which the input is rejected.
    pub max_rows: usize,
    /// The column by which rows are looked up.
    key: &'static str,
}

/// The tables that the conversion reads. Those with users and past results are not among them.
pub const TABLES: [Table; 15] = [
    Table { name: "monitor", max_rows: MAX_MONITORS, key: "id" },
    Table { name: "tag", max_rows: MAX_MONITORS, key: "id" },
    Table { name: "monitor_tag", max_rows: MAX_LINKS, key: "monitor_id" },
    Table { name: "notification", max_rows: MAX_OBJECTS, key: "id" },
    Table { name: "monitor_notification", max_rows: MAX_LINKS, key: "monitor_id" },
    Table { name: "proxy", max_rows: MAX_OBJECTS, key: "id" },
    Table { name: "docker_host", max_rows: MAX_OBJECTS, key: "id" },
    Table { name: "domain_expiry", max_rows: MAX_MONITORS, key: "domain" },
    Table { name: "status_page", max_rows: MAX_OBJECTS, key: "id" },
    Table { name: "status_page_cname", max_rows: MAX_OBJECTS, key: "status_page_id" },
    Table { name: "incident", max_rows: MAX_LINKS, key: "status_page_id" },
    // These are the sections of status pages. A group of monitors is itself a monitor.
    Table { name: "group", max_rows: MAX_MONITORS, key: "status_page_id" },
    Table { name: "monitor_group", max_rows: MAX_LINKS, key: "group_id" },
    Table { name: "maintenance", max_rows: MAX_MONITORS, key: "id" },
    Table { name: "setting", max_rows: MAX_OBJECTS, key: "key" },
];

#[derive(Default)]
pub(super) struct Installation {
    tables: HashMap<&'static str, IndexedRows>,
    /// The days before its expiry at which a certificate is first reported.
    pub(super) certificate_days: u64,
    /// The same for a domain.
    pub(super) domain_days: u64,
}

#[derive(Default)]
struct IndexedRows {
    rows: Vec<Row>,
    by_key: HashMap<String, Vec<usize>>,
}

impl Installation {
    pub(super) fn load(tables: &Value) -> Result<Self, String> {
        let mut kuma = Self::default();
        for table in &TABLES {
            kuma.tables.insert(table.name, table.index(items(&tables[table.name]))?);
        }
        if kuma.rows("monitor").is_empty() {
            return Err("has no monitors of Uptime Kuma".to_owned());
        }
        kuma.certificate_days = kuma.expiry_days("tlsExpiryNotifyDays");
        kuma.domain_days = kuma.expiry_days("domainExpiryNotifyDays");
        Ok(kuma)
    }

    pub(super) fn rows(&self, table: &str) -> &[Row] {
        &self.tables[table].rows
    }

    /// Returns the rows with this value in the table's key column.
    pub(super) fn find(&self, table: &str, key: &str) -> Vec<&Row> {
        let table = &self.tables[table];
        table.by_key.get(key).into_iter().flatten().map(|index| &table.rows[*index]).collect()
    }

    /// Returns the rows of `table` that refer to `owner`.
    pub(super) fn children(&self, table: &str, owner: &Row) -> Vec<&Row> {
        owner.id().map(|id| self.find(table, &id.to_string())).unwrap_or_default()
    }

    /// Returns the row of `table` to which a column refers.
    pub(super) fn referenced(&self, table: &str, row: &Row, column: &str) -> Option<&Row> {
        self.find(table, &row.integer(column)?.to_string()).pop()
    }

    pub(super) fn setting(&self, key: &str) -> Value {
        self.find("setting", key).pop().and_then(|row| row.json("value")).unwrap_or_default()
    }

    fn expiry_days(&self, key: &str) -> u64 {
        items(&self.setting(key)).iter().filter_map(Value::as_u64).max().unwrap_or(EXPIRY_DAYS)
    }
}

impl Table {
    fn index(&self, values: &[Value]) -> Result<IndexedRows, String> {
        let Self { name, max_rows, key } = self;
        if values.len() > *max_rows {
            return Err(format!("has more than {max_rows} entries of `{name}`"));
        }
        let mut indexed = IndexedRows::default();
        let mut ids = HashSet::new();
        for (index, value) in values.iter().enumerate() {
            let invalid = |reason: &str| format!("entry {} of `{name}` {reason}", index + 1);
            let row = Row::new(value).ok_or_else(|| invalid("is not an object"))?;
            if SHARED.contains(name) && value.to_string().len() > MAX_SHARED_ROW_BYTES {
                return Err(invalid("is larger than 4 KiB"));
            }
            match row.id() {
                None if *key == "id" => return Err(invalid("has no numeric `id`")),
                Some(id) if !ids.insert(id) => return Err(invalid("repeats an `id`")),
                _ => {}
            }
            let key = row.integer(key).map_or_else(|| row.trimmed(key), |id| id.to_string());
            indexed.by_key.entry(key).or_default().push(index);
            indexed.rows.push(row);
        }
        Ok(indexed)
    }
}
