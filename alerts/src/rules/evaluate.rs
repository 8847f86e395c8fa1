//! One evaluation of one rule.

use std::collections::{BTreeSet, HashSet};

use model::WallTime;
use promql::{Answer, Bounds, Query, Series, Steps};
use series::{Batch, Datum, STALE, Samples, Store};

use super::Rule;
use crate::{
    Alert, Labels, NAME, Wanted, labels,
    template::{Surroundings, Template, Value, fields, pairs},
};

/// Name of the metric that lists pending and firing alerts.
pub(super) const ALERTS: &str = "ALERTS";
/// Maximum number of queries made by a template of one alert.
const QUERIES: usize = 10;
/// Maximum size in bytes of a label and of an annotation.
const LONGEST: [usize; 2] = [1_024, 8_192];

/// Context for evaluating rules.
#[derive(Debug, Clone, Copy)]
pub struct Asking<'a> {
    /// The time series store.
    pub store: &'a Store,
    /// Resource limits of a query.
    pub bounds: &'a Bounds,
    /// Evaluation timestamp.
    pub at: WallTime,
    /// External labels, for templates.
    pub external_labels: &'a Labels,
    /// External URL, for templates and links.
    pub external_url: &'a str,
}

/// Result of evaluating a rule.
#[derive(Debug)]
pub enum Evaluation {
    /// Series to be stored.
    Recorded(Vec<Series>),
    /// Alerts to be raised.
    Wanted(Vec<Wanted>),
}

/// The series that a rule wrote last. A series that it stops writing gets a staleness marker.
#[derive(Debug, Default)]
pub struct Written(HashSet<series::Labels>);

impl Asking<'_> {
    pub(super) fn vector(&self, query: &Query) -> Result<Vec<Series>, String> {
        Ok(
            match promql::evaluate(self.store, query, Steps::at(self.at.0), self.bounds)
                .map_err(|why| why.to_string())?
                .answer
            {
                Answer::Vector(all) => all,
                Answer::Scalar(value) => vec![one(series::Labels::default(), value)],
                Answer::Text(_) | Answer::Matrix(_) => Vec::new(),
            },
        )
    }

    /// Renders a template, rerunning it after each query that it makes.
    fn expand(
        &self,
        template: &Template,
        data: &Value,
        around: &mut Surroundings,
    ) -> Result<String, String> {
        for _ in 0..QUERIES {
            let text = template.render(data, around);
            let Some(asked) = around.asked.take() else { return text };
            let found = self.vector(&Query::parse(&asked).map_err(|why| why.to_string())?)?;
            let samples = found.iter().map(|one| {
                fields([
                    ("Labels", pairs(&labels(one.labels.iter()))),
                    ("Value", Value::Float(value(one))),
                ])
            });
            around.answers.insert(asked, samples.collect::<Vec<_>>().into());
        }
        Err(format!("the template makes {QUERIES} queries or more"))
    }
}

fn one(labels: series::Labels, value: f64) -> Series {
    Series {
        labels,
        samples: Samples { times: vec![0], values: vec![value], ..Samples::default() },
    }
}

pub(super) fn value(series: &Series) -> f64 {
    series.samples.values.first().copied().unwrap_or_default()
}

