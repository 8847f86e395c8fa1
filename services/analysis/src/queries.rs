//! Feeds the results of PromQL queries to their models: `analysis.series`, and the capacity series of exporters.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use analysis::{DAY, Point};
use promql::{Error, Series, Steps};
use series::{Labels, NAME};

use crate::{
    capacity::{
        Exported,
        backfill::Backfill,
        origins::{Origin, Origins},
    },
    models::{INACTIVE_AFTER, Key, Model, Models, Needs, STEP, WINDOW, key_of},
    reader::{Interrupted, cpu_time},
    settings::ChosenSeries,
    worker::Run,
};

/// A query with more series has no baselines, because fitting needs 28 days of all of them in memory.
const MAX_BASELINES: usize = 100;
const CHEAP: Duration = Duration::from_millis(20);

/// The origin of a query.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Definition {
    Chosen(ChosenSeries),
    Exported(&'static Exported),
}

/// A query, with a model for each series of its result.
pub(crate) struct Query {
    pub(crate) definition: Definition,
    pub(crate) models: Models,
    /// The reason why the last evaluation failed.
    pub(crate) error: Option<String>,
    /// The start of the first step that has not been evaluated; `None` until the query has a result.
    next: Option<i64>,
    /// True if it is looked at in every run, instead of once per step.
    is_cheap: bool,
    /// The further mount points of a device, such as bind mounts.
    duplicates: HashSet<Key>,
    pub(crate) origins: Origins,
    backfill: Backfill,
    /// The time of the earliest result. An earlier one means that history was imported.
    first: i64,
}

enum Failure {
    Query(Error),
    /// The external store has failed, so the same steps are evaluated again in the next run.
    Store(String),
    Interrupted,
}

impl From<Interrupted> for Failure {
    fn from(_: Interrupted) -> Self {
        Self::Interrupted
    }
}

impl Definition {
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Chosen(chosen) => &chosen.name,
            Self::Exported(exported) => exported.name,
        }
    }

    fn expr(&self) -> &str {
        match self {
            Self::Chosen(chosen) => &chosen.expr,
            Self::Exported(exported) => exported.used,
        }
    }

    fn needs(&self) -> Needs {
        match self {
            Self::Chosen(chosen) => Needs { detector: true, capacity: chosen.limit.is_some() },
            Self::Exported(_) => Needs { detector: false, capacity: true },
        }
    }

    /// Evaluates an expression, names the series after the query, and drops those that a resource covers.
    fn evaluate(&self, run: &Run<'_>, expr: &str, steps: Steps) -> Result<Vec<Series>, Failure> {
        let result = run.reader.query(expr, steps);
        run.reader.pace()?;
        let mut all = result.map_err(|error| match error {
            Error::Unavailable(reason) => Failure::Store(reason),
            error => Failure::Query(error),
        })?;
        if let Self::Exported(exported) = self {
            all.retain(|series| !exported.is_covered(&series.labels, &run.inventory));
        }
        all.iter_mut().for_each(|series| series.labels = series.labels.with(NAME, self.name()));
        Ok(all)
    }

    /// Evaluates the steps from `start` on: those of a day, or fewer if that fails, as for lack of memory. Each sample has the
    /// last time of its step. Also returns the end of the last step.
    fn evaluate_from(&self, run: &Run<'_>, start: i64) -> Result<(Vec<Series>, i64), Failure> {
        let mut length = (DAY - start.rem_euclid(DAY)).min(run.complete_until - start);
        loop {
            let steps = Steps { start: start + STEP - 1, end: start + length - 1, step: STEP };
            match self.evaluate(run, self.expr(), steps) {
                Err(Failure::Query(_)) if length > STEP => {
                    length = (length / STEP / 4).max(1) * STEP;
                }
                result => return result.map(|all| (all, start + length)),
            }
        }
    }
}

impl Query {
    pub(crate) fn new(definition: Definition) -> Self {
        Self {
            definition,
            models: Models::new(),
            error: None,
            next: None,
            is_cheap: true,
            duplicates: HashSet::new(),
            origins: Origins::default(),
            backfill: Backfill::default(),
            first: i64::MAX,
        }
    }

    /// Returns the models whose forecasts are listed.
    pub(crate) fn listed_models(&mut self) -> impl Iterator<Item = (Option<Origin>, &mut Model)> {
        let listed = self.models.iter_mut().filter(|(key, _)| !self.duplicates.contains(key));
        let origins = &self.origins;
        let is_chosen = matches!(self.definition, Definition::Chosen(_));
        listed.map(move |(key, model)| {
            let origin =
                if is_chosen { Some(Origin::of(&model.labels)) } else { origins.get(*key) };
            (origin, model)
        })
    }

