//! The section `history` of the configuration. What Prometheus has a key for has that key here.

mod access;
mod schema;
mod scrape;

use std::{collections::BTreeMap, path::PathBuf};

use model::{
    Millis,
    decode::{Fields, Problems, duration, integer, text, whole},
};
use promql::Query;
use serde_json::Value;
use series::{Labels, Limits, Rollup};

use crate::{
    Endpoint, Group, Rule,
    scrape::{Job, relabel::Relabel},
};
pub use schema::schema;

pub(crate) const LEAST_MEMORY: u64 = 16 << 20;
const MOST_ENTRIES: usize = 1_000;
const MOST_RECEIVERS: usize = 8;
const MINUTE: Millis = Millis::from_secs(60);
const DAY: Millis = Millis::from_secs(86_400);
const LONGEST: Millis = DAY.times(100 * 366);
/// How far ahead the clock of a sender may be.
const EARLY: i64 = 600_000;

/// What the history goes by.
#[derive(Debug, Clone)]
pub struct Settings {
    /// For how long samples are kept.
    pub retention: Millis,
    /// Who answers queries in place of this node.
    pub read_url: Option<Endpoint>,
    /// Recording rules.
    pub rules: Vec<Group>,
    pub(crate) disk: u64,
    pub(crate) memory: Option<u64>,
    pub(crate) queue: u64,
    pub(crate) late: Millis,
    pub(crate) rollups: Vec<Rollup>,
    label_values: usize,
    labels: BTreeMap<String, usize>,
    pub(crate) remote_write: Vec<Receiver>,
    pub(crate) scrape_configs: Vec<Job>,
    pub(crate) parse_yaml: fn(&[u8]) -> Result<Value, String>,
}

/// An entry of `remote_write`.
#[derive(Debug, Clone)]
pub(crate) struct Receiver {
    /// Its place in the queue goes by this.
    pub(crate) name: String,
    pub(crate) endpoint: Endpoint,
    pub(crate) relabel: Relabel,
}

/// What reading the section needs of whoever reads the file.
pub struct Reading<'a> {
    /// Where problems go.
    pub problems: &'a Problems,
    /// The path that is meant by what is written at a place of the document.
    pub place: &'a dyn Fn(&str, &str) -> PathBuf,
    /// Reads a file of targets.
    pub parse_yaml: fn(&[u8]) -> Result<Value, String>,
}

impl Reading<'_> {
    /// What `read` makes of each object of a list. `read` need not finish the fields.
    fn each<'v, T>(
        &'v self,
        of: &mut Fields<'v>,
        (key, most): (&'static str, usize),
        read: impl Fn(&mut Fields<'v>) -> Option<T>,
    ) -> Vec<T> {
        let objects = of
            .list(key, most)
            .into_iter()
            .filter_map(|(at, value)| Fields::new(value, &at, self.problems));
        let read = |mut fields: Fields<'v>| {
            let found = read(&mut fields);
            fields.finish();
            found
        };
        objects.filter_map(read).collect()
    }
}

/// What `read` makes of an object, if it is there.
fn within<'v, T>(
    of: &mut Fields<'v>,
    key: &'static str,
    read: impl FnOnce(&mut Fields<'v>) -> T,
) -> Option<T> {
    let mut fields = of.object(key)?;
    let found = read(&mut fields);
    fields.finish();
    Some(found)
}

impl Settings {
    /// Reads the section, or gives the defaults if there is none.
    #[must_use]
    pub fn decode<'v>(section: Option<Fields<'v>>, reading: &'v Reading<'_>) -> Self {
        static NOTHING: std::sync::LazyLock<Value> =
            std::sync::LazyLock::new(|| Value::Object(serde_json::Map::new()));
        let mut fields = section
            .or_else(|| Fields::new(&NOTHING, "/history", reading.problems))
            .expect("it is an object");
        let (label_values, labels) = within(&mut fields, "limits", limits).unwrap_or_default();
        let settings = Self {
            retention: fields
                .optional("retention", duration(MINUTE, LONGEST))
                .unwrap_or(DAY.times(30)),
            disk: fields.optional("disk", size(1 << 10)).unwrap_or(20 << 30),
            memory: fields.optional("memory", size(LEAST_MEMORY)),
            queue: fields.optional("queue", size(1 << 20)).unwrap_or(20 << 30),
            late: fields
                .optional("late", duration(MINUTE, DAY.times(366)))
                .unwrap_or(MINUTE.times(180)),
            rollups: reading.each(&mut fields, ("rollups", 8), rollup),
            read_url: access::read_url(&mut fields, reading),
            remote_write: reading
                .each(&mut fields, ("remote_write", MOST_RECEIVERS), |one| receiver(one, reading)),
            scrape_configs: reading.each(&mut fields, ("scrape_configs", MOST_ENTRIES), |one| {
                scrape::job(one, reading)
            }),
            rules: reading
                .each(&mut fields, ("rule_groups", MOST_ENTRIES), |one| group(one, reading)),
            label_values: label_values.unwrap_or(50_000),
            labels,
            parse_yaml: reading.parse_yaml,
        };
        distinct(&fields, "remote_write", settings.remote_write.iter().map(|one| &one.name));
        distinct(&fields, "scrape_configs", settings.scrape_configs.iter().map(|one| &one.name));
        fields.finish();
        settings
    }

    pub(crate) fn limits(&self, series_bytes: usize) -> Limits {
        let late = self.late.min(self.retention).0.cast_signed();
        Limits {
            late,
            early: EARLY,
            series_bytes,
            label_values: self.label_values,
            labels: self.labels.clone(),
        }
    }
}