impl Rule {
    /// Evaluates the rule. Needs a stack of [`promql::STACK`].
    ///
    /// # Errors
    ///
    /// Fails if the query fails, a limit is exceeded or labels collide. The rule's alerts then stay unchanged.
    pub fn evaluate(&self, asking: &Asking<'_>) -> Result<Evaluation, String> {
        let mut found = asking.vector(&self.query)?;
        let most = if self.is_alert { self.limit.min(crate::MOST_ALERTS) } else { self.limit };
        if found.len() > most {
            return Err(format!("exceeded limit of {most} with {} series", found.len()));
        }
        let clash = || {
            "vector contains metrics with the same labelset after applying rule labels".to_owned()
        };
        if self.is_alert {
            let mut around = Surroundings::new(asking.at, asking.external_url);
            let is_in_time = || std::time::Instant::now() < asking.bounds.deadline;
            let wanted = found
                .iter()
                .map(|series| is_in_time().then(|| self.want(series, asking, &mut around)));
            let wanted = wanted.collect::<Option<Vec<_>>>().ok_or("its templates take too long")?;
            let distinct: BTreeSet<_> = wanted.iter().map(|one| &one.labels).collect();
            return if distinct.len() == wanted.len() {
                Ok(Evaluation::Wanted(wanted))
            } else {
                Err(clash())
            };
        }
        for series in &mut found {
            let own = self
                .labels
                .iter()
                .map(|(name, value)| (&**name, &**value))
                .chain([(series::NAME, &*self.name)]);
            series.labels = series::Labels::of(series.labels.iter().chain(own));
        }
        let distinct: HashSet<_> = found.iter().map(|one| &one.labels).collect();
        if distinct.len() == found.len() { Ok(Evaluation::Recorded(found)) } else { Err(clash()) }
    }

    fn want(&self, series: &Series, asking: &Asking<'_>, around: &mut Surroundings) -> Wanted {
        let mut own = labels(series.labels.iter());
        let data = fields([
            ("Labels", pairs(&own)),
            ("Value", Value::Float(value(series))),
            ("ExternalLabels", pairs(asking.external_labels)),
            ("ExternalURL", asking.external_url.into()),
        ]);
        let [added, annotations] = [0, 1].map(|which| {
            let one = |(name, template): &(String, Template)| {
                let mut text = asking
                    .expand(template, &data, around)
                    .unwrap_or_else(|why| format!("<error expanding template: {why}>"));
                text.truncate(text.floor_char_boundary(LONGEST[which]));
                (name.clone(), text)
            };
            self.templates[which].iter().map(one).collect::<Labels>()
        });
        own.insert(NAME.to_owned(), self.name.clone());
        // Without the rule's own labels, so that editing them does not resolve the alert.
        let subject = Some(crate::Fingerprint::of(&own));
        own.remove(series::NAME);
        Wanted {
            subject,
            labels: labels(
                own.into_iter().chain(added).chain([(NAME.to_owned(), self.name.clone())]),
            ),
            annotations,
            value: promql::text(value(series)),
            link: format!(
                "{}/ui/explore?expr={}",
                asking.external_url,
                gotmpl::url_encode(&self.expr)
            ),
            hold: self.hold,
            ..Wanted::default()
        }
    }
}

impl Written {
    /// Adds a rule's output to a batch, with staleness markers for series that have disappeared.
    pub fn record(&mut self, all: Vec<Series>, at: WallTime, batch: &mut Batch) {
        let former = std::mem::take(&mut self.0);
        for Series { labels, samples } in all {
            samples.values.iter().for_each(|value| batch.push_float(&labels, at.0, *value));
            for (_, histogram) in samples.histograms {
                batch.push(
                    labels.lend(),
                    at.0,
                    &Datum::Histogram(Box::new(std::sync::Arc::unwrap_or_clone(histogram))),
                );
            }
            self.0.insert(labels);
        }
        former.difference(&self.0).for_each(|gone| batch.push_float(gone, at.0, STALE));
    }

    /// Returns the `ALERTS` series for a rule's alerts.
    pub fn states<'a>(alerts: impl Iterator<Item = &'a Alert>) -> Vec<Series> {
        let series = |alert: &Alert| {
            let own = alert.labels.iter().map(|(name, value)| (&**name, &**value));
            one(
                series::Labels::of(
                    own.chain([(series::NAME, ALERTS), ("alertstate", alert.state())]),
                ),
                1.0,
            )
        };
        alerts.filter(|alert| alert.active.is_some()).map(series).collect()
    }
}
