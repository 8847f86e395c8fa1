//! The details that a check collects beyond its metrics, such as a database's top statements.
//!
//! They stay in the memory of the node that runs the check, and are neither replicated nor stored.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::WallTime;

/// Maximum number of rows in a table.
pub const MAX_ROWS: usize = 50;
/// Maximum length of a text in a table, in characters.
pub const MAX_CELL_CHARS: usize = 1_000;
/// Name of the table with the status and the start of the body of an HTTP check's error response.
pub const ERROR_RESPONSE: &str = "error_response";

/// The details from the last check of a resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Details {
    /// The time of the check.
    pub collected_at: WallTime,
    /// Single values with their titles, such as the server's version.
    pub facts: Vec<(String, String)>,
    /// The tables, in the order of display. None is empty.
    pub tables: Vec<Table>,
    /// Explanations of missing data, such as a query that failed.
    pub notes: Vec<String>,
}

/// A table of details.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Table {
    /// Its stable name, such as `statements`.
    pub name: String,
    /// Its heading.
    pub title: String,
    /// Its columns.
    pub columns: Vec<Column>,
    /// Its rows, with a string, a number or null for each column.
    pub rows: Vec<Vec<Value>>,
}

/// A column of a [`Table`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// Its name, in snake case.
    pub name: String,
    /// The unit of its numbers: `ms`, `s`, `bytes` or `%`; empty for text and plain numbers.
    pub unit: String,
}

impl Table {
    /// Creates a table without rows. Each column is a name and a unit.
    #[must_use]
    pub fn new(name: &str, title: &str, columns: &[(&str, &str)]) -> Self {
        let column = |&(name, unit): &(&str, &str)| Column { name: name.into(), unit: unit.into() };
        let columns = columns.iter().map(column).collect();
        Self { name: name.into(), title: title.into(), columns, rows: Vec::new() }
    }

    /// Appends a row, unless the table is full. Texts come from the target, so they are shortened and lose their
    /// control characters.
    pub fn push(&mut self, row: impl IntoIterator<Item = Value>) {
        let printable = |c: char| if c.is_control() { ' ' } else { c };
        let clean = |cell: Value| match cell {
            Value::String(text) => {
                text.chars().take(MAX_CELL_CHARS).map(printable).collect::<String>().into()
            }
            other => other,
        };
        if self.rows.len() < MAX_ROWS {
            self.rows.push(row.into_iter().map(clean).collect());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_bounded_and_free_of_control_characters() {
        let mut table = Table::new("statements", "Top statements", &[("text", ""), ("calls", "")]);
        for _ in 0..=MAX_ROWS {
            table.push([format!("\u{1b}{}", "é".repeat(5_000)).into(), 3.into()]);
        }
        assert_eq!(table.rows.len(), MAX_ROWS);
        let expected = format!(" {}", "é".repeat(MAX_CELL_CHARS - 1));
        assert_eq!(table.rows[0], [Value::from(expected), 3.into()]);
    }
}