    /// True if the query has series whose history is not read yet.
    pub(crate) fn is_warming_up(&self, now: i64) -> bool {
        self.next.is_some_and(|next| now - next >= INACTIVE_AFTER)
    }

    /// Evaluates the completed steps until the run is over.
    pub(crate) fn advance(&mut self, run: &mut Run<'_>) -> Result<(), Interrupted> {
        let is_due = self.next.is_some_and(|next| next != run.complete_until);
        if is_due || self.is_cheap {
            self.error = None;
            let before = cpu_time();
            let is_imported = self.has_imported_series(run);
            self.is_cheap = self.next.is_none() || cpu_time().saturating_sub(before) < CHEAP;
            let is_ahead = self.next.is_some_and(|next| next > run.complete_until);
            if self.checked(is_imported)? == Some(true) || is_ahead {
                self.restart(run);
            }
        }
        while let Some(start) = self.next.filter(|next| *next < run.complete_until) {
            let result = self.evaluate_from(run, start);
            if matches!(result, Err(Failure::Store(_))) {
                return self.checked(result).map(drop);
            }
            // A step that cannot be evaluated is skipped, or it would block all later ones.
            let (all, end) = self.checked(result)?.unwrap_or((Vec::new(), start + STEP));
            self.observe(run, all, end);
            if end == run.complete_until {
                let result = self.set_limits(run);
                self.checked(result)?;
            } else if run.is_over() && self.is_warming_up(run.now) {
                // Models that count as current are listed, so they must not be left without their limits.
                return Ok(());
            }
        }
        let result = self.fit(run);
        self.checked(result).map(drop)
    }

    fn restart(&mut self, run: &Run<'_>) {
        self.models.clear();
        self.origins = Origins::default();
        self.next = Some(run.complete_until - WINDOW);
        self.backfill = Backfill::new(run.now);
        self.first = i64::MAX;
    }

    /// True if it has forecasts whose earlier peaks are still to be read.
    pub(crate) fn is_backfilling(&self) -> bool {
        let mut all = self.models.values().filter_map(|model| model.capacity.as_ref());
        !self.backfill.is_done() && all.any(|capacity| capacity.tracker.has_enough_data())
    }

    /// Evaluates the days before the last four weeks until the run is over.
    pub(crate) fn backfill(&mut self, run: &mut Run<'_>) -> Result<(), Interrupted> {
        if self.is_warming_up(run.now) || !self.is_backfilling() {
            return Ok(());
        }
        while let Some(day) = self.backfill.next(DAY) {
            let mut start = day.start;
            while start < day.end {
                let result = self.evaluate_from(run, start);
                let Some((all, end)) = self.checked(result)? else { return Ok(()) };
                for Series { labels, samples } in all {
                    let model = self.models.get_mut(&key_of(&labels));
                    if let Some(capacity) = model.and_then(|model| model.capacity.as_mut()) {
                        capacity.observe_earlier(&samples);
                    }
                }
                start = end;
            }
            self.backfill.complete(&day, self.first < day.end);
            if run.is_over() {
                break;
            }
        }
        Ok(())
    }

    /// Like [`Definition::evaluate_from`], and records the start and the origins of the results.
    fn evaluate_from(&mut self, run: &Run<'_>, start: i64) -> Result<(Vec<Series>, i64), Failure> {
        let (all, end) = self.definition.evaluate_from(run, start)?;
        if let Definition::Exported(exported) = self.definition {
            self.origins.retain(&self.models);
            self.origins.add(run.reader, exported, &all, &(start..end)).map_err(Failure::Store)?;
        }
        let times = all.iter().filter_map(|series| series.samples.times.first().copied());
        self.first = times.fold(self.first, i64::min);
        Ok((all, end))
    }

    /// True if a day that had no result when it was evaluated now has one.
    fn has_imported_days(&self, run: &Run<'_>) -> Result<bool, Failure> {
        let before = self.first - DAY;
        if self.models.is_empty() || !self.backfill.has_read(before) {
            return Ok(false);
        }
        Ok(!self.definition.evaluate(run, self.definition.expr(), Steps::at(before))?.is_empty())
    }

    /// Records a failure of the query.
    fn checked<T>(&mut self, result: Result<T, Failure>) -> Result<Option<T>, Interrupted> {
        match result {
            Ok(value) => return Ok(Some(value)),
            Err(Failure::Query(error)) => self.error = Some(error.to_string()),
            Err(Failure::Store(reason)) => self.error = Some(reason),
            Err(Failure::Interrupted) => return Err(Interrupted),
        }
        Ok(None)
    }

