//! Requests and responses of log stores. Queries pass through without being parsed in full.
//!
//! Invariants:
//! - no query reads a line outside [`Search::scope`];
//! - a partial response is an error.

mod elasticsearch;
pub mod fuzzing;
mod loki;
#[cfg(test)]
mod tests;
mod text;
mod victoria;

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, WallTime};
use promql::response::{self, Envelope};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use series::Labels;

/// The default of VictoriaLogs's `-search.maxQueryLen`.
pub const MAX_QUERY_BYTES: usize = 16 << 10;
/// The time that lines take to reach a store: the default of vmalert's `-rule.evalDelay`.
pub const INGESTION_DELAY: Millis = Millis::from_secs(30);

/// The API and query language of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// LogsQL.
    VictoriaLogs,
    /// LogQL.
    Loki,
    /// Lucene's query strings, also in OpenSearch.
    Elasticsearch,
}

/// The store that a rule group names.
#[derive(Debug, Clone)]
pub struct Source {
    /// Its type.
    pub dialect: Dialect,
    /// Its name, which is needed if several have that type.
    pub name: Option<String>,
}

/// The failure of a query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Error {
    /// The query's author must change it.
    #[error("{0}")]
    Query(String),
    /// The store is unavailable or incomplete.
    #[error("{0}")]
    Store(String),
}

/// The location of lines in Elasticsearch.
#[derive(Debug, Clone, Default)]
pub struct Index {
    /// Names or patterns of indices, separated by commas.
    pub pattern: String,
    /// The field with a line's time.
    pub time_field: String,
    /// The field with its text.
    pub message_field: String,
}

/// A condition on a field of a line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Filter {
    /// Name of the field.
    pub field: String,
    /// The field has one of these values. An empty one stands for an absent field.
    pub values: BTreeSet<String>,
    /// Inverts the condition.
    pub is_negated: bool,
}

/// A query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selection {
    /// Its text.
    pub query: String,
    /// The allowed values of fields, which the query may have extracted itself.
    groups: Vec<Filter>,
}

/// The result that a request asks for.
#[derive(Debug, Clone, Copy)]
pub enum Operation {
    /// The values of a rule's query. Its own window, if it has one, replaces [`Search::from`].
    Counts,
    /// This many of the newest lines.
    Lines(usize),
    /// The number of lines in each step. The ends of the time range are multiples of it, and it has whole seconds.
    Volume(Millis),
}

/// A query, with the lines that it may read.
#[derive(Debug)]
pub struct Search<'a> {
    /// The type of the store.
    pub dialect: Dialect,
    /// Only for Elasticsearch.
    pub index: &'a Index,
    /// The query.
    pub selection: &'a Selection,
    /// The conditions that a team's lines meet, as they are stored.
    pub scope: Vec<Filter>,
    /// The start of the time range.
    pub from: WallTime,
    /// The end of the time range.
    pub to: WallTime,
}

/// A POST request.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Request {
    /// The path below the store's URL.
    pub path: String,
    /// The media type of the body.
    pub content_type: String,
    /// The body.
    pub body: String,
}

/// One value of a rule's query.
#[derive(Debug, Clone, PartialEq)]
pub struct Count {
    /// The fields by which lines were grouped.
    pub labels: Labels,
    /// The value.
    pub value: f64,
}

/// A rule that alerts on groups with too few lines. The store omits a group without any.
#[derive(Debug, Clone, PartialEq)]
pub struct Shortage {
    /// The rule's query without its comparison, which returns every group that has lines.
    pub query: String,
    /// The labels of a group.
    pub by: Vec<String>,
    /// The lowest count that is enough.
    pub enough: f64,
}

/// A log line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// Its time.
    pub at: WallTime,
    /// Its message.
    pub text: String,
    /// Its other fields, as `name="value"`, in which patterns for secrets find them by name.
    pub fields: String,
}

impl Dialect {
    const ALL: [Self; 3] = [Self::VictoriaLogs, Self::Loki, Self::Elasticsearch];
    /// The values of the key `type`.
    pub const NAMES: &[&str] =
        &[Self::VictoriaLogs.name(), Self::Loki.name(), Self::Elasticsearch.name()];

