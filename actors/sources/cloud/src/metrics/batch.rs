//! What is asked for in one call, and what becomes of the answer.

use std::collections::{BTreeMap, HashMap};

use model::{Millis, ResourceId, WallTime, cost::rounded};

use super::{Quote, names};
use crate::source::Cloud;

const MINUTES_5: Millis = Millis::from_secs(300);
const HOUR: Millis = Millis::from_secs(3_600);
/// Points that are younger still change.
const SETTLED: Millis = Millis::from_secs(120);
/// A peak of fewer hours says too little.
const FEWEST_HOURS: usize = 72;

/// How one of our metrics follows from a cloud's series.
#[derive(Debug, Clone, Copy)]
pub struct Gauge {
    /// The classes of [`Meter`] that have it.
    pub classes: &'static [&'static str],
    /// One of [`names`].
    pub metric: &'static str,
    /// What is added up.
    pub series: &'static [Series],
    /// Makes the metric of that sum and [`Meter::capacity`].
    pub value: fn(f64, Option<f64>) -> Option<f64>,
}

/// One series of a cloud.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Series {
    /// Its name there.
    pub name: &'static str,
    /// Whether a point is the sum over its step, of which a rate is wanted. Otherwise it is the mean.
    pub is_sum: bool,
}

/// How the metrics of one resource are asked for.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Meter {
    /// Which gauges it has.
    pub class: &'static str,
    /// What the cloud's metrics call it.
    pub handle: String,
    /// Only those of one group can be asked for together.
    pub group: String,
    /// What a share is of, such as the bytes of a database's storage.
    pub capacity: Option<f64>,
    /// Whether it is a machine, whose peak is of interest.
    pub has_peak: bool,
}

/// One batch: each of the series, for each of the resources.
#[derive(Debug, Clone)]
pub struct Asked {
    /// The resources, all of one class and group.
    pub meters: Vec<Meter>,
    /// How many more of the class are there that nobody watches.
    pub unwatched: usize,
    /// The series.
    pub series: Vec<Series>,
    /// When the first point begins.
    pub from: WallTime,
    /// When the last one ends.
    pub to: WallTime,
    /// How long a point lasts: five minutes or an hour.
    pub step: Millis,
}

/// The points by the places of resource and series in what was [`Asked`].
pub type Points = HashMap<(usize, usize), Vec<f64>>;

/// What a round asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Round {
    /// The means since the last round.
    Means,
    /// [`names::CPU_PEAK`].
    Peaks,
}

/// The resources of a listing that have metrics.
#[derive(Debug, Default)]
pub(crate) struct Meters {
    watched: BTreeMap<(&'static str, String), Vec<(ResourceId, Meter)>>,
    unwatched: BTreeMap<&'static str, usize>,
    /// What a round of each kind costs.
    pub(crate) means: Quote,
    pub(crate) peaks: Quote,
}

/// A batch with what is needed to understand its answer.
pub(super) struct Batch {
    pub(super) asked: Asked,
    ids: Vec<ResourceId>,
    gauges: Vec<&'static Gauge>,
    round: Round,
}

impl Gauge {
    /// One that is its series as they are.
    #[must_use]
    pub const fn new(
        classes: &'static [&'static str],
        metric: &'static str,
        series: &'static [Series],
    ) -> Self {
        Self { classes, metric, series, value: |sum, _| Some(sum) }
    }

    /// The same, converted.
    #[must_use]
    pub const fn by(self, value: fn(f64, Option<f64>) -> Option<f64>) -> Self {
        Self { value, ..self }
    }
}

impl Series {
    /// One whose mean is wanted.
    #[must_use]
    pub const fn mean(name: &'static str) -> Self {
        Self { name, is_sum: false }
    }

    /// One that counts, of which the rate a second is wanted.
    #[must_use]
    pub const fn sum(name: &'static str) -> Self {
        Self { name, is_sum: true }
    }
}

impl Meters {
    /// Adds the meter of a resource, with its id if it is watched.
    pub(crate) fn add(&mut self, meter: Option<Meter>, id: Option<&ResourceId>) {
        match (meter, id) {
            (Some(meter), Some(id)) => self
                .watched
                .entry((meter.class, meter.group.clone()))
                .or_default()
                .push((id.clone(), meter)),
            (Some(meter), None) => *self.unwatched.entry(meter.class).or_default() += 1,
            (None, _) => {}
        }
    }

