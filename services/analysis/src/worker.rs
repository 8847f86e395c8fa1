//! One run of the analysis: updates the models, and publishes their results.
//!
//! Invariant: a run ends after about `analysis.interval`. Models that are current come first, so a long warm-up delays
//! only the series that it concerns.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
    time::Instant,
};

use analysis::{MINUTE, forecast::Accuracy};
use history::ITEM;
use model::WallTime;
use tracing::debug;

use crate::{
    Settings, Shared,
    anomalies::{self, Anomaly},
    capacity::{self, EXPORTED, Forecast},
    estimates, headroom,
    inventory::Inventory,
    models::{Allowance, Model, Models, STEP, resource_key, resource_of},
    output::Output,
    queries::{Definition, Query},
    reader::{Interrupted, Reader},
    resources,
    view::{HeadroomView, ProgressView},
};

/// Time for which the samples of a step may still arrive.
const SETTLE_TIME: i64 = MINUTE;

/// The results of the latest run.
#[derive(Default)]
pub(crate) struct Report {
    pub(crate) progress: ProgressView,
    /// The most urgent first.
    pub(crate) forecasts: Vec<Forecast>,
    pub(crate) headroom: Vec<HeadroomView>,
    /// The accuracy of past forecasts by kind of capacity.
    pub(crate) accuracy: BTreeMap<&'static str, KindAccuracy>,
    /// The steps within the retention of anomalies in which a detector could raise an alarm, summed over all series.
    pub(crate) scored_steps: u64,
    pub(crate) memory: usize,
}

#[derive(Default)]
pub(crate) struct KindAccuracy {
    pub(crate) accuracy: Accuracy,
    pub(crate) series: usize,
    pub(crate) naive: usize,
}

/// The inputs and the limits of one run.
pub(crate) struct Run<'a> {
    pub(crate) reader: &'a Reader<'a>,
    pub(crate) settings: &'a Settings,
    pub(crate) inventory: Inventory,
    pub(crate) allowance: Allowance,
    /// True if an earlier run has skipped series.
    pub(crate) is_short_of_memory: bool,
    pub(crate) now: i64,
    /// The end of the last step whose samples have arrived.
    pub(crate) complete_until: i64,
    /// Anomalies that are not in the log yet.
    pub(crate) found: Vec<Anomaly>,
    shared: &'a Shared,
    deadline: Instant,
}

impl Run<'_> {
    /// True if the run has used its time.
    pub(crate) fn is_over(&mut self) -> bool {
        self.log_anomalies();
        Instant::now() >= self.deadline
    }

    fn log_anomalies(&mut self) {
        if !self.found.is_empty() {
            self.shared.anomalies.lock().extend(self.found.drain(..), self.now);
        }
    }
}

/// Number of runs that share one computation of the headroom.
const HEADROOM_RUNS: u8 = 5;

/// The state that lasts from one run to the next.
#[derive(Default)]
pub(crate) struct Worker {
    resources: Models,
    queries: Vec<Query>,
    output: Output,
    /// The memory limit at which series were skipped.
    exhausted_limit: Option<usize>,
    /// The headroom, and the number of runs until it is computed again.
    headroom: (Vec<HeadroomView>, u8),
}

impl Worker {
    pub(crate) fn run(
        &mut self,
        shared: &Shared,
        reader: &Reader<'_>,
        settings: &Settings,
    ) -> Result<(), Interrupted> {
        self.configure(settings);
        let now = shared.shards.now().0;
        let mut run = Run {
            allowance: Allowance::new(settings.memory, self.models()),
            is_short_of_memory: self.exhausted_limit == Some(settings.memory),
            inventory: Inventory::of(shared.resources()),
            complete_until: (now - SETTLE_TIME).div_euclid(STEP) * STEP,
            found: Vec::new(),
            deadline: Instant::now() + settings.interval,
            reader,
            settings,
            shared,
            now,
        };
        let updated = if settings.is_enabled { self.update(&mut run) } else { Ok(()) };
        run.log_anomalies();
        updated?;
        estimates::store(shared, &mut self.resources, &run);
        self.publish(&run);
        reader.pace()
    }

    fn configure(&mut self, settings: &Settings) {
        let is_too_large = Allowance::new(0, self.models()).used > 2 * settings.memory;
        if !settings.is_enabled || is_too_large {
            (self.resources, self.queries, self.headroom) = Default::default();
        }
        let chosen = settings.series.iter().cloned().map(Definition::Chosen);
        let mut previous = std::mem::take(&mut self.queries);
        for definition in chosen.chain(EXPORTED.iter().map(Definition::Exported)) {
            let known = previous.iter().position(|query| query.definition == definition);
            self.queries
                .push(known.map_or_else(|| Query::new(definition), |at| previous.swap_remove(at)));
        }
    }

    fn models(&self) -> impl Iterator<Item = &Model> {
        self.resources.values().chain(self.queries.iter().flat_map(|query| query.models.values()))
    }

