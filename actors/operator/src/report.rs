//! The outcome of one pass over a source's objects, as its health and its details show it.

use std::collections::BTreeMap;

use model::{
    Outcome, WallTime,
    details::{Details, Table},
};
use serde_json::json;

use crate::object::Kind;

const MAX_LISTED: usize = 1_000;

#[derive(Default)]
pub(crate) struct Report {
    pub(crate) at: WallTime,
    /// A summary for each kind.
    pub(crate) facts: Vec<(String, String)>,
    /// By the key of the record.
    pub(crate) ignored: BTreeMap<String, Ignored>,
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
    /// An author's mistake leaves the source healthy, so that it pages no administrator.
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
        let columns = ["kind", "object", "in_force", "reason"].map(|name| (name, ""));
        let mut table = Table::new("ignored", "Ignored custom resources", &columns);
        let (mut rows, mut notes) = (Vec::new(), self.problems.clone());
        for Ignored { kind, object, reason, has_previous } in self.ignored.values().take(MAX_LISTED)
        {
            let in_force = if *has_previous { "last valid version" } else { "nothing" };
            table.push([json!(kind), json!(object), json!(in_force), json!(reason)]);
            // `push` cleans the texts, but its own limit suits only rankings.
            rows.append(&mut table.rows);
        }
        if self.ignored.len() > MAX_LISTED {
            notes.push(format!("only {MAX_LISTED} ignored objects are listed; the log has all"));
        }
        let tables = Vec::from_iter((!rows.is_empty()).then_some(Table { rows, ..table }));
        Details { collected_at: self.at, facts: self.facts.clone(), tables, notes }
    }
}
