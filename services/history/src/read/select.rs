//! Reads raw samples from both stores, and merges those of each series.
//!
//! Invariant: one bounded response is held at a time. A larger selection is read in pages of whole series.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use promql::{Error, QueryLimits, Steps, StoreLabels, format_selector};
use series::{DAY, Labels, Matcher, Operator, STALE, Samples, Store};

use super::{
    Result, Times,
    evaluate::merge,
    remote::{Remote, max_response_bytes},
};
use crate::{QueryContext, query::LOOKBACK};

/// A series that is scraped every 15 s needs 30 bytes of JSON for each sample, and about this many for its labels.
const BYTES_PER_SECOND: usize = 2;
const LABEL_BYTES: usize = 400;
/// Keeps the selector of a page below VictoriaMetrics' `-search.maxQueryLen` of 16 KiB.
const MAX_PATTERN_BYTES: usize = 8 << 10;

type Consumer<'a> = &'a mut dyn FnMut(&Labels, &mut Samples) -> Result;

impl QueryContext<'_> {
    /// Calls `each` for every matching series that has samples in a range. The matchers must include the scope.
    ///
    /// # Errors
    ///
    /// Returns the error of `each`; see also [`Error`].
    pub fn select(
        &self,
        matchers: &[Matcher],
        range: Times,
        mut each: impl FnMut(&Labels, &mut Samples) -> Result,
    ) -> Result {
        let mut has_series = false;
        if let Some(remote) =
            self.remote.as_ref().filter(|remote| !remote.is_local(matchers, &range))
        {
            let selected = remote.select(matchers, &range, &self.bounds, &mut |labels, samples| {
                has_series = true;
                each(labels, samples)
            });
            let selected = selected.and_then(|()| remote.confirm(&self.bounds, has_series));
            let may_read_locally =
                !has_series && remote.coverage.was_written_locally(matchers, &range);
            if remote.tolerate(selected.map(Some), may_read_locally)?.is_some() {
                return Ok(());
            }
        }
        select_local(self.store, matchers, range, &self.bounds, &mut each)
    }
}

fn select_local(
    store: &Store,
    matchers: &[Matcher],
    range: Times,
    limits: &QueryLimits,
    each: Consumer<'_>,
) -> Result {
    store.select(matchers, range, limits.bytes)?.read(limits.bytes / 32, each)
}

impl Remote<'_> {
    pub(super) fn select(
        &self,
        matchers: &[Matcher],
        range: &Times,
        limits: &QueryLimits,
        each: Consumer<'_>,
    ) -> Result {
        if self.is_local(matchers, range) {
            return select_local(self.store, matchers, range.clone(), limits, each);
        }
        let selectors = [matchers.to_vec()];
        let labels = self.store_labels(&selectors, limits)?;
        let list = |range: &Times| self.series(&selectors, range, None, &labels, limits);
        let mut start = *range.start();
        let end = self.coverage.local_from(matchers).min(*range.end());
        // A store is usually empty before the switch, and then needs far fewer pages. Its index may only know the day.
        let before_switch =
            self.coverage.periods.first().map_or(start, |period| end.min(period.start - DAY));
        if start < before_switch && list(&(start..=before_switch))?.is_empty() {
            start = before_switch;
        }
        let fetched = start..=end;
        let mut series = BTreeSet::from_iter(list(&fetched)?);
        series.extend(self.store.series(&selectors, range, usize::MAX));
        let series_bytes = LABEL_BYTES + BYTES_PER_SECOND * ((end - start) / 1_000) as usize;
        let selection = Selection { remote: self, range, fetched, labels: &labels, limits };
        selection.read(
            matchers,
            &Vec::from_iter(&series),
            max_response_bytes(limits) / series_bytes,
            each,
        )
    }
}

struct Selection<'a> {
    remote: &'a Remote<'a>,
    range: &'a Times,
    /// The part of `range` that is requested from the external store.
    fetched: Times,
    labels: &'a StoreLabels,
    limits: &'a QueryLimits,
}