    /// True if the query has its first series, or one that has appeared in a step that was already evaluated.
    fn has_imported_series(&self, run: &Run<'_>) -> Result<bool, Failure> {
        if self.is_warming_up(run.now) || self.next.is_some() && run.is_short_of_memory {
            return Ok(false);
        }
        let has_unknown = |time| {
            let all = self.definition.evaluate(run, self.definition.expr(), Steps::at(time))?;
            let is_valid = |series: &&Series| series.samples.values.iter().all(|v| v.is_finite());
            let mut keys = all.iter().filter(is_valid).map(|series| key_of(&series.labels));
            Ok::<_, Failure>(keys.any(|key| !self.models.contains_key(&key)))
        };
        match self.next {
            None => Ok(has_unknown(run.now)? || has_unknown(run.complete_until - 1)?),
            Some(next) => Ok(has_unknown(next - 1)? || self.has_imported_days(run)?),
        }
    }

    fn observe(&mut self, run: &mut Run<'_>, all: Vec<Series>, end: i64) {
        let needs = self.definition.needs();
        for Series { labels, samples } in all {
            let points: Vec<Point> = samples.floats().filter(|point| point.1.is_finite()).collect();
            let (key, Some((last, _))) = (key_of(&labels), points.last()) else { continue };
            if self.models.contains_key(&key) || run.allowance.admit(needs, true) {
                let model = self.models.entry(key).or_insert_with(|| Model::new(labels, needs, 0));
                model.observe(&points, &[], &mut run.found);
                model.last = *last;
            }
        }
        // Unlike that of a resource, the model of a query cannot be rebuilt alone, so it outlasts gaps of a day.
        self.models.retain(|_, model| end - model.last <= DAY);
        self.models.values_mut().for_each(|model| model.next = model.last + 1);
        self.next = Some(end);
    }

    fn set_limits(&mut self, run: &Run<'_>) -> Result<(), Failure> {
        let (fixed, expr, is_negated_free) = match self.definition {
            Definition::Chosen(ref chosen) => (chosen.limit, None, false),
            Definition::Exported(exported) => (None, exported.limit, exported.is_negated_free),
        };
        let limits = expr.map(|expr| self.read_limits(run, expr)).transpose()?.unwrap_or_default();
        for (key, model) in &mut self.models {
            if let Some(capacity) = &mut model.capacity {
                capacity.is_negated_free = is_negated_free;
                capacity.set_limit(fixed.or(limits.get(key).copied()).or(capacity.limit()));
            }
        }
        Ok(())
    }

    /// Returns the current limits, and selects the shortest mount point of each device.
    fn read_limits(&mut self, run: &Run<'_>, expr: &str) -> Result<HashMap<Key, f64>, Failure> {
        let mut all = self.definition.evaluate(run, expr, Steps::at(run.complete_until - 1))?;
        all.sort_by_key(|one| one.labels.get("mountpoint").len());
        let (mut limits, mut devices) = (HashMap::new(), HashSet::new());
        self.duplicates.clear();
        for Series { labels, samples } in all {
            let key = key_of(&labels.with("device", ""));
            let limit = samples.values.first().filter(|limit| limit.is_finite());
            let Some(limit) = limit.filter(|_| self.models.contains_key(&key)) else { continue };
            limits.insert(key, *limit);
            // A name such as `tmpfs` stands for many file systems.
            if labels.get("device").contains('/') && !devices.insert(labels.with("mountpoint", ""))
            {
                self.duplicates.insert(key);
            }
        }
        Ok(limits)
    }

    fn fit(&mut self, run: &mut Run<'_>) -> Result<(), Failure> {
        let is_chosen = matches!(self.definition, Definition::Chosen(_));
        let is_due = self.models.values().any(|model| model.needs_fit(run.now));
        if !is_chosen || !is_due || self.models.len() > MAX_BASELINES || run.is_over() {
            return Ok(());
        }
        if !self.models.values().all(|model| run.allowance.admit_baseline(model)) {
            return Ok(());
        }
        let mut points: HashMap<Labels, Vec<Point>> =
            self.models.values().map(|model| (model.labels.clone(), Vec::new())).collect();
        let read = self.read_window(run, &mut points);
        // After a failure too, which would otherwise repeat in every run.
        for model in self
            .models
            .values_mut()
            .filter(|_| !matches!(read, Err(Failure::Interrupted | Failure::Store(_))))
        {
            let points = if read.is_ok() { &points[&model.labels][..] } else { &[] };
            model.fit(points, &run.settings.zone, run.now);
        }
        read
    }

    fn read_window(
        &self,
        run: &Run<'_>,
        points: &mut HashMap<Labels, Vec<Point>>,
    ) -> Result<(), Failure> {
        let mut start = run.complete_until - WINDOW;
        while start < run.complete_until {
            let (all, end) = self.definition.evaluate_from(run, start)?;
            for Series { labels, samples } in all {
                points.entry(labels).and_modify(|points| points.extend(samples.floats()));
            }
            start = end;
        }
        Ok(())
    }
}
