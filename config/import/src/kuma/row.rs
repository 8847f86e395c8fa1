//! Reads a database row, or the corresponding object of a backup.
//!
//! Invariant: both read alike, although one has `ignore_tls = 1` and the other `"ignoreTls": true`.

use std::{borrow::Cow, cell, collections::BTreeMap};

use serde_json::Value;

/// Columns that Uptime Kuma maintains itself, as normalized names that are separated by spaces.
const BOOKKEEPING: &str = "id userid createddate modifieddate path pathname childrenids forceinactive \
                           includesensitivedata dnslastresult tags notificationidlist";

/// The cells by normalized name. Null and empty text count as missing values.
#[derive(Default)]
pub(super) struct Row(BTreeMap<String, Cell>);

struct Cell {
    /// The name as it is in the input, for messages.
    column: String,
    value: Value,
    is_read: cell::Cell<bool>,
}

/// Makes `ignore_tls` and `ignoreTls` equal.
pub(super) fn normalize(column: &str) -> String {
    column.replace('_', "").to_ascii_lowercase()
}

impl Row {
    pub(super) fn new(object: &Value) -> Option<Self> {
        let cells = object.as_object()?.iter().map(|(column, value)| {
            (
                normalize(column),
                Cell {
                    column: column.clone(),
                    value: value.clone(),
                    is_read: cell::Cell::new(false),
                },
            )
        });
        Some(Self(cells.collect()))
    }

    fn value(&self, column: &str) -> Option<&Value> {
        let Cell { value, is_read, .. } = self.0.get(&normalize(column))?;
        is_read.set(true);
        (!value.is_null() && value != "").then_some(value)
    }

    /// Returns true if this version of Uptime Kuma has the column, even without a value.
    pub(super) fn has_column(&self, column: &str) -> bool {
        self.0.contains_key(&normalize(column))
    }

    pub(super) fn has(&self, column: &str) -> bool {
        self.value(column).is_some()
    }

    pub(super) fn text(&self, column: &str) -> Option<Cow<'_, str>> {
        match self.value(column)? {
            Value::String(text) => Some(Cow::Borrowed(text)),
            Value::Array(_) | Value::Object(_) => None,
            scalar => Some(Cow::Owned(scalar.to_string())),
        }
    }

    /// Returns a text without surrounding spaces, which is empty if the value is missing.
    pub(super) fn trimmed(&self, column: &str) -> String {
        self.text(column).unwrap_or_default().trim().to_owned()
    }

    pub(super) fn is(&self, column: &str, expected: &str) -> bool {
        self.text(column).is_some_and(|text| text.eq_ignore_ascii_case(expected))
    }

    /// Returns a number that fits 32 bits, so that products cannot overflow.
    pub(super) fn number(&self, column: &str) -> Option<f64> {
        let number: f64 = self.text(column)?.trim().parse().ok()?;
        (0.0..=f64::from(u32::MAX)).contains(&number).then_some(number)
    }

    pub(super) fn integer(&self, column: &str) -> Option<u64> {
        self.number(column).map(|number| number as u64)
    }

    /// Returns an integer unless it is 0, which stands for the default in many columns.
    pub(super) fn positive(&self, column: &str) -> Option<u64> {
        self.integer(column).filter(|number| *number > 0)
    }

    pub(super) fn id(&self) -> Option<u64> {
        self.integer("id")
    }

    pub(super) fn is_on(&self, column: &str) -> bool {
        self.is(column, "1") || self.is(column, "true")
    }

    /// Returns false for a missing value, too.
    pub(super) fn is_off(&self, column: &str) -> bool {
        self.is(column, "0") || self.is(column, "false")
    }

    /// Returns a list or an object, which the database stores as JSON text.
    pub(super) fn json(&self, column: &str) -> Option<Value> {
        match self.value(column)? {
            Value::String(text) => serde_json::from_str(text).ok(),
            value => Some(value.clone()),
        }
    }

    /// Returns the names of the columns that have a value other than 0 or false.
    pub(super) fn columns_in_use(&self) -> impl Iterator<Item = &str> {
        self.0
            .values()
            .map(|cell| cell.column.as_str())
            .filter(|column| self.has(column) && !self.is_off(column))
    }

    /// Returns the settings in use that nothing has read so far. From then on, they count as read.
    pub(super) fn unread_columns(&self) -> Vec<String> {
        let unread = self.0.iter().filter(|(name, cell)| {
            !cell.is_read.get() && !BOOKKEEPING.split(' ').any(|known| known == name.as_str())
        });
        let columns = unread.map(|(_, cell)| &cell.column);
        columns.filter(|column| self.has(column) && !self.is_off(column)).cloned().collect()
    }

    /// Returns `host:port`, with an IPv6 address in brackets.
    pub(super) fn address(&self, host: &str, port: &str, default_port: u64) -> String {
        address(&self.trimmed(host), self.positive(port).unwrap_or(default_port))
    }
}

pub(super) fn address(host: &str, port: u64) -> String {
    if host.contains(':') && !host.starts_with('[') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

/// Returns the start of a text, of at most `max` bytes.
pub(super) fn clip(text: &str, max: usize) -> &str {
    &text[..text.floor_char_boundary(max)]
}
