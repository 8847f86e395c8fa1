//! Finds the owner of an exporter's capacity, whose query drops labels such as `team`.
//!
//! Invariant: a forecast is in a scope only if all series behind it have been, throughout its history.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
};

use promql::{Error, Series};
use series::{Labels, NAME, Scope};

use super::Exported;
use crate::{
    models::{Key, Models, key_of},
    reader::Reader,
};

/// The labels of the series behind a forecast.
#[derive(Clone)]
pub(crate) struct Origin {
    /// Those that all of them have.
    pub(crate) common: Labels,
    /// Those in which they differ, each with one of its values.
    mixed: Labels,
}

impl Origin {
    pub(crate) fn of(labels: &Labels) -> Self {
        Self { common: labels.clone(), mixed: Labels::default() }
    }

    pub(crate) fn is_in(&self, scope: &Scope) -> bool {
        scope.includes(|name| self.common.get(name))
            && scope.matchers().iter().all(|matcher| self.mixed.get(&matcher.name).is_empty())
    }

    fn add(&mut self, labels: &Labels) {
        let both = self.common.iter().chain(labels.iter());
        let different = both.filter(|(name, _)| self.common.get(name) != labels.get(name));
        self.mixed = Labels::of(different.chain(self.mixed.iter()));
        self.common = self.common.filter(|name| self.mixed.get(name).is_empty());
    }
}

/// The origins of one query's forecasts.
#[derive(Default)]
pub(crate) struct Origins {
    all: HashMap<Key, Origin>,
    /// The reason why the series of some period are unknown, and so are all origins.
    pub(crate) error: Option<String>,
}

impl Origins {
    pub(crate) fn get(&self, key: Key) -> Option<Origin> {
        self.all.get(&key).filter(|_| self.error.is_none()).cloned()
    }

    pub(crate) fn retain(&mut self, models: &Models) {
        self.all.retain(|key, _| models.contains_key(key));
    }

    /// Adds the series behind the results of a period. Fails only while the external store does.
    pub(crate) fn add(
        &mut self,
        reader: &Reader<'_>,
        exported: &Exported,
        results: &[Series],
        period: &Range<i64>,
    ) -> Result<(), String> {
        // The requests of a cluster come from all of its pods.
        if results.is_empty() || exported.kind == "requests" || self.error.is_some() {
            return Ok(());
        }
        let grouping: HashSet<&str> =
            results.iter().flat_map(|one| one.labels.iter()).map(|(name, _)| name).collect();
        for expr in [exported.used].into_iter().chain(exported.limit) {
            match reader.first_operand(expr, period) {
                Ok(sources) => {
                    for source in sources {
                        let source = source.with(NAME, exported.name);
                        let key = key_of(&source.filter(|name| grouping.contains(name)));
                        self.all.entry(key).or_insert_with(|| Origin::of(&source)).add(&source);
                    }
                }
                Err(Error::Unavailable(reason)) => return Err(reason),
                Err(error) => self.error = Some(format!("teams cannot see its forecasts: {error}")),
            }
        }
        Ok(())
    }
}
