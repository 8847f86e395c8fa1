//! Reads raw samples from the source of an import.
//!
//! Prometheus has remote read, which returns samples exactly as they are stored. Thanos and VictoriaMetrics have only
//! range selectors, whose results omit the empty buckets of histograms, and in Thanos also stale markers.
//!
//! Invariant: a series has the labels with which the source's own queries show it.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    ops::RangeInclusive,
};

use config::Document;
use model::WallTime;
use promql::{
    format_selector,
    response::{self, LabelSet},
};
use serde::Deserialize;
use serde_json::Value;
use series::{Batch, Datum, Labels, LabelsRef, Matcher, NAME, Operator, STALE};
use wire::{DecodeError, MAX_DECODED_BYTES, remote_read};

use super::{
    connection::Connection,
    retry::{Failure, with_retries},
};
use crate::{client::Query, error::CliError, output::note, text::now};

/// The first versions of Prometheus with native histograms. Remote read omits them without an error, at least in 2.42.
const OMITS_HISTOGRAMS: [&str; 5] = ["2.40.", "2.41.", "2.42.", "2.43.", "2.44."];

pub(super) struct Source {
    connection: Connection,
    protocol: Protocol,
    selectors: Vec<Vec<Matcher>>,
    dropped_labels: Vec<String>,
}

enum Protocol {
    /// Prometheus adds its external labels to the series that do not have them.
    RemoteRead {
        external_labels: Labels,
    },
    Query,
    /// Like `Query`. It prints stale markers as NaN, and stores no other NaN.
    VictoriaMetrics,
}

impl Source {
    /// Checks the address and the credentials, without retries, and chooses the protocol.
    pub(super) async fn open(
        connection: Connection,
        selectors: Vec<Vec<Matcher>>,
        dropped_labels: Vec<String>,
    ) -> Result<Self, CliError> {
        let decode = |body: &[u8]| response::value(body).and(serde_json::from_slice::<Value>(body));
        let first = connection.get("query", &vec![("query", "1".to_owned())], decode).await?;
        // No other server has this field.
        if first.pointer("/stats/seriesFetched").is_some() {
            let protocol = Protocol::VictoriaMetrics;
            return Ok(Self { connection, protocol, selectors, dropped_labels });
        }
        let protocol = match with_retries(async || probe_remote_read(&connection).await).await {
            Ok(external_labels) => Protocol::RemoteRead { external_labels },
            Err(Failure::Permanent(_)) => {
                note(
                    "using the query API, because the source has no usable remote read: stale markers are not copied",
                );
                Protocol::Query
            }
            Err(failure) => return Err(failure.into()),
        };
        Ok(Self { connection, protocol, selectors, dropped_labels })
    }

    /// Returns the sorted names of the metrics that may have samples in a range.
    pub(super) async fn metrics(
        &self,
        range: &RangeInclusive<i64>,
    ) -> Result<Vec<String>, Failure> {
        // Without a selector, the source need not visit each series.
        let is_all = self.selectors.iter().any(Vec::is_empty);
        let query = matching(if is_all { &[] } else { &self.selectors }, range);
        let decode = |body: &[u8]| response::data::<Option<BTreeSet<String>>>(body);
        with_retries(async || {
            let names = self.connection.get("label/__name__/values", &query, decode).await?;
            let names: Vec<_> = names.into_iter().flatten().collect();
            // A Thanos that has lost its stores lists nothing, and reports the failure only for a query.
            if names.is_empty() && matches!(self.protocol, Protocol::Query) {
                self.check_stores().await?;
                self.query(&[Matcher::equal(NAME, "up")], &(*range.end()..=*range.end())).await?;
            }
            Ok(names)
        })
        .await
    }

