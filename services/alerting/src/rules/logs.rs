//! Evaluates a group whose rules query a log store.
//!
//! Invariant: a failure of the store resolves no alert, not even one on a series that such a rule records.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use alerts::{
    DesiredAlert, OwnProblem,
    rules::{Evaluation, Group, Rule, RuleContext},
};
use futures_util::{StreamExt, stream};
use history::{LogQuery, LogStore};
use logquery::{Error, Source};
use model::WallTime;
use tokio::time::Instant;

use super::{
    Evaluations,
    group::{Evaluator, Failure, MIN_TIMEOUT, TEMPLATE_TIMEOUT, Tick},
};
use crate::{Settings, Shared, external_store::Outage};

/// A quarter of a store's slots, so that a slow group leaves some to the others.
const MAX_CONCURRENT_RULES: usize = 4;

impl Evaluator<'_> {
    pub(super) async fn evaluate_logs(&self, source: &Source, tick: &Tick) {
        let began = Instant::now();
        let rules = stream::iter(0..self.group.rules.len());
        rules
            .for_each_concurrent(MAX_CONCURRENT_RULES, |index| {
                self.evaluate_log_rule(source, index, tick)
            })
            .await;
        if let Some(all) = self.leader.shared.evaluations.lock().as_mut() {
            all.groups.insert(self.number, (tick.timestamp, began.elapsed().as_secs_f64()));
        }
    }

    async fn evaluate_log_rule(&self, source: &Source, index: usize, tick: &Tick) {
        let at = tick.timestamp.minus(self.group.query_offset.unwrap_or_default());
        let outcome = self.count_lines(source, index, at).await;
        let is_available = !matches!(outcome, Err(Failure::Paused(_)));
        let mut tick = tick.clone();
        if let Some(all) = self.leader.shared.evaluations.lock().as_mut() {
            // After an outage, the store lacks the lines that their senders still have to retry.
            let origin = &self.group.rules[index].origin;
            let outage = Outage::after(all.log_outages.remove(origin), is_available, at);
            all.log_outages.extend(outage.map(|outage| (origin.clone(), outage)));
            tick.is_held |= outage.is_some();
        }
        self.apply(&[index], vec![outcome], &tick, at).await;
    }

    async fn count_lines(
        &self,
        source: &Source,
        index: usize,
        at: WallTime,
    ) -> Result<Evaluation, Failure> {
        let history = &self.leader.shared.history;
        let scope = &self.group.scope;
        let rule = &self.group.rules[index];
        // An alert must still have the labels of its group.
        let shortage = source.dialect.shortage(&rule.expr).filter(|shortage| {
            rule.is_alert && !shortage.by.iter().any(|name| rule.labels.contains_key(name))
        });
        let expr = shortage.as_ref().map_or(&rule.expr, |shortage| &shortage.query);
        let query = LogQuery {
            store: LogStore::select(&history.log_stores(scope), source, scope)
                .map_err(Failure::Rule)?,
            selection: expr.clone().into(),
            scope: scope.clone(),
            user: None,
            from: at.minus(self.interval),
            to: at,
        };
        let mut counts = history.log_counts(query).await.map_err(|error| match error {
            Error::Query(reason) => Failure::Rule(reason),
            Error::Store(reason) => Failure::Paused(reason),
        })?;
        if let Some(shortage) = &shortage {
            let dispatcher = self.leader.dispatcher.lock();
            let firing = dispatcher.alerts_of(&rule.origin).filter(|alert| alert.is_firing());
            let labels = firing.map(|alert| &alert.labels);
            counts = self.silent_groups[index].lock().select(shortage, counts, labels, at);
        }
        let settings = Arc::clone(self.settings);
        let number = self.number;
        // Templates may query metrics.
        let evaluation = history.query(MIN_TIMEOUT, move |context| {
            let store = context.with_store_timeout(TEMPLATE_TIMEOUT);
            let context = RuleContext {
                store: &store,
                bounds: &store.bounds,
                at,
                external_labels: &settings.external_labels,
                external_url: &settings.external_url,
            };
            settings.rules[number].rules[index].evaluate_counts(counts, &context)
        });
        evaluation.await.map_err(|reason| reason.0).flatten().map_err(Failure::Rule)
    }

    /// Returns the origins of this group's rules that read, also through other rules, what a failing log rule records.
    pub(super) fn rules_without_counts(&self) -> BTreeSet<String> {
        // A team's rule must not hold the alerts of others.
        let recording = |on_logs: bool| -> Vec<&Rule> {
            let groups = self.settings.rules.iter().filter(|group| {
                group.logs.is_some() == on_logs && group.scope.contains(&self.group.scope)
            });
            groups.flat_map(|group| &group.rules).filter(|rule| !rule.is_alert).collect()
        };
        let mut failing = recording(true);
        if let Some(all) = self.leader.shared.evaluations.lock().as_ref() {
            failing.retain(|rule| {
                all.errors.contains_key(&rule.origin) || all.log_outages.contains_key(&rule.origin)
            });
        }
        let mut others = if failing.is_empty() { Vec::new() } else { recording(false) };
        let mut origins = BTreeSet::new();
        while let Some(rule) = failing.pop() {
            let readers = self.group.rules.iter().filter(|reader| reader.depends_on(rule));
            origins.extend(readers.map(|reader| reader.origin.clone()));
            failing.extend(others.extract_if(.., |other| other.depends_on(rule)));
        }
        origins
    }
}

/// Returns one alert for each store that fails, however many rules it pauses.
pub(crate) fn failing_log_stores(
    shared: &Shared,
    settings: &Settings,
    evaluations: &Evaluations,
) -> Vec<DesiredAlert> {
    let failure = |group: &Group| {
        let source = group.logs.as_ref()?;
        let rule = group.rules.iter().find(|rule| evaluations.paused.contains(&rule.origin))?;
        let stores = shared.history.log_stores(&group.scope);
        let name = LogStore::select(&stores, source, &group.scope).ok()?.name.clone();
        let reason = evaluations.errors.get(&rule.origin)?;
        let summary = format!("the log store {name} fails, so the rule {} is {reason}", rule.name);
        let about = [("log_store", name.as_str())];
        let alert = settings.self_alert(OwnProblem::LogStoreFailing, &about, summary);
        Some((name, alert))
    };
    let by_store: BTreeMap<_, _> = settings.rules.iter().filter_map(failure).collect();
    by_store.into_values().collect()
}
