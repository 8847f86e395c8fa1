//! Tables, and the transformations that join their queries and arrange their columns.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{
    overrides::{all_but, any_of, by_name, limited, regex},
    queries::{Format, Query},
    settings::{Notes, Settings, shorten, text, translate},
    single_value::REDUCERS,
};

const MAX_COLUMNS: usize = 100;

const COSMETIC: &[&str] = &[
    "cellHeight",
    "enablePagination",
    "footer.countRows",
    "footer.enablePagination",
    "footer.fields",
    "footer.reducer",
    "frameIndex",
    "frozenColumns",
    "maxRowHeight",
    "showHeader",
    "showTypeIcons",
];

/// A table, after the transformations so far.
#[derive(Default)]
pub(super) struct Table {
    /// True if each label has a column. Otherwise there is a row for each series, with its name and value.
    has_labels: bool,
    is_joined: bool,
    join: Option<String>,
    order: Vec<String>,
    /// The new names of columns.
    headings: BTreeSet<String>,
    /// The column, and true for descending order.
    sort: Option<(String, bool)>,
    pub(super) reducer: Option<&'static str>,
    /// The overrides that hide and rename columns. They precede the panel's own.
    pub(super) overrides: Vec<Value>,
}

impl Table {
    pub(super) fn read(
        options: &mut Settings,
        transformations: Vec<Value>,
        queries: &mut [Query],
        notes: &mut Notes,
    ) -> Self {
        let has_labels = queries.iter().any(|query| query.format == Format::Table);
        let mut table = Self { has_labels, ..Self::default() };
        for transformation in transformations {
            table.transform(transformation, notes);
        }
        table.sort_by(options.list("sortBy"), "displayName", notes);
        options.ignore(COSMETIC);

        if !has_labels {
            if table.reducer.is_none() {
                notes.add("Grafana lists the samples by time, but here each series has one row.");
            }
            return table;
        }
        if queries.iter().any(|query| !query.is_instant || query.format != Format::Table) {
            notes.add("Grafana lists every sample in the time range, but here only the last one is shown.");
        }
        if queries.len() > 1 && !table.is_joined {
            notes.add("Grafana shows one query at a time, but here they are joined by their common labels.");
        }
        // Grafana names these columns `Value #A`, and the transformations and overrides refer to that name.
        for query in queries {
            query.legend = None;
        }
        table
    }

    /// Returns the panel's `table`.
    pub(super) fn to_json(&self) -> Value {
        if !self.has_labels {
            return Value::Null;
        }
        json!({
            "join": self.join.as_slice(),
            "order": self.order,
            "sort": self.sort.as_ref().map(|(column, _)| column),
            "descending": self.sort.as_ref().map(|(_, is_descending)| is_descending),
        })
    }