    /// Thanos leaves out a store that fails its health check, and still calls the result complete.
    async fn check_stores(&self) -> Result<(), Failure> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Store {
            name: String,
            last_error: Option<String>,
        }
        let decode = |body: &[u8]| response::data::<HashMap<String, Vec<Store>>>(body);
        // Other servers do not have this route.
        let stores = self.connection.get("stores", &Query::new(), decode).await.unwrap_or_default();
        for Store { name, last_error } in stores.into_values().flatten() {
            if let Some(error) = last_error {
                return Err(Failure::Permanent(self.connection.error(format!(
                    "cannot reach its store {name} ({error}); repair or remove that, and run the import again"
                ))));
            }
        }
        Ok(())
    }

    /// Returns each selected sample of these metrics once.
    pub(super) async fn read(
        &self,
        metrics: &[String],
        range: &RangeInclusive<i64>,
    ) -> Result<Batch, Failure> {
        if matches!(self.protocol, Protocol::Query) {
            self.check_stores().await?;
        }
        let names = one_of(NAME, metrics)?;
        let mut all = Batch::default();
        let mut seen = HashSet::new();
        let mut merged = None;
        for (position, selector) in self.selectors.iter().enumerate() {
            let mut matchers = selector.clone();
            matchers.push(names.clone());
            let fetch = async || match &self.protocol {
                Protocol::RemoteRead { external_labels } => {
                    self.remote_read(&matchers, range, external_labels).await
                }
                Protocol::Query | Protocol::VictoriaMetrics => self.query(&matchers, range).await,
            };
            let earlier = &self.selectors[..position];
            relabel(&with_retries(fetch).await?, range, &mut all, |labels| {
                let matches = |matcher: &Matcher| matcher.matches(labels.get(&matcher.name));
                let is_copied = earlier.iter().any(|selector| selector.iter().all(matches));
                let is_kept =
                    |name: &str| self.dropped_labels.iter().all(|dropped| dropped != name);
                let kept = (!is_copied).then(|| labels.to_labels().filter(is_kept))?;
                if !self.dropped_labels.is_empty() && !seen.insert(kept.clone()) {
                    merged = Some(kept.clone());
                }
                Some(kept)
            });
            if let Some(labels) = &merged {
                return Err(Failure::Permanent(self.connection.error(format!(
                    "has several series that --drop-label would merge into {labels}; select one with --match"
                ))));
            }
            if all.size() > MAX_DECODED_BYTES {
                return Err(Failure::TooLarge(self.connection.error("returned too many samples")));
            }
        }
        Ok(all)
    }

    async fn query(
        &self,
        matchers: &[Matcher],
        range: &RangeInclusive<i64>,
    ) -> Result<Batch, Failure> {
        // Servers differ in whether a range includes its start, and in how they round times. This one is wider.
        let end = range.end() + 1;
        let expression = format!("{}[{}ms]", format_selector(matchers), end - range.start() + 2);
        let query = vec![("query", expression), ("time", WallTime(end).to_string())];
        let mut batch = Batch::default();
        for series in self.connection.get("query", &query, response::value).await?.into_series() {
            for (time, value) in series.samples.floats() {
                let is_stale = value.is_nan() && matches!(self.protocol, Protocol::VictoriaMetrics);
                batch.push_float(&series.labels, time, if is_stale { STALE } else { value });
            }
            for (time, histogram) in &series.samples.histograms {
                let datum = Datum::Histogram(Box::new((**histogram).clone()));
                batch.push(series.labels.view(), *time, &datum);
            }
        }
        Ok(batch)
    }

    async fn remote_read(
        &self,
        matchers: &[Matcher],
        range: &RangeInclusive<i64>,
        external: &Labels,
    ) -> Result<Batch, Failure> {
        let mut sent = matchers.to_vec();
        // Prometheus would take `=` on an external label for a match of the series that do not have that label.
        for matcher in &mut sent {
            if matcher.operator == Operator::Equal && !external.get(&matcher.name).is_empty() {
                *matcher = one_of(&matcher.name, std::slice::from_ref(&matcher.value))?;
            }
        }
        let found = fetch_samples(&self.connection, &sent, range).await?;
        if external.iter().next().is_none() {
            return Ok(found);
        }
        // Only the series API shows which series have such a label of their own.
        let with_label = |(name, value)| [matchers, &[Matcher::equal(name, value)]].concat();
        let query = matching(&Vec::from_iter(external.iter().map(with_label)), range);
        let decode = |body: &[u8]| response::data::<Vec<LabelSet>>(body);
        let mut originals = HashMap::new();
        for LabelSet(own) in self.connection.get("series", &query, decode).await? {
            originals.insert(Labels::of(external.iter().chain(own.iter())), own);
        }
        let mut batch = Batch::default();
        relabel(&found, range, &mut batch, |labels| {
            let labels = labels.to_labels();
            let stripped = || labels.filter(|name| external.get(name) != labels.get(name));
            Some(originals.get(&labels).cloned().unwrap_or_else(stripped))
        });
        Ok(batch)
    }
}

