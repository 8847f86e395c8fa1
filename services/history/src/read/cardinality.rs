//! Cardinality statistics. A store's own cover all of its writers and teams, so ours are computed from queries.

use std::{cmp::Reverse, collections::BTreeMap};

use promql::{Error, Steps, format_selector};
use series::{Cardinality, Matcher, NAME};

use super::{
    Result, Times,
    metadata::or_all,
    remote::{Remote, max_response_bytes},
};
use crate::QueryContext;

/// The size of a series with many labels in a response, with a margin.
const SERIES_BYTES: usize = 1_024;

/// The number of series, by the name and value of a label.
type Counts = BTreeMap<String, BTreeMap<String, u64>>;

impl QueryContext<'_> {
    /// Returns the statistics of the matching series, with the `max` largest entries in each list. The selectors must
    /// include the scope.
    ///
    /// # Errors
    ///
    /// See [`Error`].
    pub fn cardinality(
        &self,
        selectors: &[Vec<Matcher>],
        range: &Times,
        max: usize,
    ) -> Result<Cardinality> {
        // With `read_url`, every series passes through the local store, whose limits these statistics explain.
        let Some(remote) =
            self.remote_for(selectors, range).filter(|remote| remote.external.is_some())
        else {
            return Ok(self.store.cardinality(selectors, range, max));
        };
        let max_series = max_response_bytes(&self.bounds) / SERIES_BYTES;
        let mut counts = Counts::new();
        match self.series(selectors, range, max_series) {
            Ok(all) if all.len() < max_series => {
                for (name, value) in all.iter().flat_map(series::Labels::iter) {
                    *counts
                        .entry(name.to_owned())
                        .or_default()
                        .entry(value.to_owned())
                        .or_default() += 1;
                }
            }
            Ok(_) | Err(Error::TooLarge | Error::Execution(_)) => {
                counts = self.count_in_store(remote, selectors, range)?;
            }
            Err(error) => return Err(error),
        }
        Ok(summarize(&counts, max))
    }

    fn count_in_store(
        &self,
        remote: &Remote<'_>,
        selectors: &[Vec<Matcher>],
        range: &Times,
    ) -> Result<Counts> {
        let labels = remote.store_labels(selectors, &self.bounds)?;
        let at = Steps::at(remote.history.now().0.min(*range.end()));
        let mut counts = Counts::new();
        for matchers in or_all(selectors) {
            let expr = format!("count by ({NAME}, job) ({})", format_selector(&matchers));
            for group in remote.delegate(&expr, at, &labels, &self.bounds)?.value.into_series() {
                let count = group.samples.values.iter().sum::<f64>() as u64;
                for (name, value) in group.labels.iter() {
                    *counts
                        .entry(name.to_owned())
                        .or_default()
                        .entry(value.to_owned())
                        .or_default() += count;
                }
            }
        }
        let warning = "there are too many series to list, so only the current ones are counted, by metric and job; select one metric to see its labels";
        remote.warnings.borrow_mut().insert(warning.to_owned());
        Ok(counts)
    }
}

fn summarize(counts: &Counts, max: usize) -> Cardinality {
    let values_of = |name: &str| counts.get(name).cloned().unwrap_or_default();
    let per_label = |measure: fn(&String) -> usize| {
        largest(
            counts.iter().map(|(name, values)| {
                (name.clone(), values.keys().map(measure).sum::<usize>() as u64)
            }),
            max,
        )
    };
    let pairs = counts.iter().flat_map(|(name, values)| {
        values.iter().map(move |(value, count)| (format!("{name}={value}"), *count))
    });
    Cardinality {
        series: values_of(NAME).values().sum(),
        metrics: largest(values_of(NAME), max),
        jobs: largest(values_of("job"), max),
        labels: per_label(|_| 1),
        bytes: per_label(String::len),
        pairs: largest(pairs, max),
    }
}

fn largest(counts: impl IntoIterator<Item = (String, u64)>, max: usize) -> Vec<(String, u64)> {
    let mut all = Vec::from_iter(counts);
    all.sort_by_key(|(_, count)| Reverse(*count));
    all.truncate(max);
    all
}
