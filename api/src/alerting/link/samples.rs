//! Reads the values that an alert is about: those of its rule, or a metric of its resource.

use alerts::{
    Alert, HEALTH_ALERT_NAME, NAME,
    rules::{Group, Rule},
};
use history::QueryContext;
use model::{Millis, Resource, WallTime, fault::OpenFault, metrics::item_name};
use pager::Pager;
use promql::{Query, QueryValue, Steps};

use super::chart::Chart;
use crate::{resources::Span, state::ApiState};

/// Time before the alert that is shown for comparison.
const LEAD: Millis = Millis::from_secs(3_600);
const MAX_RANGE: Millis = Millis::from_secs(24 * 3_600);
const STEPS: i64 = 240;
/// The metrics that describe a check whose fault names none: a log's matches, or a response time.
const MAIN_METRICS: [&str; 4] = ["matches", "duration_ms", "rtt_avg_ms", "latency_ms"];
/// Maximum number of places at which a query is tried to be split.
const MAX_SPLITS: usize = 10;

/// Returns `None` if there are no values that the caller may see. `resource` must be in the caller's scope.
pub(super) async fn chart(
    api: &ApiState,
    pager: &Pager,
    alert: &Alert,
    resource: Option<&Resource>,
) -> Option<Chart> {
    let now = api.shards().now();
    let (since, _) = alert.times();
    let from = since.min(now).minus(LEAD).max(now.minus(MAX_RANGE));
    let step = (now.0 - from.0) / STEPS;
    let steps = Steps { start: now.0 - STEPS * step, end: now.0, step };
    let empty = Chart { since, now, step, ..Chart::default() };
    if alert.label(NAME) == HEALTH_ALERT_NAME {
        of_resource(api, resource?, steps, &empty).await
    } else {
        of_rule(api, pager, alert, steps, empty).await
    }
}

async fn of_resource(api: &ApiState, row: &Resource, steps: Steps, empty: &Chart) -> Option<Chart> {
    let series = Span::of_steps(steps).of(api, row).await.ok()?.series;
    let faults = row.faults();
    let of_fault = |fault: &OpenFault| {
        let item = fault.subject.as_ref().map(|subject| item_name(&fault.code, subject));
        let points = item.and_then(|item| series.get(&item)).or_else(|| series.get(&fault.code))?;
        let metric = fault.code.clone();
        Some((
            points,
            Chart { metric, subject: fault.subject.clone(), limit: fault.limit, ..empty.clone() },
        ))
    };
    let of_metric =
        |name: &str| Some((series.get(name)?, Chart { metric: name.to_owned(), ..empty.clone() }));
    let (points, chart) = faults
        .iter()
        .find_map(of_fault)
        .or_else(|| MAIN_METRICS.into_iter().find_map(of_metric))?;
    let points = points.iter().filter_map(|(seconds, value)| {
        Some((WallTime((seconds.as_f64()? * 1_000.0).round() as i64), *value))
    });
    Some(Chart { points: points.collect(), ..chart })
}

async fn of_rule(
    api: &ApiState,
    pager: &Pager,
    alert: &Alert,
    steps: Steps,
    empty: Chart,
) -> Option<Chart> {
    let settings = pager.settings();
    let (group, rule) = find_rule(&settings.rules, alert)?;
    let own = api.caller().scope().team();
    let scope = if own.contains(&group.scope) { group.scope.clone() } else { own.clone() };
    let text = rule.expr.clone();
    // The threads for queries have the stack that the parser needs.
    let read = move |mut context: QueryContext<'_>| {
        context.bounds.scope = scope;
        let (values, limit) = split_limit(&text);
        context.for_display().query(values, steps).ok().map(|result| (result.value, limit))
    };
    let history = api.hooks().history.as_ref()?;
    let (value, limit) =
        history.query_within(&own, api.limits().write_timeout(), read).await.ok()??;
    let QueryValue::Matrix(all) = value else { return None };
    // The rule replaces some labels of a series, and drops its name.
    let is_own = |name: &str, value: &str| {
        name == "__name__"
            || name == NAME
            || rule.labels.contains_key(name)
            || alert.label(name) == value
    };
    let series =
        all.iter().find(|one| one.labels.iter().all(|(name, value)| is_own(name, value)))?;
    let points = series.samples.floats().filter(|(_, value)| value.is_finite());
    let points = points.map(|(time, value)| (WallTime(time), value)).collect();
    Some(Chart { metric: rule.name.clone(), limit, points, ..empty })
}

/// Returns the PromQL rule that raises an alert.
fn find_rule<'a>(groups: &'a [Group], alert: &Alert) -> Option<(&'a Group, &'a Rule)> {
    groups.iter().filter(|group| group.logs.is_none()).find_map(|group| {
        Some((group, group.rules.iter().find(|rule| rule.origin == alert.origin)?))
    })
}

/// Splits `errors > 5` into the query for the values and the limit. The whole query has no values while all is well.
fn split_limit(text: &str) -> (&str, Option<f64>) {
    let Some((operator, limit)) = Query::parse(text).ok().and_then(|query| query.limit()) else {
        return (text, None);
    };
    // Before an operator in parentheses, in a string or in a selector, there is no complete query.
    let mut starts =
        text.match_indices(operator.as_str()).take(MAX_SPLITS).map(|(at, _)| &text[..at]);
    let values = starts.find(|start| Query::parse(start).is_ok_and(|query| !query.is_scalar()));
    (values.unwrap_or(text), Some(limit))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_is_split_from_the_outermost_comparison() {
        for (text, expected) in [
            ("errors > 5", ("errors ", Some(5.0))),
            ("sum(a > 0) > 5 and b > 2", ("sum(a > 0) ", Some(5.0))),
            (r#"up{job!="a"} != 1"#, (r#"up{job!="a"} "#, Some(1.0))),
            ("a > 1 or b > 2", ("a > 1 or b > 2", None)),
        ] {
            assert_eq!(split_limit(text), expected, "{text}");
        }
    }
}