/// Returns the external labels of a Prometheus whose remote read works.
async fn probe_remote_read(connection: &Connection) -> Result<Labels, Failure> {
    #[derive(Deserialize)]
    struct Config {
        yaml: String,
    }
    #[derive(Deserialize)]
    struct Build {
        version: String,
    }
    let decode = |body: &[u8]| response::data::<Build>(body);
    let build = connection.get("status/buildinfo", &Query::new(), decode).await?;
    if OMITS_HISTOGRAMS.iter().any(|prefix| build.version.starts_with(prefix)) {
        return Err(Failure::Permanent(connection.error("omits native histograms")));
    }
    let decode = |body: &[u8]| response::data::<Config>(body);
    let config = connection.get("status/config", &Query::new(), decode).await?;
    let mut document = Document::parse("prometheus.yml", &config.yaml)
        .map_err(|_| Failure::Permanent(connection.error("has an unreadable configuration")))?;
    let time = now().0;
    fetch_samples(connection, &[Matcher::equal(NAME, "up")], &(time..=time)).await?;
    let Some(labels) = document.value_mut().pointer("/global/external_labels") else {
        return Ok(Labels::default());
    };
    let labels = LabelSet::deserialize(labels).map(|labels| labels.0);
    labels.map_err(|_| Failure::Permanent(connection.error("has unreadable external labels")))
}

async fn fetch_samples(
    connection: &Connection,
    matchers: &[Matcher],
    range: &RangeInclusive<i64>,
) -> Result<Batch, Failure> {
    let body = connection.remote_read(remote_read::request(matchers, range)).await?;
    let invalid = |reason| {
        Failure::Permanent(connection.error(format!("returned invalid samples: {reason}")))
    };
    match remote_read::decode(&body) {
        Ok(decoded) => match decoded.admission.reasons.first() {
            None => Ok(decoded.batch),
            Some((reason, series)) => {
                Err(invalid(format!("{reason}; exclude {series} with --match")))
            }
        },
        Err(DecodeError::Malformed(reason)) => Err(invalid(reason)),
        Err(DecodeError::TooLarge(_)) => {
            Err(Failure::TooLarge(connection.error("returned too many samples")))
        }
    }
}

/// Appends the samples in a range with other labels. `change` is called once per series, and may omit it.
fn relabel(
    batch: &Batch,
    range: &RangeInclusive<i64>,
    into: &mut Batch,
    mut change: impl FnMut(LabelsRef<'_>) -> Option<Labels>,
) {
    let mut current = None;
    let mut changed = None;
    for entry in batch.entries().filter(|entry| range.contains(&entry.time)) {
        if current.replace(entry.labels) != Some(entry.labels) {
            changed = change(entry.labels);
        }
        if let Some(labels) = &changed {
            into.push(labels.view(), entry.time, &entry.datum);
        }
    }
}

/// Returns the parameters of a request for labels or series.
fn matching(selectors: &[Vec<Matcher>], range: &RangeInclusive<i64>) -> Query {
    let mut query = vec![
        ("start", WallTime(*range.start()).to_string()),
        ("end", WallTime(*range.end()).to_string()),
    ];
    query.extend(selectors.iter().map(|matchers| ("match[]", format_selector(matchers))));
    query
}

fn one_of(name: &str, values: &[String]) -> Result<Matcher, Failure> {
    let alternatives: Vec<_> = values.iter().map(|value| regex::escape(value)).collect();
    Matcher::new(name, Operator::Matches, &alternatives.join("|"))
        .map_err(|reason| Failure::Permanent(CliError::Failed(reason)))
}
