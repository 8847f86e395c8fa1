//! Evaluates a group whose rules query a log store.
//!
//! Invariant: a failure of the store resolves no alert, not even one on a series that such a rule records.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use alerts::{
    DesiredAlert, Dispatcher, Fingerprint, NAME, OwnProblem, Scope,
    rules::{Evaluation, Group, Rule, RuleContext},
};
use futures_util::{StreamExt, stream};
use history::{LogQuery, LogStore};
use logquery::{Error, Source};
use model::{WallTime, fault::FAULT_RULES};
use tokio::time::Instant;

use super::{
    Evaluations,
    group::{Evaluator, Failure, MIN_TIMEOUT, TEMPLATE_TIMEOUT, Tick},
};
use crate::{Owned, Settings, external_store::Outage, leader_state::LeaderState};

/// A quarter of a store's slots, so that a slow group leaves some to the others.
const MAX_CONCURRENT_RULES: usize = 4;
const STORE_LABEL: &str = "log_store";
/// The labels that describe a failure, in the alert and in its copies.
const OWN_LABELS: [&str; 3] = [NAME, "severity", STORE_LABEL];

impl Evaluator<'_> {
    pub(super) async fn evaluate_logs(&self, source: &Source, tick: &Tick) {
        let began = Instant::now();
        let rules = stream::iter(0..self.group.rules.len());
        rules
            .for_each_concurrent(MAX_CONCURRENT_RULES, |index| {
                self.evaluate_log_rule(source, index, tick)
            })
            .await;
        if let Some(all) = self.leader.evaluations().lock().as_mut() {
            all.groups.insert(self.number, (tick.timestamp, began.elapsed().as_secs_f64()));
        }
    }

    async fn evaluate_log_rule(&self, source: &Source, index: usize, tick: &Tick) {
        let at = tick.timestamp.minus(self.group.query_offset.unwrap_or_default());
        let outcome = self.count_lines(source, index, at).await;
        let is_available = !matches!(outcome, Err(Failure::Paused(_)));
        let mut tick = tick.clone();
        if let Some(all) = self.leader.evaluations().lock().as_mut() {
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
        if let Some(all) = self.leader.evaluations().lock().as_ref() {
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

/// A rule group that waits for its store.
struct PausedGroup {
    store: String,
    scope: Scope,
    summary: String,
}

impl PausedGroup {
    fn alert(&self, settings: &Settings) -> DesiredAlert {
        let about = [(STORE_LABEL, self.store.as_str())];
        settings.self_alert(OwnProblem::LogStoreFailing, &about, self.summary.clone())
    }
}

/// Returns one alert for each store that fails, however many rules it pauses, and copies for their teams.
pub(crate) fn failing_log_stores(
    leader: &LeaderState,
    settings: &Settings,
    evaluations: &Evaluations,
) -> Vec<DesiredAlert> {
    let failure = |group: &Group| {
        let source = group.logs.as_ref()?;
        let rule = group.rules.iter().find(|rule| evaluations.paused.contains(&rule.origin))?;
        let stores = leader.shared.history.log_stores(&group.scope);
        let store = LogStore::select(&stores, source, &group.scope).ok()?.name.clone();
        let reason = evaluations.errors.get(&rule.origin)?;
        let summary = format!("the log store {store} fails, so the rule {} is {reason}", rule.name);
        Some(PausedGroup { store, scope: group.scope.clone(), summary })
    };
    let paused: Vec<_> = settings.rules.iter().filter_map(failure).collect();
    let by_store: BTreeMap<_, _> = paused.iter().map(|group| (&group.store, group)).collect();
    let mut all: Vec<_> = by_store.into_values().map(|group| group.alert(settings)).collect();
    if leader.shared.shards.rules_version() >= FAULT_RULES {
        all.extend(copies_for_owners(&paused, settings, &leader.dispatcher.lock()));
    }
    all
}

/// Returns one copy for each store and team. It names only a rule of that team.
fn copies_for_owners(
    paused: &[PausedGroup],
    settings: &Settings,
    dispatcher: &Dispatcher,
) -> Vec<DesiredAlert> {
    let mut copies = BTreeMap::new();
    for group in paused {
        let owned = Owned::Scoped(group.scope.clone());
        let mut identity = settings.owner_of(&owned);
        identity.insert(STORE_LABEL.to_owned(), group.store.clone());
        // Copies of one subject would replace each other.
        let subject = Some(Fingerprint::of(&identity));
        let original = DesiredAlert { subject, ..group.alert(settings) };
        let copy = settings.copy_unless_covered(&original, &owned, &OWN_LABELS, dispatcher);
        copies.extend(copy.map(|copy| (identity, copy)));
    }
    copies.into_values().collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_team_with_a_paused_rule_gets_one_copy_that_names_its_own() {
        let receiver = |name: &str, scope: Option<&str>| {
            let webhook = json!({"url": format!("http://127.0.0.1/{name}")});
            json!({"name": name, "scope": scope, "webhook_configs": [webhook]})
        };
        let settings = Settings::of_section(&json!({"receivers": [
            receiver("all", None),
            receiver("shop", Some("team=shop")),
            receiver("bank", Some("team=bank")),
        ]}));
        let paused =
            ["", "team=shop", "team=shop", "team=bank", "team=without-receiver"].map(|scope| {
                PausedGroup {
                    store: "loki".to_owned(),
                    scope: scope.parse().unwrap(),
                    summary: format!("a rule of {scope}"),
                }
            });

        let copies = copies_for_owners(&paused, &settings, &Dispatcher::default());

        let teams: Vec<_> = copies.iter().map(|copy| copy.labels["team"].as_str()).collect();
        assert_eq!(teams, ["bank", "shop"]);
        assert_eq!(copies[0].annotations["summary"], "a rule of team=bank");
        assert_ne!(copies[0].subject, copies[1].subject);
    }
}
