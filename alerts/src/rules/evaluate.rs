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

/// The metric that tells which alerts are pending or firing.
pub(super) const ALERTS: &str = "ALERTS";
/// The most queries that the templates of one alert make.
const QUERIES: usize = 10;
/// The most bytes of a label, and of an annotation.
const LONGEST: [usize; 2] = [1_024, 8_192];

/// What rules are evaluated with.
#[derive(Debug, Clone, Copy)]
pub struct Asking<'a> {
    /// The samples.
    pub store: &'a Store,
    /// What a query may take.
    pub bounds: &'a Bounds,
    /// The moment that is asked about.
    pub at: WallTime,
    /// For templates.
    pub external_labels: &'a Labels,
    /// For templates and links.
    pub external_url: &'a str,
}

/// What came of a rule.
#[derive(Debug)]
pub enum Evaluation {
    /// Series to be stored.
    Recorded(Vec<Series>),
    /// Alerts to be raised.
    Wanted(Vec<Wanted>),
}

/// The series that a rule wrote last. One that it writes no more ends at once.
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

    /// Runs a template again for each query that it turns out to make.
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
        Err(format!("it makes {QUERIES} queries or more"))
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
    /// Evaluates it. It needs a stack of [`promql::STACK`].
    ///
    /// # Errors
    /// Why there is no result; its alerts then stay as they are.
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
    /// Adds what a rule has recorded to a batch.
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

    /// The series `ALERTS` of a rule's alerts.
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
