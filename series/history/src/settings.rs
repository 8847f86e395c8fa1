//! The section `history` of the configuration. What Prometheus has a key for has that key here.

mod access;
mod schema;
mod scrape;

use std::{collections::BTreeMap, path::PathBuf};

use model::{
    Millis,
    decode::{Fields, Problems, duration, integer, size, text, word},
};
use serde_json::Value;
use series::{Labels, Limits, Rollup};

use crate::{
    Endpoint,
    scrape::{Job, relabel::Relabel},
};
pub use schema::schema;

pub(crate) const LEAST_MEMORY: u64 = 16 << 20;
const MAX_SIZE: u64 = 1 << 50;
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

impl Settings {
    /// Reads the section, or gives the defaults if there is none.
    #[must_use]
    pub fn decode<'v>(section: Option<Fields<'v>>, reading: &'v Reading<'_>) -> Self {
        static NOTHING: std::sync::LazyLock<Value> =
            std::sync::LazyLock::new(|| Value::Object(serde_json::Map::new()));
        let mut fields = section
            .or_else(|| Fields::new(&NOTHING, "/history", reading.problems))
            .expect("it is an object");
        let (label_values, labels) = fields.within("limits", limits).unwrap_or_default();
        let settings = Self {
            retention: fields
                .optional("retention", duration(MINUTE, LONGEST))
                .unwrap_or(DAY.times(30)),
            disk: fields.optional("disk", size(1 << 10, MAX_SIZE)).unwrap_or(20 << 30),
            memory: fields.optional("memory", size(LEAST_MEMORY, MAX_SIZE)),
            queue: fields.optional("queue", size(1 << 20, MAX_SIZE)).unwrap_or(20 << 30),
            late: fields
                .optional("late", duration(MINUTE, DAY.times(366)))
                .unwrap_or(MINUTE.times(180)),
            rollups: fields.each("rollups", 8, rollup),
            read_url: access::read_url(&mut fields, reading),
            remote_write: fields.each("remote_write", MOST_RECEIVERS, |one| receiver(one, reading)),
            scrape_configs: fields
                .each("scrape_configs", MOST_ENTRIES, |one| scrape::job(one, reading)),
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
    let relabel = scrape::relabel(fields, "write_relabel_configs");
    let endpoint = endpoint?;
    let address = || endpoint.url[url::Position::BeforeHost..url::Position::AfterPath].to_owned();
    Some(Receiver { name: name.unwrap_or_else(address), endpoint, relabel })
}

pub(crate) fn labels(value: &Value) -> Result<Labels, String> {
    let pairs = match value {
        Value::Null => Vec::new(),
        Value::Object(all) => all
            .iter()
            // As in Prometheus, a label without a value is no label.
            .filter(|(_, value)| !value.is_null())
            .map(|(name, value)| Ok((name, word(value)?)))
            .collect::<Result<_, String>>()?,
        _ => return Err("expected labels, such as {team: shop}".to_owned()),
    };
    Ok(Labels::of(pairs.iter().map(|(name, value)| (&***name, &**value))))
}
