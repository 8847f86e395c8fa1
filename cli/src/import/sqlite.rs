//! Reads the tables of Uptime Kuma's SQLite database.
//!
//! Invariant: no file is created or changed, and no SQL from the file runs: views, virtual tables and generated columns
//! are not read.

use std::{os::unix::ffi::OsStrExt, path::Path};

use import::kuma::TABLES;
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};
use rusqlite::{Connection, OpenFlags, config::DbConfig, limits::Limit, types::ValueRef};
use serde_json::{Map, Value};

use crate::output::note;

/// The start of every database (SQLite's "Database File Format", section 1.3).
pub(super) const MAGIC: &[u8] = b"SQLite format 3\0";
/// The limit on all values that are read, with the names of their columns. A monitor takes about 6 KiB.
const MAX_BYTES: usize = 128 << 20;
/// The limit on one value, which is that of a whole JSON backup.
const MAX_VALUE_BYTES: i32 = 16 << 20;

#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error("cannot be read: {0}")]
    File(#[from] std::io::Error),
    #[error("cannot be read: {0}; stop Uptime Kuma, and copy kuma.db again with any kuma.db-wal")]
    Database(#[from] rusqlite::Error),
    #[error("has more than 128 MiB of settings")]
    TooLarge,
}

/// Returns the rows of each table, by its name.
pub(super) fn read(path: &Path) -> Result<Value, ReadError> {
    let connection = open(&path.canonicalize()?)?;
    // All tables come from one snapshot, even if Uptime Kuma is running.
    connection.execute_batch("BEGIN")?;
    let mut budget = MAX_BYTES;
    let mut tables = Map::new();
    for table in &TABLES {
        // The conversion rejects the row that exceeds the limit.
        let rows = rows(&connection, table.name, table.max_rows + 1, &mut budget)?;
        tables.insert(table.name.to_owned(), rows.into());
    }
    Ok(tables.into())
}

/// Even a read-only connection would create the write-ahead log and its index, and fail in a read-only directory.
fn open(path: &Path) -> rusqlite::Result<Connection> {
    let has_file = |suffix: &str| {
        let mut name = path.as_os_str().to_owned();
        name.push(suffix);
        Path::new(&name).exists()
    };
    let (option, locking_mode) = match (has_file("-wal"), has_file("-shm")) {
        // Uptime Kuma may be running, so its locks apply.
        (true, true) => ("readonly_shm=1", "NORMAL"),
        // A copy. In exclusive mode, the index of the log is built in memory.
        (true, false) => ("vfs=unix-none", "EXCLUSIVE"),
        (false, _) => {
            note(
                "There is no kuma.db-wal. If you copied the database while Uptime Kuma ran, its latest changes are missing.",
            );
            ("immutable=1", "NORMAL")
        }
    };
    let uri =
        format!("file:{}?{option}", percent_encode(path.as_os_str().as_bytes(), NON_ALPHANUMERIC));
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI;
    let connection = Connection::open_with_flags(uri, flags)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_VIEW, false)?;
    connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, MAX_VALUE_BYTES)?;
    connection.pragma_update(None, "locking_mode", locking_mode)?;
    Ok(connection)
}

fn rows(
    connection: &Connection,
    table: &str,
    limit: usize,
    budget: &mut usize,
) -> Result<Vec<Value>, ReadError> {
    let columns = stored_columns(connection, table)?;
    if columns.is_empty() {
        return Ok(Vec::new());
    }
    let quoted: Vec<String> =
        columns.iter().map(|name| format!("`{}`", name.replace('`', "``"))).collect();
    let mut statement = connection
        .prepare(&format!("SELECT {} FROM `{table}` LIMIT {limit}", quoted.join(", ")))?;
    let mut results = statement.query([])?;
    let mut rows = Vec::new();
    while let Some(result) = results.next()? {
        let mut row = Map::new();
        for (index, column) in columns.iter().enumerate() {
            let value = match result.get_ref(index)? {
                ValueRef::Null => Value::Null,
                ValueRef::Integer(number) => number.into(),
                ValueRef::Real(number) => number.into(),
                ValueRef::Text(bytes) | ValueRef::Blob(bytes) => {
                    String::from_utf8_lossy(bytes).into()
                }
            };
            let size = column.len() + size_of::<Value>() + value.as_str().map_or(0, str::len);
            *budget = budget.checked_sub(size).ok_or(ReadError::TooLarge)?;
            row.insert(column.clone(), value);
        }
        rows.push(row.into());
    }
    Ok(rows)
}

/// Returns nothing for a table that this version does not have. Only a stored table has a root page.
fn stored_columns(connection: &Connection, table: &str) -> rusqlite::Result<Vec<String>> {
    let mut stored =
        connection.prepare("SELECT 1 FROM sqlite_schema WHERE name = ?1 AND rootpage > 0")?;
    let mut columns = Vec::new();
    if stored.exists([table])? {
        connection.pragma(None, "table_info", table, |row| {
            columns.push(row.get("name")?);
            Ok(())
        })?;
    }
    Ok(columns)
}