    fn update(&mut self, run: &mut Run<'_>) -> Result<(), Interrupted> {
        resources::discover(&mut self.resources, run)?;
        resources::advance(&mut self.resources, run, true)?;
        for query in &mut self.queries {
            query.advance(run)?;
        }
        estimates::fit_baselines(&mut self.resources, run)?;
        resources::advance(&mut self.resources, run, false)?;
        if self.headroom.0.is_empty() || self.headroom.1 == 0 {
            self.headroom = (headroom::compute(run)?, HEADROOM_RUNS);
        }
        self.headroom.1 -= 1;
        capacity::backfill::advance(&mut self.resources, run)?;
        for query in &mut self.queries {
            query.backfill(run)?;
        }
        if run.allowance.skipped > 0 {
            self.exhausted_limit = Some(run.settings.memory);
        }
        Ok(())
    }

    fn publish(&mut self, run: &Run<'_>) {
        let mut outliers = anomalies::among_resources(self.resources.values(), run.now);
        for query in &self.queries {
            if matches!(&query.definition, Definition::Chosen(chosen) if chosen.are_replicas) {
                outliers.extend(anomalies::among(query.models.values(), 0.0, run.now));
            }
        }
        run.shared.anomalies.lock().update(outliers, run.now);
        let mut report = Report { headroom: self.headroom.0.clone(), ..Report::default() };
        self.add_forecasts(&mut report, run.now);
        let mut output = std::mem::take(&mut self.output);
        output.write(run.shared, (&report.forecasts, self.models()), run.shared.shards.now().0);
        self.output = output;
        let max_steps = (anomalies::RETENTION / STEP).cast_unsigned();
        report.scored_steps =
            self.models().map(|one| u64::from(one.scored_steps).min(max_steps)).sum();
        (report.progress, report.memory) = (self.progress(run), run.allowance.used);
        if run.settings.is_enabled {
            debug!(
                series = report.progress.series,
                pending = report.progress.pending,
                skipped_for_memory = report.progress.skipped,
                is_out_of_time = Instant::now() >= run.deadline,
                "updated the models"
            );
        }
        *run.shared.report.lock() = Arc::new(report);
    }

    fn add_forecasts(&mut self, report: &mut Report, now: i64) {
        // The usage of the fullest disk repeats that of one of the disks.
        let items = self.resources.values().filter(|model| model.capacity.is_some());
        let items = items.map(|model| &model.labels).filter(|labels| !labels.get(ITEM).is_empty());
        let summaries: HashSet<_> = items
            .filter_map(|labels| Some(resource_key(resource_of(labels)?, labels.name(), "")))
            .collect();
        let resources = self.resources.iter_mut().filter(|(key, _)| !summaries.contains(key));
        let resources = resources.map(|(_, model)| (None, None, model));
        let queries = self.queries.iter_mut().flat_map(|query| {
            let kind = match query.definition {
                Definition::Chosen(_) => "other",
                Definition::Exported(exported) => exported.kind,
            };
            query.listed_models().map(move |(origin, model)| (Some(kind), origin, model))
        });
        for (kind, origin, model) in
            resources.chain(queries).filter(|(.., model)| model.is_current(now))
        {
            let Some(capacity) = &mut model.capacity else { continue };
            let kind = kind.or_else(|| capacity::kind_of_metric(&model.labels)).unwrap_or("other");
            let total = report.accuracy.entry(kind).or_default();
            total.accuracy.merge(&capacity.tracker.accuracy());
            total.series += 1;
            total.naive += usize::from(capacity.tracker.is_naive());
            let (current, limit, outlook) = (capacity.used(), capacity.limit(), capacity.outlook());
            report.forecasts.push(Forecast {
                labels: model.labels.clone(),
                origin,
                kind,
                current,
                limit,
                outlook,
            });
        }
        report.forecasts.sort_unstable_by(Forecast::urgency);
    }

    fn progress(&self, run: &Run<'_>) -> ProgressView {
        let warming = self
            .queries
            .iter()
            .filter(|query| query.is_warming_up(run.now) || query.is_backfilling());
        let is_pending = |model: &&Model| !model.is_current(run.now) || model.is_backfilling();
        let pending = self.resources.values().filter(is_pending).count()
            + warming.map(|query| query.models.len().max(1)).sum::<usize>();
        let failed = self.queries.iter().filter_map(|query| {
            let error = query.error.as_ref().or(query.origins.error.as_ref())?;
            Some(format!("the query {} failed: {error}", query.definition.name()))
        });
        let unstored =
            self.output.error().map(|reason| format!("results are not stored as series: {reason}"));
        ProgressView {
            computed_at: Some(WallTime(run.now)),
            series: self.models().count().max(pending),
            pending,
            skipped: run.allowance.skipped,
            warnings: failed.chain(unstored).chain(run.reader.store_error.get().cloned()).collect(),
        }
    }
}