    /// Returns its value of the key `type`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::VictoriaLogs => "vlogs",
            Self::Loki => "loki",
            Self::Elasticsearch => "elasticsearch",
        }
    }

    /// The inverse of [`Self::name`].
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|dialect| dialect.name() == name)
    }

    /// Validates a rule's query, as far as that is possible without the store.
    ///
    /// # Errors
    ///
    /// Fails if it counts nothing, or could leave its scope.
    pub fn check_rule(self, query: &str, is_scoped: bool) -> Result<(), Error> {
        if query.len() > MAX_QUERY_BYTES {
            return Err(Error::Query(format!("expected at most {MAX_QUERY_BYTES} bytes")));
        }
        match self {
            Self::VictoriaLogs => victoria::check_rule(query, is_scoped),
            Self::Loki => loki::check_rule(query, is_scoped),
            Self::Elasticsearch => elasticsearch::Aggregation::parse(query).map(drop),
        }
    }

    /// Recognises a rule such as `* | count by (host) < 10`. The comparisons of LogsQL and LogQL are the store's own.
    #[must_use]
    pub fn shortage(self, query: &str) -> Option<Shortage> {
        match self {
            Self::VictoriaLogs | Self::Loki => None,
            Self::Elasticsearch => elasticsearch::shortage(query),
        }
    }

    /// Selects the lines that a rule's query has counted for the results with these values of each label.
    #[must_use]
    pub fn counted_lines(
        self,
        query: &str,
        labels: BTreeMap<String, BTreeSet<String>>,
    ) -> Option<Selection> {
        let filter = |(field, values)| Filter { field, values, is_negated: false };
        let groups: Vec<_> = labels.into_iter().map(filter).collect();
        match self {
            Self::VictoriaLogs => Some(victoria::counted_lines(query, groups)),
            Self::Loki => loki::counted_lines(query, groups),
            Self::Elasticsearch => elasticsearch::counted_lines(query, &groups),
        }
    }
}

impl From<String> for Selection {
    fn from(query: String) -> Self {
        Self { query, groups: Vec::new() }
    }
}

impl Search<'_> {
    /// Builds a request.
    ///
    /// # Errors
    ///
    /// Fails if the query is invalid, or could leave its scope.
    pub fn request(&self, operation: Operation) -> Result<Request, Error> {
        match self.dialect {
            Dialect::VictoriaLogs => victoria::request(self, operation),
            Dialect::Loki => loki::request(self, operation),
            Dialect::Elasticsearch => elasticsearch::request(self, operation),
        }
    }

    /// Builds a request that fails if the store's settings are wrong in a way that queries would not notice. Only the
    /// status of its response counts.
    #[must_use]
    pub fn settings_check(&self) -> Option<Request> {
        match self.dialect {
            Dialect::VictoriaLogs | Dialect::Loki => None,
            Dialect::Elasticsearch => Some(elasticsearch::time_field_check(self)),
        }
    }

    /// Decodes the response to [`Operation::Counts`].
    ///
    /// # Errors
    ///
    /// Fails if it is partial or malformed.
    pub fn counts(&self, body: &[u8]) -> Result<Vec<Count>, Error> {
        match self.dialect {
            Dialect::VictoriaLogs => victoria::counts(body),
            Dialect::Loki => vector(body),
            Dialect::Elasticsearch => elasticsearch::counts(&self.selection.query, body),
        }
    }

    /// Decodes the response to [`Operation::Lines`], newest first.
    ///
    /// # Errors
    ///
    /// Fails if it is partial or malformed.
    pub fn lines(&self, body: &[u8]) -> Result<Vec<Line>, Error> {
        let mut lines = match self.dialect {
            Dialect::VictoriaLogs => victoria::lines(body),
            Dialect::Loki => loki::lines(body),
            Dialect::Elasticsearch => elasticsearch::lines(self.index, body),
        }?;
        lines.sort_by_key(|line| std::cmp::Reverse(line.at));
        Ok(lines)
    }

    /// Decodes the response to [`Operation::Volume`]: one number for each step, oldest first.
    ///
    /// # Errors
    ///
    /// Fails if it is partial or malformed.
    pub fn volume(&self, body: &[u8], step: Millis) -> Result<Vec<f64>, Error> {
        let by_time = match self.dialect {
            Dialect::VictoriaLogs | Dialect::Loki => matrix(body),
            Dialect::Elasticsearch => elasticsearch::volume(body),
        }?;
        // Loki's timestamp is the end of a step.
        let first = if self.dialect == Dialect::Loki { self.from.plus(step) } else { self.from };
        let times = (0..self.to.since(self.from).0 / step.0).map(|n| first.plus(step.times(n)));
        // Stores omit the steps without lines.
        Ok(times.map(|at| by_time.get(&at.0).copied().unwrap_or(0.0)).collect())
    }
}

