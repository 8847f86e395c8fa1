//! Reads the peaks before the four weeks of a model, newest first, from the local or the external store.
//!
//! Invariant: a period that cannot be read is retried, never taken for the start of the history.

use std::ops::Range;

use analysis::{
    DAY,
    capacity::{MAX_AGE, WEEK},
};
use history::ITEM;
use promql::{Error, Steps, format_selector};
use series::{Labels, Matcher, NAME};

use crate::{
    models::{Capacity, Models, WINDOW},
    reader::Interrupted,
    resources::versions,
    worker::Run,
};

/// An external store does not report its retention, so more than a month without samples ends the search.
const MAX_GAP: i64 = 5 * WEEK;

/// The position of a search backwards through the history. The default has ended.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Backfill {
    /// Everything from this midnight on has been read.
    read_from: i64,
    /// The time at which the search ends, unless it finds more samples.
    stop_at: i64,
    /// The time of the oldest peak that a forecast can use.
    horizon: i64,
}

impl Backfill {
    pub(crate) fn new(now: i64) -> Self {
        let read_from = (now - WINDOW).div_euclid(DAY) * DAY + DAY;
        Self { read_from, stop_at: read_from - MAX_GAP, horizon: now - MAX_AGE }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.read_from <= self.stop_at
    }

    pub(crate) fn has_read(&self, time: i64) -> bool {
        time >= self.read_from
    }

    /// Returns the next period to read, which is `length` long.
    pub(crate) fn next(&self, length: i64) -> Option<Range<i64>> {
        (!self.is_done()).then(|| self.read_from - length..self.read_from)
    }

    pub(crate) fn complete(&mut self, period: &Range<i64>, has_samples: bool) {
        self.read_from = period.start;
        if has_samples {
            self.stop_at = self.horizon.max(period.start - MAX_GAP);
        }
    }
}

/// Continues the backfill of resources until the run is over, those with thresholds first.
pub(crate) fn advance(models: &mut Models, run: &mut Run<'_>) -> Result<(), Interrupted> {
    let mut current: Vec<_> = models
        .iter_mut()
        .filter(|(_, model)| model.is_backfilling() && model.is_current(run.now))
        .collect();
    current.sort_unstable_by_key(|(key, _)| !run.inventory.watched.contains_key(*key));
    for (_, model) in current {
        let Some(capacity) = &mut model.capacity else { continue };
        while let Some(week) = capacity.backfill.next(WEEK) {
            let read = read_peaks(capacity, &model.labels, &week, run);
            run.reader.pace()?;
            if let Err(error) = &read {
                let warning =
                    || format!("the history before the last four weeks is missing: {error}");
                run.reader.store_error.get_or_init(warning);
            }
            if run.is_over() || matches!(read, Err(Error::Unavailable(_))) {
                return Ok(());
            }
            if read.is_err() {
                break;
            }
        }
    }
    Ok(())
}

/// Uses a query, so that an external store sends only one value per day.
fn read_peaks(
    capacity: &mut Capacity,
    labels: &Labels,
    days: &Range<i64>,
    run: &Run<'_>,
) -> Result<(), Error> {
    let matchers = [NAME, "resource_id", ITEM].map(|name| Matcher::equal(name, labels.get(name)));
    let expr = format!("max_over_time({}[1d])", format_selector(&matchers));
    let steps = Steps { start: days.start + DAY - 1, end: days.end - 1, step: DAY };
    let mut all = run.reader.query(&expr, steps)?;
    // A caller's scope is checked against these versions, and others may be of a former owner.
    let known = versions(run.reader.store, labels);
    all.retain(|series| known.contains(&series.labels.with(NAME, labels.name())));
    for series in &all {
        capacity.observe_earlier(&series.samples);
    }
    capacity.backfill.complete(days, !all.is_empty());
    Ok(())
}