    /// The same, with what its rounds cost.
    pub(crate) fn quoted(self, cloud: &Cloud) -> Self {
        let quote = |round| {
            self.batches(cloud, round, Millis(0))
                .iter()
                .map(|batch| cloud.provider.quote(&batch.asked))
                .sum()
        };
        Self { means: quote(Round::Means), peaks: quote(Round::Peaks), ..self }
    }

    /// The batches of a round that comes once in a period.
    pub(super) fn batches(&self, cloud: &Cloud, round: Round, period: Millis) -> Vec<Batch> {
        let (from, to, step) = window(cloud.clock.now(), round, period);
        let mut batches = Vec::new();
        for ((class, _), all) in &self.watched {
            let gauges = gauges(cloud, class, round);
            let series: Vec<Series> =
                gauges.iter().flat_map(|gauge| gauge.series).copied().collect();
            let wanted: Vec<_> =
                all.iter().filter(|(_, meter)| round == Round::Means || meter.has_peak).collect();
            let unwatched = self.unwatched.get(class).copied().unwrap_or_default();
            for some in wanted
                .chunks(cloud.provider.batch(series.len().max(1)).max(1))
                .filter(|_| !series.is_empty())
            {
                let (ids, meters) = some.iter().copied().cloned().unzip();
                let asked = Asked { meters, unwatched, series: series.clone(), from, to, step };
                batches.push(Batch { asked, ids, gauges: gauges.clone(), round });
            }
        }
        batches
    }
}

fn gauges(cloud: &Cloud, class: &str, round: Round) -> Vec<&'static Gauge> {
    let is_wanted = |metric| cloud.settings.metrics.wants(metric);
    let of_class = cloud.provider.gauges().iter().filter(|gauge| gauge.classes.contains(&class));
    match round {
        Round::Means => of_class.filter(|gauge| is_wanted(gauge.metric)).collect(),
        Round::Peaks => of_class
            .filter(|gauge| gauge.metric == names::CPU && is_wanted(names::CPU_PEAK))
            .collect(),
    }
}

/// Closed steps that cover the period. Clouds charge by series, so more points cost nothing.
fn window(now: WallTime, round: Round, period: Millis) -> (WallTime, WallTime, Millis) {
    let (span, step) = match round {
        Round::Peaks => (HOUR.times(7 * 24), HOUR),
        Round::Means if period > HOUR => (period, HOUR),
        // The last step may not have arrived yet.
        Round::Means => (period.max(MINUTES_5.times(2)), MINUTES_5),
    };
    let settled = now.minus(SETTLED);
    let to = settled.minus(Millis(settled.0.unsigned_abs() % step.0));
    (to.minus(step.times(span.0.div_ceil(step.0))), to, step)
}

impl Batch {
    /// Each metric of each resource; absent if a series of it has no points.
    pub(super) fn readings(
        &self,
        points: &Points,
    ) -> Vec<(&ResourceId, &'static str, Option<f64>)> {
        let mut readings = Vec::new();
        for (place, (id, meter)) in self.ids.iter().zip(&self.asked.meters).enumerate() {
            let mut first = 0;
            for gauge in &self.gauges {
                let each = (first..first + gauge.series.len())
                    .map(|series| self.reduce(points.get(&(place, series))?, series));
                let value =
                    each.sum::<Option<f64>>().and_then(|sum| (gauge.value)(sum, meter.capacity));
                let name = if self.round == Round::Peaks { names::CPU_PEAK } else { gauge.metric };
                readings.push((id, name, value.map(rounded).filter(|value| value.is_finite())));
                first += gauge.series.len();
            }
        }
        readings
    }

    #[expect(clippy::cast_precision_loss, reason = "a window has few points")]
    fn reduce(&self, points: &[f64], series: usize) -> Option<f64> {
        if self.round == Round::Peaks {
            return points
                .iter()
                .copied()
                .max_by(f64::total_cmp)
                .filter(|_| points.len() >= FEWEST_HOURS);
        }
        let seconds = if self.asked.series[series].is_sum {
            self.asked.step.as_duration().as_secs_f64()
        } else {
            1.0
        };
        (!points.is_empty()).then(|| points.iter().sum::<f64>() / points.len() as f64 / seconds)
    }
}