fn distinct<'a>(fields: &Fields<'_>, key: &str, names: impl Iterator<Item = &'a String>) {
    let mut seen = std::collections::BTreeSet::new();
    names
        .filter(|name| !seen.insert(*name))
        .for_each(|name| fields.problem(key, format!("two entries are named {name:?}")));
}

fn limits(fields: &mut Fields<'_>) -> (Option<usize>, BTreeMap<String, usize>) {
    let count = |value: &Value| integer(1, u32::MAX.into())(value).map(|count| count as usize);
    let labels = fields.optional("labels", |all| {
        let all = all.as_object().ok_or("expected labels, each with a number")?;
        all.iter().map(|(name, most)| Ok((name.clone(), count(most)?))).collect()
    });
    (fields.optional("label_values", count), labels.unwrap_or_default())
}

fn rollup(fields: &mut Fields<'_>) -> Option<Rollup> {
    let (after, every) = (
        fields.required("after", duration(Millis(0), LONGEST)),
        fields.required("every", duration(MINUTE, DAY)),
    );
    Some(Rollup { after: after?.0.cast_signed(), every: every?.0.cast_signed() })
}

fn receiver<'v>(fields: &mut Fields<'v>, reading: &'v Reading<'_>) -> Option<Receiver> {
    let (name, endpoint) = (fields.optional("name", text(200)), access::endpoint(fields, reading));
    let relabel = scrape::relabel(fields, "write_relabel_configs", reading);
    let endpoint = endpoint?;
    let address = || endpoint.url[url::Position::BeforeHost..url::Position::AfterPath].to_owned();
    Some(Receiver { name: name.unwrap_or_else(address), endpoint, relabel })
}

fn group<'v>(fields: &mut Fields<'v>, reading: &'v Reading<'_>) -> Option<Group> {
    let (name, interval) = (
        fields.required("name", text(200)),
        fields.optional("interval", duration(Millis(1_000), DAY)),
    );
    let rules = reading.each(fields, ("rules", MOST_ENTRIES), rule);
    Some(Group { name: name?, interval: interval.unwrap_or(MINUTE), rules })
}

fn rule(fields: &mut Fields<'_>) -> Option<Rule> {
    fields.later(&["alert"]);
    let (record, labels) =
        (fields.required("record", text(200)), fields.optional("labels", labels));
    let (expr, query) = fields.required("expr", |expr| {
        let expr = word(expr)?;
        let parse = || Query::parse(&expr).map_err(|error| error.to_string());
        let parsed = std::thread::scope(|scope| {
            let thread =
                std::thread::Builder::new().stack_size(promql::STACK).spawn_scoped(scope, parse);
            thread
                .ok()
                .and_then(|thread| thread.join().ok())
                .unwrap_or_else(|| Err("there is no thread to parse it".to_owned()))
        })?;
        if parsed.is_instant() {
            Ok((expr, parsed))
        } else {
            Err("expected a query that gives an instant vector or a scalar".to_owned())
        }
    })?;
    Some(Rule { record: record?, expr, labels: labels.unwrap_or_default(), query })
}

/// Bytes, as a number or such as `20GiB`. As in Prometheus, `GB` means the same.
fn size(least: u64) -> impl Fn(&Value) -> Result<u64, String> {
    move |value| {
        let written = value.as_str().unwrap_or_default().to_ascii_lowercase();
        let (number, unit) = written
            .split_at(written.find(|found: char| !found.is_ascii_digit()).unwrap_or(written.len()));
        let power = ["", "k", "m", "g", "t"]
            .iter()
            .position(|known| *known == unit.trim().trim_end_matches('b').trim_end_matches('i'));
        let bytes =
            whole(value).or_else(|| number.parse::<u64>().ok()?.checked_mul(1 << (10 * power?)));
        bytes.filter(|bytes| (least..1 << 50).contains(bytes)).ok_or_else(|| {
            format!("expected a size such as 512MiB or 20GiB, of {least} bytes or more")
        })
    }
}

/// Text, or a number or truth value that people wrote without quotes.
fn word(value: &Value) -> Result<String, String> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Number(_) | Value::Bool(_) => Ok(value.to_string()),
        _ => Err("expected text".to_owned()),
    }
}

pub(crate) fn texts(value: &Value) -> Result<Vec<String>, String> {
    match value {
        Value::Null => Ok(Vec::new()),
        Value::Array(all) => all.iter().map(word).collect(),
        _ => Err("expected a list, such as [a, b]".to_owned()),
    }
}

pub(crate) fn labels(value: &Value) -> Result<Labels, String> {
    let pairs = match value {
        Value::Null => Vec::new(),
        Value::Object(all) => all
            .iter()
            .map(|(name, value)| Ok((name, word(value)?)))
            .collect::<Result<_, String>>()?,
        _ => return Err("expected labels, such as {team: shop}".to_owned()),
    };
    Ok(Labels::of(pairs.iter().map(|(name, value)| (&***name, &**value))))
}