impl Request {
    fn form(path: &str, parameters: &[(&str, String)]) -> Self {
        let mut form = url::form_urlencoded::Serializer::new(String::new());
        Self {
            path: path.to_owned(),
            content_type: "application/x-www-form-urlencoded".to_owned(),
            body: form.extend_pairs(parameters).finish(),
        }
    }
}

impl Error {
    /// Classifies a response whose status is not 200.
    #[must_use]
    pub fn of_response(status: u16, body: &str) -> Self {
        let json: Value = serde_json::from_str(body).unwrap_or_default();
        let places = ["/error", "/error/root_cause/0/reason", "/error/reason"];
        let reason = places.into_iter().find_map(|place| json.pointer(place)?.as_str());
        let reason = reason.unwrap_or(body).trim();
        match status {
            // Elasticsearch's queries sort by nothing else.
            400 if reason.starts_with("No mapping found") && reason.ends_with("to sort on") => {
                Self::Store("its indices do not have its `time_field`; correct that key".to_owned())
            }
            400 | 422 => Self::Query(format!("the store rejects the query: {reason}")),
            _ => Self::Store(format!("HTTP {status}: {reason}")),
        }
    }

    fn partial(reason: &str) -> Self {
        Self::Store(format!("its result is partial: {reason}"))
    }

    fn undecodable(error: impl std::fmt::Display) -> Self {
        Self::Store(format!("unexpected response; check its `url` and `type`: {error}"))
    }
}

fn format_fields(fields: &serde_json::Map<String, Value>) -> String {
    let pairs: Vec<_> = fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
    pairs.join(" ")
}

/// Decodes the `result` of a response in the format of Prometheus's API.
fn result<T: serde::de::DeserializeOwned>(body: &[u8], expected: &str) -> Result<Vec<T>, Error> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Data<R> {
        result_type: String,
        result: R,
    }
    let envelope: Envelope = serde_json::from_slice(body).map_err(Error::undecodable)?;
    if let Some(reason) = envelope.error.as_deref().or(envelope.partial_reason()) {
        return Err(Error::partial(reason));
    }
    let head: Data<serde::de::IgnoredAny> = response::data(body).map_err(Error::undecodable)?;
    if head.result_type != expected {
        let found = head.result_type;
        return Err(Error::Query(format!("the query returns {found}; expected {expected}")));
    }
    let data: Data<Vec<T>> = response::data(body).map_err(Error::undecodable)?;
    Ok(data.result)
}

fn vector(body: &[u8]) -> Result<Vec<Count>, Error> {
    #[derive(Deserialize)]
    struct Row {
        metric: response::LabelSet,
        value: (f64, String),
    }
    let mut counts = Vec::new();
    for Row { metric, value: (_, text) } in result::<Row>(body, "vector")? {
        // In LogsQL, the maximum of no lines is an empty text.
        if !text.is_empty() {
            let no_number = |_| Error::Query("the query returns text; expected numbers".to_owned());
            counts.push(Count { labels: metric.0, value: text.parse().map_err(no_number)? });
        }
    }
    Ok(counts)
}

/// Returns the values by Unix millisecond.
fn matrix(body: &[u8]) -> Result<BTreeMap<i64, f64>, Error> {
    #[derive(Deserialize)]
    struct Row {
        values: Vec<(response::Time, response::Number)>,
    }
    let samples = result::<Row>(body, "matrix")?.into_iter().flat_map(|row| row.values);
    Ok(samples.map(|(time, number)| (time.0, number.0)).collect())
}
