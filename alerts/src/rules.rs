//! Prometheus's rule files.

mod evaluate;
mod notation;
mod unit;

use std::collections::BTreeSet;

pub use evaluate::{Asking, Evaluation, Written};
use model::{
    Millis,
    decode::{Fields, integer, word},
};
use promql::Query;
pub use unit::{Case, Suite};

use crate::{
    Fingerprint, Labels, decode_labels, span,
    template::{Library, Template},
};

const MOST: usize = 10_000;
/// What Prometheus defines before each template.
const VARIABLES: &str = "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}";

/// Rules that are evaluated one after another.
#[derive(Debug, Clone)]
pub struct Group {
    /// Its name.
    pub name: String,
    /// The file that has it.
    pub file: String,
    /// How often, if not as all others.
    pub interval: Option<Millis>,
    /// How far in the past its queries look.
    pub query_offset: Millis,
    /// The rules.
    pub rules: Vec<Rule>,
}

/// A query whose result is kept as a metric, or alerts.
#[derive(Debug, Clone)]
pub struct Rule {
    /// That of the metric or of the alert.
    pub name: String,
    /// Whether it alerts.
    pub is_alert: bool,
    /// What tells its alerts from those of other rules. It outlasts a change of its query.
    pub origin: String,
    /// The query, as written.
    pub expr: String,
    /// `for`.
    pub hold: Millis,
    /// `keep_firing_for`.
    pub keep: Millis,
    /// As written.
    pub labels: Labels,
    /// As written.
    pub annotations: Labels,
    query: Query,
    /// The metrics that the query selects; an empty name for a selector without one.
    reads: BTreeSet<String>,
    templates: [Vec<(String, Template)>; 2],
    limit: usize,
}

/// Runs what parses or evaluates queries or templates on a stack that is large enough.
///
/// # Panics
/// If `work` does, or the system has no thread.
pub fn with_stack<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let thread =
            std::thread::Builder::new().stack_size(promql::STACK).spawn_scoped(scope, work);
        thread
            .expect("there is a thread")
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Reads the groups of a file.
pub fn decode(root: &mut Fields<'_>, file: &str) -> Vec<Group> {
    let (library, mut names) = (Library::default(), BTreeSet::new());
    root.each("groups", MOST, |fields| {
        let name = fields.required("name", name).unwrap_or_default();
        if !name.is_empty() && !names.insert(name.clone()) {
            fields.problem("name", "another group of this file has this name");
        }
        let limit = fields
            .optional("limit", integer(0, u32::MAX.into()))
            .filter(|limit| *limit > 0)
            .map_or(usize::MAX, |limit| limit as usize);
        let shared = fields.optional("labels", decode_labels).unwrap_or_default();
        let rules = fields.each("rules", MOST, |rule| {
            Rule::decode(rule, &name, &shared, &library).map(|rule| Rule { limit, ..rule })
        });
        let interval = fields.optional("interval", span).filter(|interval| interval.0 > 0);
        Some(Group {
            name,
            file: file.to_owned(),
            interval,
            query_offset: fields.optional("query_offset", span).unwrap_or_default(),
            rules,
        })
    })
}

/// Gives rules that are alike origins of their own.
pub fn tell_apart(groups: &mut [Group]) {
    let mut seen = BTreeSet::new();
    for rule in groups.iter_mut().flat_map(|group| &mut group.rules) {
        while !seen.insert(rule.origin.clone()) {
            rule.origin.push('+');
        }
    }
}

fn name(value: &serde_json::Value) -> Result<String, String> {
    word(value)
        .and_then(|name| if name.is_empty() { Err("it is empty".to_owned()) } else { Ok(name) })
}

fn query(value: &serde_json::Value) -> Result<(String, Query), String> {
    let expr = word(value)?;
    let query = with_stack(|| Query::parse(&expr)).map_err(|why| why.to_string())?;
    if query.is_instant() {
        Ok((expr, query))
    } else {
        Err("expected a query that gives an instant vector or a scalar".to_owned())
    }
}

impl Rule {
    fn decode(
        fields: &mut Fields<'_>,
        group: &str,
        shared: &Labels,
        library: &Library,
    ) -> Option<Self> {
        // The short form has `name`, `query`, `duration` and `severity`.
        let is_short = fields.raw("alert").is_none() && fields.raw("name").is_some();
        let [alert, expr, hold] =
            if is_short { ["name", "query", "duration"] } else { ["alert", "expr", "for"] };
        let (record, alert, expr) = (
            fields.optional("record", name),
            fields.optional(alert, name),
            fields.required(expr, query),
        );
        let mut labels = shared.clone();
        labels.extend(
            is_short
                .then(|| fields.optional("severity", name))
                .flatten()
                .map(|severity| ("severity".to_owned(), severity)),
        );
        labels.extend(fields.optional("labels", decode_labels).unwrap_or_default());
        let annotations = fields.optional("annotations", decode_labels).unwrap_or_default();
        let [hold, keep] =
            [hold, "keep_firing_for"].map(|key| fields.optional(key, span).unwrap_or_default());
        if labels.contains_key(series::NAME) {
            fields.problem("labels", "`__name__` cannot be set");
        }
        let is_alert = alert.is_some();
        let wrong = match &record {
            Some(_) if is_alert => Some("a rule has `record` or `alert`, not both"),
            None if !is_alert => Some("a rule needs `record` or `alert`"),
            Some(name) if name.contains(['{', '}']) => {
                Some("it is the name of a metric, without braces; the query belongs into `expr`")
            }
            Some(_) if !annotations.is_empty() || hold.0 + keep.0 > 0 => {
                Some("a recording rule has no `annotations`, `for` or `keep_firing_for`")
            }
            _ => None,
        };
        wrong.inspect(|wrong| fields.problem("record", *wrong));
        let templates = [("labels", &labels), ("annotations", &annotations)].map(|(key, all)| {
            let one = |(name, text): (&String, &String)| {
                let compiled = library.compile(
                    &if text.contains("{{") { format!("{VARIABLES}{text}") } else { text.clone() },
                    false,
                );
                compiled
                    .map(|template| (name.clone(), template))
                    .map_err(|why| fields.problem(key, format!("{name}: {why}")))
                    .ok()
            };
            all.iter().filter(|_| is_alert).filter_map(one).collect()
        });
        let (name, (expr, query)) = (alert.or(record)?, expr?);
        let named = |all: Vec<series::Matcher>| {
            all.into_iter()
                .find(|one| one.name == series::NAME && one.operator == series::Operator::Is)
                .map(|one| one.value)
                .unwrap_or_default()
        };
        let reads = query.selectors().into_iter().map(named).collect();
        let origin = format!("rule/{group}/{name}/{}", Fingerprint::of(&labels));
        Some(Self {
            name,
            is_alert,
            origin,
            expr,
            hold,
            keep,
            labels,
            annotations,
            query,
            reads,
            templates,
            limit: usize::MAX,
        })
    }

    /// Whether it may read what another rule writes, which must be stored by then.
    #[must_use]
    pub fn needs(&self, earlier: &Self) -> bool {
        self.reads.contains("")
            || self.reads.contains(if earlier.is_alert { evaluate::ALERTS } else { &earlier.name })
    }
}