    /// Returns the name of our column. A join by field numbers the copies of a label, as in `job 2`, but here each
    /// label has one column.
    pub(super) fn column<'a>(&self, name: &'a str) -> &'a str {
        let can_be_copy = self.join.is_some() && !self.headings.contains(name);
        match name.split_once(' ') {
            Some((label, copy)) if can_be_copy && copy.parse::<u8>().is_ok() => label,
            _ => name,
        }
    }

    fn transform(&mut self, transformation: Value, notes: &mut Notes) {
        let id = transformation["id"].as_str().unwrap_or_default().to_owned();
        let mut transformation =
            Settings::at(&format!("transformations[{}]", shorten(&id, 40)), transformation);
        let mut options = transformation.section("options");
        match (id.as_str(), self.has_labels) {
            ("merge", true) => {
                if !self.overrides.is_empty() && !self.is_joined {
                    notes.add("Hidden columns still count when the queries are merged, so rows may be split.");
                }
                self.is_joined = true;
                // The editor leaves this behind when it changes the type of a transformation.
                options.ignore(&["reducers"]);
            }
            ("joinByField" | "seriesToColumns", true) => self.join_by_field(&mut options, notes),
            ("organize", true) => self.organize(&mut options, notes),
            ("filterFieldsByName", true) => self.filter_columns(&mut options, notes),
            ("sortBy", true) => self.sort_by(options.list("sort"), "field", notes),
            ("reduce", false) if self.reducer.is_none() => {
                self.reducer = options.read("reducers", |all| match all.as_array()?.as_slice() {
                    [only] => translate(only, &REDUCERS),
                    _ => None,
                });
                options.ignore_if("mode", "seriesToRows");
            }
            _ => return note_transformation(&id, notes),
        }
        transformation.ignore(&["id"]);
        transformation.ignore_if("topic", "series");
        transformation.finish(notes);
        options.finish(notes);
    }

    fn join_by_field(&mut self, options: &mut Settings, notes: &mut Notes) {
        self.is_joined = true;
        let is_label = |name: &String| {
            !is_absent(name) && !name.contains('$') && !self.headings.contains(name)
        };
        let label = options.text("byField", 200).filter(is_label);
        self.join = label;
        if self.join.is_none() {
            notes.add("The queries are joined by their common labels, not by the field that Grafana uses.");
        }
        options.ignore_if("mode", "outer");
        options.ignore_if("mode", "outerTabular");
    }

    fn organize(&mut self, options: &mut Settings, notes: &mut Notes) {
        let switched_on = |names: serde_json::Map<String, Value>| -> BTreeSet<String> {
            names.into_iter().filter(|(_, is_on)| *is_on == true).map(|(name, _)| name).collect()
        };
        let excluded = switched_on(options.entries("excludeByName"));
        let included = switched_on(options.entries("includeByName"));
        let mut indexed: Vec<_> = options.entries("indexByName").into_iter().collect();
        indexed.retain(|(name, _)| !excluded.contains(name));
        indexed.sort_by_key(|(_, index)| index.as_u64());
        let mut renamed = options.entries("renameByName");
        renamed.retain(|name, _| !excluded.contains(name));
        options.ignore_if("orderByMode", "manual");

        // The column of a label stays if Grafana shows one of its copies.
        let named = indexed.iter().map(|(name, _)| name).chain(renamed.keys());
        let shown: BTreeSet<&str> = named.map(|name| self.column(name)).collect();
        let firsts = excluded
            .iter()
            .filter(|name| self.column(name) == name.as_str() || name.ends_with(" 1"));
        let hidden: BTreeSet<&str> = firsts.map(|name| self.column(name)).collect();
        for column in hidden.difference(&shown).filter(|column| !is_absent(column)) {
            self.overrides.push(by_name(column, &json!({"hidden": true})));
        }
        if !included.is_empty() {
            let pattern = any_of(included.iter().map(|name| self.column(name)));
            self.hide(all_but(&pattern), notes);
        }

        if !indexed.is_empty() {
            let mut seen = BTreeSet::new();
            let columns = indexed.iter().map(|(name, _)| self.column(name));
            let columns = columns.filter(|column| !is_absent(column) && seen.insert(*column));
            let order: Vec<String> =
                columns.take(MAX_COLUMNS).map(|column| shorten(column, 200)).collect();
            self.order = order;
        }

        let mut headings = BTreeMap::new();
        for (name, heading) in &renamed {
            let Some(heading) = text(heading, usize::MAX) else { continue };
            let column = self.column(name);
            let first = headings.entry(column).or_insert_with(|| heading.clone());
            if *first != heading || is_absent(column) {
                notes.add(format!("The column “{heading}” is missing."));
            }
        }
        for (column, heading) in headings {
            self.overrides.push(by_name(column, &json!({"name": shorten(&heading, 200)})));
            self.headings.insert(heading);
        }
    }

    fn filter_columns(&mut self, options: &mut Settings, notes: &mut Notes) {
        for side in ["include", "exclude"] {
            let names = options.list(&format!("{side}.names"));
            let mut patterns = Vec::new();
            if !names.is_empty() {
                let names = names.iter().filter_map(Value::as_str);
                patterns.push(any_of(names.map(|name| self.column(name))));
            }
            // `(?i)` is only valid at the start, so such a pattern cannot be combined with the names.
            let pattern = options.read(&format!("{side}.pattern"), |pattern| {
                regex(&text(pattern, usize::MAX)?)
                    .filter(|found| names.is_empty() || !found.starts_with("(?i)"))
            });
            patterns.extend(pattern);
            if !patterns.is_empty() {
                let any = patterns.join("|");
                self.hide(if side == "include" { all_but(&any) } else { any }, notes);
            }
        }
    }

    fn hide(&mut self, pattern: String, notes: &mut Notes) {
        match limited(pattern) {
            Some(pattern) => {
                self.overrides.push(json!({"regex": pattern, "style": {"hidden": true}}));
            }
            None => notes.add("A list of columns is too long, so they are all shown."),
        }
    }

    fn sort_by(&mut self, columns: Vec<Value>, key: &str, notes: &mut Notes) {
        let count = columns.len();
        let Some(first) = columns.into_iter().next() else { return };
        let Some(name) = text(&first[key], 200) else { return };
        if count > 1 || !self.has_labels {
            notes.add("The rows may be in another order than in Grafana.");
        }
        if !is_absent(self.column(&name)) {
            self.sort = Some((self.column(&name).to_owned(), first["desc"] == true));
        }
    }
}

/// Returns true for the columns that only Grafana has.
fn is_absent(column: &str) -> bool {
    column == "Time" || column == "__name__"
}

pub(super) fn note_transformation(id: &str, notes: &mut Notes) {
    notes.add(format!(
        "The transformation {id} is not applied, so the panel shows other data than in Grafana."
    ));
}