impl Selection<'_> {
    /// Reads `series`, which are all that `matchers` select, at most `page_size` at a time.
    fn read(
        &self,
        matchers: &[Matcher],
        series: &[&Labels],
        page_size: usize,
        each: Consumer<'_>,
    ) -> Result {
        if series.len() > page_size.max(1) {
            return pages(series, page_size)?.into_iter().try_for_each(|page| {
                self.read(&[matchers, &[page.matcher]].concat(), &page.series, page_size, each)
            });
        }
        let mut fetched = match self.fetch(matchers) {
            Err(Error::TooLarge) if series.len() > 1 => {
                return self.read(matchers, series, series.len() / 4, each);
            }
            fetched => fetched?,
        };
        select_local(
            self.remote.store,
            matchers,
            self.range.clone(),
            self.limits,
            &mut |labels, samples| {
                merge(samples, fetched.remove(labels).unwrap_or_default());
                each(labels, samples)
            },
        )?;
        fetched.iter_mut().try_for_each(|(labels, samples)| each(labels, samples))
    }

    fn fetch(&self, matchers: &[Matcher]) -> Result<BTreeMap<Labels, Samples>> {
        let selector = format_selector(&self.labels.matchers(matchers));
        let end = *self.fetched.end();
        let query = |expr| {
            let result = self.remote.send_query(expr, Steps::at(end), self.labels, self.limits);
            result.map(|result| result.value.into_series())
        };
        let mut all = query(format!("{selector}[{}ms]", end - self.fetched.start() + 1))?;
        // VictoriaMetrics has no NaN values, and prints its staleness markers as NaN.
        let values = all.iter_mut().flat_map(|series| &mut series.samples.values);
        let mut markers = values.filter(|value| value.is_nan()).peekable();
        if markers.peek().is_some() && query("vector(NaN)".to_owned())?.is_empty() {
            markers.for_each(|value| *value = STALE);
        }
        // Prometheus omits staleness markers, so a series that has ended would linger for the lookback delta.
        if !all.is_empty() && end == *self.range.end() {
            let current: HashSet<_> =
                query(selector)?.into_iter().map(|series| series.labels).collect();
            for ended in all.iter_mut().filter(|series| !current.contains(&series.labels)) {
                mark_stale(&mut ended.samples, end);
            }
        }
        for series in &mut all {
            // Servers before Prometheus 3 include the start of a range.
            series.samples.retain(|time, _| self.fetched.contains(&time));
        }
        all.retain(|series| !series.samples.is_empty());
        Ok(all.into_iter().map(|series| (series.labels, series.samples)).collect())
    }
}

/// Ends a series when its next sample was due, and at `latest`.
fn mark_stale(samples: &mut Samples, latest: i64) {
    let due = match samples.times[..] {
        [.., last] if last >= latest => return,
        [.., previous, last] => last + (last - previous).min(LOOKBACK),
        _ => latest,
    };
    samples.push(due.min(latest), STALE);
}

struct Page<'a> {
    matcher: Matcher,
    series: Vec<&'a Labels>,
}

/// Divides distinct series by the label with the most values. A page exceeds `size` only if it has a single value.
fn pages<'a>(series: &[&'a Labels], size: usize) -> Result<Vec<Page<'a>>> {
    let names: BTreeSet<_> =
        series.iter().flat_map(|one| one.iter()).map(|(name, _)| name).collect();
    let count_values =
        |name: &&str| series.iter().map(|one| one.get(name)).collect::<HashSet<_>>().len();
    let name = names.into_iter().max_by_key(count_values).unwrap_or_default();
    let mut sorted = series.to_vec();
    sorted.sort_by_key(|one| one.get(name));

    let mut groups = sorted.chunk_by(|one, next| one.get(name) == next.get(name)).peekable();
    let mut pages = Vec::new();
    while let Some(first) = groups.next() {
        let mut series = first.to_vec();
        let mut pattern = regex::escape(first[0].get(name));
        while let Some(next) = groups
            .next_if(|next| series.len() + next.len() <= size && pattern.len() < MAX_PATTERN_BYTES)
        {
            series.extend(next);
            pattern.extend(["|", &regex::escape(next[0].get(name))]);
        }
        let matcher = Matcher::new(name, Operator::Matches, &pattern).map_err(Error::Execution)?;
        pages.push(Page { matcher, series });
    }
    Ok(pages)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_matcher_of_each_page_selects_exactly_its_series() {
        let all = ["", "a.b", "axb", "(c", "d|e", "d", "e"]
            .map(|pod| Labels::of([("job", "one"), ("pod", pod)]));
        let pages = pages(&all.each_ref(), 3).unwrap();
        assert_eq!(Vec::from_iter(pages.iter().map(|page| page.series.len())), [3, 3, 1]);
        for Page { matcher, series } in pages {
            for one in &all {
                assert_eq!(matcher.matches(one.get(&matcher.name)), series.contains(&one), "{one}");
            }
        }
    }
}
