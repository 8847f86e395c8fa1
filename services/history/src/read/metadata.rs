//! Series, labels, metric metadata and exemplars: the union of those in both stores.
//!
//! Selectors must include the scope, as those of [`series::Scope::restrict_any`] do. An empty list selects everything.

use std::collections::{BTreeMap, BTreeSet};

use promql::{
    Error, QueryLimits, StoreLabels, format_selector,
    response::{self, LabelSet, Number, Time},
};
use serde::{Deserialize, de::DeserializeOwned};
use series::{DAY, Exemplar, Labels, Matcher, Metadata, NAME, Operator};

use super::{
    Result, Times,
    remote::{Purpose, Remote},
};
use crate::{
    QueryContext,
    remote_read::{seconds, undecodable},
};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SeriesExemplars {
    series_labels: LabelSet,
    exemplars: Vec<TimedExemplar>,
}

#[derive(Deserialize)]
struct TimedExemplar {
    labels: LabelSet,
    value: Number,
    timestamp: Time,
}

/// Each of these methods fails if the external store does, unless the context is for display.
impl QueryContext<'_> {
    /// Returns up to `max` matching series, sorted.
    pub fn series(
        &self,
        selectors: &[Vec<Matcher>],
        range: &Times,
        max: usize,
    ) -> Result<Vec<Labels>> {
        let local = BTreeSet::from_iter(self.store.series(selectors, range, max));
        let all = self.union(local, selectors, range, |remote, labels| {
            remote.series(selectors, range, Some(max), labels, &self.bounds)
        })?;
        Ok(all.into_iter().take(max).collect())
    }

    /// Returns the label names of the matching series.
    pub fn label_names(
        &self,
        selectors: &[Vec<Matcher>],
        range: &Times,
    ) -> Result<BTreeSet<String>> {
        self.union(self.store.label_names(selectors, range), selectors, range, |remote, labels| {
            let names: Vec<String> =
                remote.get("labels", &remote.filter(selectors, range, labels), &self.bounds)?;
            let own = names.iter().filter(|name| labels.added.get(name).is_empty());
            Ok(own.filter_map(|name| labels.restore_name(name)).map(str::to_owned).collect())
        })
    }

    /// Returns the values of one label in the matching series.
    pub fn label_values(
        &self,
        name: &str,
        selectors: &[Vec<Matcher>],
        range: &Times,
    ) -> Result<BTreeSet<String>> {
        self.union(
            self.store.label_values(name, selectors, range),
            selectors,
            range,
            |remote, labels| {
                let route = format!("label/{}/values", escaped(&labels.stored_name(name)));
                let mut values: Vec<String> =
                    remote.get(&route, &remote.filter(selectors, range, labels), &self.bounds)?;
                values.retain(|value| value != labels.added.get(name));
                Ok(values)
            },
        )
    }

    /// Returns the metadata by metric name.
    pub fn metadata(&self) -> Result<BTreeMap<String, Metadata>> {
        let local = self.store.metadata(&self.bounds.scope);
        // Ours is always stored locally, and another store does not know whose help text it has.
        let is_browsing =
            self.remote.as_ref().is_some_and(|remote| remote.purpose == Purpose::Browse);
        if !is_browsing || !self.bounds.scope.is_all() {
            return Ok(local);
        }
        self.union(local, &[], &(i64::MIN..=i64::MAX), |remote, _| {
            let all: BTreeMap<String, Vec<Metadata>> = remote.get("metadata", &[], &self.bounds)?;
            Ok(all
                .into_iter()
                .filter_map(|(name, mut variants)| Some((name, variants.pop()?)))
                .collect())
        })
    }

    /// Returns the exemplars of the matching series, by time. Without a selector there are none.
    pub fn exemplars(
        &self,
        selectors: &[Vec<Matcher>],
        range: &Times,
    ) -> Result<BTreeMap<Labels, BTreeMap<i64, Exemplar>>> {
        self.union(self.store.exemplars(selectors, range), selectors, range, |remote, labels| {
            let mut found = Vec::new();
            for matchers in selectors {
                let mut parameters = remote.time_filter(range);
                parameters.push(("query", format_selector(&labels.matchers(matchers))));
                for series in remote.get::<Vec<SeriesExemplars>>(
                    "query_exemplars",
                    &parameters,
                    &self.bounds,
                )? {
                    let all = series.exemplars.into_iter().map(|one| {
                        (one.timestamp.0, Exemplar { labels: one.labels.0, value: one.value.0 })
                    });
                    found.push((labels.restore(&series.series_labels.0), all.collect()));
                }
            }
            Ok(found)
        })
    }

    /// True if the external store has a matching series of this cluster.
    pub fn is_in_external_store(&self, selectors: &[Vec<Matcher>], range: &Times) -> Result<bool> {
        let Some(remote) = &self.remote else { return Ok(false) };
        let labels = remote.store_labels(selectors, &self.bounds)?;
        match remote.series(selectors, range, Some(1), &labels, &self.bounds) {
            Ok(found) if found.is_empty() => remote.confirm(&self.bounds, false).map(|()| false),
            Ok(_) | Err(Error::TooLarge) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Returns the external store, unless all matching series are local.
    pub(super) fn remote_for(
        &self,
        selectors: &[Vec<Matcher>],
        range: &Times,
    ) -> Option<&Remote<'_>> {
        let is_local = or_all(selectors).iter().all(|matchers| self.is_local(matchers, range));
        self.remote.as_ref().filter(|_| !is_local)
    }

    fn union<Item, All: Extend<Item> + FromIterator<Item>>(
        &self,
        mut local: All,
        selectors: &[Vec<Matcher>],
        range: &Times,
        fetch: impl FnOnce(&Remote<'_>, &StoreLabels) -> Result<Vec<Item>>,
    ) -> Result<All> {
        let Some(remote) = self.remote_for(selectors, range) else { return Ok(local) };
        let read = || {
            remote.store_labels(selectors, &self.bounds).and_then(|labels| fetch(remote, &labels))
        };
        if remote.purpose == Purpose::Browse {
            return Ok(remote.browse(selectors, read)?.map_or(local, All::from_iter));
        }
        let fetched = read().and_then(|items| remote.confirm(&self.bounds, true).map(|()| items));
        local.extend(remote.tolerate(fetched, true)?);
        Ok(local)
    }
}

impl Remote<'_> {
    /// Lists the store's series. It may ignore the limit.
    pub(super) fn series(
        &self,
        selectors: &[Vec<Matcher>],
        range: &Times,
        limit: Option<usize>,
        labels: &StoreLabels,
        limits: &QueryLimits,
    ) -> Result<Vec<Labels>> {
        let mut parameters = self.filter(&or_all(selectors), range, labels);
        parameters.extend(limit.map(|limit| ("limit", limit.to_string())));
        let all: Vec<LabelSet> = self.get("series", &parameters, limits)?;
        Ok(all.iter().map(|series| labels.restore(&series.0)).collect())
    }

    fn get<T: DeserializeOwned + Default>(
        &self,
        route: &str,
        parameters: &[(&str, String)],
        limits: &QueryLimits,
    ) -> Result<T> {
        let reply = self.request(route, parameters, limits)?;
        if self.purpose == Purpose::Browse {
            self.warnings.borrow_mut().extend(reply.envelope.warnings);
        }
        // Go writes an empty list as null, or omits it.
        response::data::<Option<T>>(&reply.body).map(Option::unwrap_or_default).map_err(undecodable)
    }

    fn filter(
        &self,
        selectors: &[Vec<Matcher>],
        range: &Times,
        labels: &StoreLabels,
    ) -> Vec<(&'static str, String)> {
        // A store answers much faster without a selector.
        let is_shared = labels.external.iter().next().is_some();
        let selectors = if is_shared { or_all(selectors) } else { selectors.to_vec() };
        let matches = selectors
            .iter()
            .map(|matchers| ("match[]", format_selector(&labels.matchers(matchers))));
        matches.chain(self.time_filter(range)).collect()
    }

    /// Leaves an unbounded side to the store's default, because some reject extreme times.
    fn time_filter(&self, range: &Times) -> Vec<(&'static str, String)> {
        let start = (*range.start() >= 0).then(|| ("start", seconds(*range.start())));
        let end =
            (*range.end() < self.history.now().0 + DAY).then(|| ("end", seconds(*range.end())));
        start.into_iter().chain(end).collect()
    }
}

/// Replaces an empty list with a selector for all series.
pub(super) fn or_all(selectors: &[Vec<Matcher>]) -> Vec<Vec<Matcher>> {
    match selectors {
        [] => vec![Vec::from_iter(Matcher::new(NAME, Operator::NotEqual, ""))],
        _ => selectors.to_vec(),
    }
}

/// Escapes a label's name as Prometheus does, so that it cannot lead to another path of the store.
fn escaped(name: &str) -> String {
    if name.chars().all(|found| found.is_ascii_alphanumeric() || found == '_') {
        return name.to_owned();
    }
    let escape = |found: char| match found {
        '_' => "__".to_owned(),
        _ if found.is_ascii_alphanumeric() => found.to_string(),
        _ => format!("_{:x}_", u32::from(found)),
    };
    format!("U__{}", String::from_iter(name.chars().map(escape)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_label_name_stays_one_segment_of_the_path() {
        assert_eq!(["job_id", "../a_b"].map(super::escaped), ["job_id", "U___2e__2e__2f_a__b"]);
    }
}
