//! The outcome of one pass over a source's objects, as its health and its details show it.

use std::collections::BTreeMap;

use model::{
    Outcome, WallTime,
    details::{Details, Table},
};
use serde_json::{Value, json};

use crate::object::Kind;

const MAX_LISTED: usize = 1_000;

#[derive(Default)]
pub(crate) struct Report {
    pub(crate) at: WallTime,
    /// A summary for each kind.
    pub(crate) facts: Vec<(String, String)>,
    /// By the key of the record.
    pub(crate) ignored: BTreeMap<String, Ignored>,
    /// The kind, `NAMESPACE/NAME` and reason for each endpoint of a valid monitor that matches nothing.
    pub(crate) without_targets: Vec<(Kind, String, String)>,
    /// The same for each object of which only a part is in force.
    pub(crate) partial: Vec<(Kind, String, String)>,
    /// Failures that the administrator has to fix, such as a missing permission.
    pub(crate) problems: Vec<String>,
}

/// An object whose current version has no effect.
#[derive(PartialEq)]
pub(crate) struct Ignored {
    pub(crate) kind: Kind,
    /// `NAMESPACE/NAME`.
    pub(crate) object: String,
    pub(crate) reason: String,
    /// True if an earlier version is still in force.
    pub(crate) has_previous: bool,
}

impl Report {
    /// An author's mistake leaves the source healthy. `BellwetherNotInForce` reports it.
    pub(crate) fn amend(&self, outcome: Outcome) -> Outcome {
        match (outcome, self.problems.first(), self.ignored.len()) {
            (Outcome::Passed { .. }, Some(problem), _) => Outcome::warning(problem),
            (Outcome::Passed { message }, None, count @ 1..) => {
                Outcome::Passed { message: format!("ignored custom resources: {count}, {message}") }
            }
            (outcome, ..) => outcome,
        }
    }

    pub(crate) fn details(&self) -> Details {
        let ignored =
            self.ignored.values().map(|Ignored { kind, object, reason, has_previous }| {
                let in_force = if *has_previous { "last valid version" } else { "nothing" };
                [json!(kind), json!(object), json!(in_force), json!(reason)]
            });
        let row = |(kind, object, reason): &(Kind, String, String)| {
            [json!(kind), json!(object), json!(reason)]
        };
        let mut tables = vec![
            table(
                ("ignored", "Ignored custom resources"),
                ["kind", "object", "in_force", "reason"],
                ignored,
            ),
            table(
                ("without_targets", "Monitors without targets"),
                ["kind", "object", "reason"],
                self.without_targets.iter().map(row),
            ),
            table(
                ("partial", "Custom resources that are partly in force"),
                ["kind", "object", "reason"],
                self.partial.iter().map(row),
            ),
        ];
        tables.retain(|table| !table.rows.is_empty());
        let mut notes = self.problems.clone();
        if self.ignored.len().max(self.without_targets.len()).max(self.partial.len()) > MAX_LISTED {
            notes.push(format!(
                "only {MAX_LISTED} rows are listed; the log has all ignored objects"
            ));
        }
        Details { collected_at: self.at, facts: self.facts.clone(), tables, notes }
    }
}

fn table<const N: usize>(
    (name, title): (&'static str, &'static str),
    columns: [&'static str; N],
    all: impl Iterator<Item = [Value; N]>,
) -> Table {
    let (mut table, mut rows) =
        (Table::new(name, title, &columns.map(|name| (name, ""))), Vec::new());
    for row in all.take(MAX_LISTED) {
        table.push(row);
        // `push` cleans the texts, but its own limit suits only rankings.
        rows.append(&mut table.rows);
    }
    Table { rows, ..table }
}
