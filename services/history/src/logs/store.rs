//! A log store, and the part of it that each team may read.

use std::{collections::BTreeMap, fmt, sync::Arc};

use config::links::{QueryTemplate, Values};
use logquery::{Dialect, Error, Filter, Index, Selection};
use model::{Millis, redact::REDACTED, selector::Requirement};
use parking_lot::Mutex;
use series::{Labels, Scope};
use tail::Redactor;
use tokio::time::Instant;

use crate::{Endpoint, failover::Route, slots::Slots};

/// Concurrent queries of rules, and again of users. VictoriaLogs runs at most 16 by default.
const MAX_QUERIES: usize = 16;

/// An entry of `history.log_stores`.
#[derive(Clone)]
pub struct LogStore {
    /// Its name.
    pub name: String,
    /// Its type.
    pub dialect: Dialect,
    pub(crate) endpoint: Endpoint,
    pub(crate) index: Index,
    pub(crate) lines: Vec<QueryTemplate>,
    /// The team that owns all its lines, unless it is shared.
    pub(crate) scope: Scope,
    /// The names of fields, by label.
    pub(crate) fields: BTreeMap<String, String>,
    pub(crate) timeout: Millis,
    pub(crate) redactor: Redactor,
    pub(crate) traffic: Arc<Traffic>,
}

/// The state that the queries of one store share.
pub(crate) struct Traffic {
    pub(super) route: Route,
    pub(super) rules: Slots,
    pub(super) users: Slots,
    /// The last successful check of its settings.
    pub(super) checked_at: Mutex<Option<Instant>>,
}

impl Default for Traffic {
    fn default() -> Self {
        let slots = || Slots::new(MAX_QUERIES, MAX_QUERIES / 2);
        Self {
            route: Route::default(),
            rules: slots(),
            users: slots(),
            checked_at: Mutex::default(),
        }
    }
}

impl fmt::Debug for LogStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogStore").field("name", &self.name).finish_non_exhaustive()
    }
}

impl LogStore {
    /// Finds the store of a rule group.
    ///
    /// # Errors
    ///
    /// Fails unless exactly one fits. The error names no store of another team.
    pub fn select(
        all: &[Arc<Self>],
        source: &logquery::Source,
        scope: &Scope,
    ) -> Result<Arc<Self>, String> {
        let fits = |store: &&Arc<Self>| {
            store.dialect == source.dialect
                && store.is_open_to(scope)
                && source.name.as_ref().is_none_or(|name| *name == store.name)
        };
        let fitting: Vec<_> = all.iter().filter(fits).collect();
        let kind = source.dialect.name();
        match (fitting.as_slice(), &source.name) {
            ([only], _) => Ok(Arc::clone(only)),
            ([], Some(name)) => {
                Err(format!("`history.log_stores` has no store `{name:.200}` of type {kind}"))
            }
            ([], None) => Err(format!("`history.log_stores` has no store of type {kind}; add one")),
            (several, _) => {
                let names: Vec<_> = several.iter().map(|store| store.name.as_str()).collect();
                Err(format!("set `log_store` to one of: {}", names.join(", ")))
            }
        }
    }

    /// Returns the query for the lines of a resource or an incident, if one of `lines` applies.
    #[must_use]
    pub fn lines_of(&self, values: &Values<'_>) -> Option<Selection> {
        if !self.scope.selector().matches(&values.description.labels) {
            return None;
        }
        self.lines.iter().find_map(|template| template.render(values)).map(Selection::from)
    }

    /// Returns true if a team may read all its lines.
    #[must_use]
    pub fn is_within(&self, scope: &Scope) -> bool {
        scope.contains(&self.scope)
    }

    pub(super) fn is_open_to(&self, scope: &Scope) -> bool {
        self.is_within(scope) || self.scope.contains(scope)
    }

    /// Returns the conditions of a team's lines, except those that hold for the whole store.
    pub(super) fn filters(&self, scope: &Scope) -> Result<Vec<Filter>, Error> {
        if self.is_within(scope) {
            return Ok(Vec::new());
        }
        if !self.is_open_to(scope) {
            return Err(Error::Query(format!("the log store is outside the scope {scope}")));
        }
        let given = self.scope.selector().requirements();
        let open = scope.selector().requirements().iter().filter(|one| !given.contains(one));
        Ok(open.map(|requirement| self.filter(requirement)).collect())
    }

    fn filter(&self, requirement: &Requirement) -> Filter {
        let (label, values) = match requirement {
            Requirement::In(label, values) | Requirement::NotIn(label, values) => {
                (label, values.clone())
            }
            Requirement::Exists(label) | Requirement::Absent(label) => {
                (label, [String::new()].into())
            }
        };
        let is_negated = matches!(requirement, Requirement::NotIn(..) | Requirement::Exists(_));
        Filter { field: self.fields.get(label).unwrap_or(label).clone(), values, is_negated }
    }

    /// Most secrets are recognised only by their name, and only up to their first space.
    fn clean_value(&self, name: &str, value: &str) -> String {
        match self.redactor.clean(&format!("{name}={value}")).split_once('=') {
            Some((_, rest)) if !rest.starts_with(REDACTED) => self.redactor.clean(value),
            _ => REDACTED.to_owned(),
        }
    }

    pub(super) fn clean_labels(&self, labels: &Labels) -> Labels {
        let pairs: Vec<_> =
            labels.iter().map(|(name, value)| (name, self.clean_value(name, value))).collect();
        Labels::of(pairs.iter().map(|(name, value)| (*name, value.as_str())))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::settings::testing::section;

    #[test]
    fn a_team_reads_all_of_its_own_store_and_its_part_of_a_shared_one() {
        for (owner, reader, expected) in [
            (None, "", Some("")),
            (None, "team=a", Some("owner")),
            (Some("team=a"), "", Some("")),
            (Some("team=a"), "team in (a,b)", Some("")),
            (Some("team=a"), "team=a,env=test", Some("env")),
            (Some("team=a"), "team=b", None),
            (Some("team=a"), "env=test", None),
        ] {
            let store = json!({"name": "a", "type": "loki", "url": "http://store/", "scope": owner,
                "fields": {"team": "owner"}});
            let (settings, _) = section(&json!({"log_stores": [store]}));
            let filters = settings.log_stores[0].filters(&reader.parse().unwrap());
            let fields =
                filters.map(|all| all.into_iter().map(|one| one.field).collect::<String>());
            assert_eq!(fields.ok().as_deref(), expected, "{owner:?} and {reader}");
        }
    }
}
