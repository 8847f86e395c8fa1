//! The limits of a resource, where they come from, and the state of its metrics against them.

use std::cmp::Ordering;

use api_types::{
    adjustments::{LimitView, LimitsView},
    resources::details::DetailsView,
};
use model::{
    Severity,
    threshold::{Adaptive, Direction, Threshold},
};

use super::metrics::{Reader, readable_name};
use crate::{rows::dash, text::printable};

/// The limits of a fault, or of one of its subjects.
struct Entry<'a> {
    fault: &'a str,
    subject: Option<&'a str>,
    threshold: Threshold,
    is_enabled: bool,
    value: Option<f64>,
    /// Empty if the node is too old to know it.
    origin: &'a str,
}

impl<'a> Entry<'a> {
    fn of(limit: &'a LimitView, reader: &Reader<'_>) -> Self {
        let threshold = Threshold {
            warning: limit.warning,
            critical: limit.critical,
            direction: if limit.direction == "below" { Direction::Below } else { Direction::Above },
            hysteresis: limit.hysteresis,
            hold: limit.r#for,
            exhausted_within: limit.exhausted_within,
            adaptive: limit.adaptive.as_ref().map(|adaptive| Adaptive { floor: adaptive.floor }),
        };
        let is_family = limit.fault.ends_with('*');
        Self {
            fault: &limit.fault,
            subject: limit.subject.as_deref(),
            threshold,
            is_enabled: limit.enabled,
            value: if is_family { worst(&limit.fault, &threshold, reader) } else { limit.value },
            origin: &limit.origin,
        }
    }

    fn declared(fault: &'a str, threshold: Threshold, reader: &Reader<'_>) -> Self {
        let value = worst(fault, &threshold, reader);
        Self { fault, subject: None, threshold, is_enabled: true, value, origin: "" }
    }
}

/// Formats one line per limit, followed by warnings about settings that have no effect. A node of version 0.4.0 has no
/// `limits`.
pub(super) fn page(
    reader: &Reader<'_>,
    details: &DetailsView,
    limits: Option<&LimitsView>,
) -> String {
    let entries: Vec<Entry<'_>> = match limits {
        Some(view) => view.limits.iter().map(|limit| Entry::of(limit, reader)).collect(),
        None => reader.thresholds().map(|(name, one)| Entry::declared(name, one, reader)).collect(),
    };
    let lines: Vec<[String; 4]> =
        entries.iter().map(|entry| line(entry, reader, details)).collect();
    let mut page = String::new();
    let width = |n: usize| lines.iter().map(|line| line[n].chars().count()).max().unwrap_or(0);
    let [names, values, stands] = [width(0), width(1), width(2)];
    for [name, value, state, limit] in &lines {
        page.push_str(&format!("  {name:names$}  {value:values$}  {state:stands$}  {limit}\n"));
    }
    for concern in &reader.policy.concerns {
        page.push_str(&format!("  {}\n", dash(concern)));
    }
    if page.is_empty() { "  none\n".to_owned() } else { page }
}

fn line(entry: &Entry<'_>, reader: &Reader<'_>, details: &DetailsView) -> [String; 4] {
    let Entry { fault, subject, threshold, is_enabled, value, origin } = *entry;
    // The value of a rule or of a subject may be measured without being stored.
    let has_metric = subject.is_none() && reader.thresholds().any(|(name, _)| name == fault);
    let state = match value.map(|value| threshold.violated(value, None)) {
        _ if !is_enabled => "off",
        None if has_metric && reader.values(fault).next().is_none() => "not measured",
        None => "-",
        Some(None) => "fine",
        Some(Some(Severity::Warning)) => "beyond warning",
        Some(Some(Severity::Critical)) => "beyond critical",
    };
    let numbers = [value, threshold.warning, threshold.critical];
    // Format the numbers together, so that a value beyond its threshold never looks equal to it.
    let present: Vec<f64> = numbers.into_iter().flatten().collect();
    let mut texts = reader.show(fault, &present).into_iter();
    let [value, warning, critical] = numbers.map(|number| number.and_then(|_| texts.next()));
    let mut limit = format_threshold(&threshold, [warning, critical]);
    if !origin.is_empty() {
        limit = format!("{limit} (from {})", printable(origin)).trim_start().to_owned();
    }
    let name = subject
        .map_or_else(|| readable_name(details, fault), |subject| format!("{fault} {subject}"));
    [printable(&name), value.unwrap_or_else(|| "-".to_owned()), state.to_owned(), limit]
}

/// Returns the worst value of a metric or family.
fn worst(name: &str, threshold: &Threshold, reader: &Reader<'_>) -> Option<f64> {
    reader.values(name).max_by(|a, b| compare(threshold, *a, *b))
}

/// Orders values from best to worst for a threshold.
fn compare(threshold: &Threshold, a: f64, b: f64) -> Ordering {
    let by_value = match threshold.direction {
        Direction::Above => a.total_cmp(&b),
        Direction::Below => b.total_cmp(&a),
    };
    threshold.violated(a, None).cmp(&threshold.violated(b, None)).then(by_value)
}

/// Formats a threshold, such as `warning above 85 %, critical above 95 %, for 30s`.
fn format_threshold(threshold: &Threshold, [warning, critical]: [Option<String>; 2]) -> String {
    let side = match threshold.direction {
        Direction::Above => "above",
        Direction::Below => "below",
    };
    let level =
        |name: &str, limit: Option<String>| limit.map(|limit| format!("{name} {side} {limit}"));
    let adaptive = threshold.adaptive.map(|_| format!("warning {side} its usual range"));
    let forecast = threshold.exhausted_within.map(|time| format!("warning if full within {time}"));
    let levels = [forecast, adaptive, level("warning", warning), level("critical", critical)];
    let hold = (threshold.hold.0 > 0).then(|| format!("for {}", threshold.hold));
    levels.into_iter().flatten().chain(hold).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{describe::fixture::KINDS, rows::fixture};

    fn no_details() -> DetailsView {
        fixture(&json!({"tables": []}))
    }

    #[test]
    fn each_threshold_is_shown_with_the_state_of_its_metric() {
        let policy = json!({"thresholds": {
            "cpu_usage_percent": {"warning": 85.0, "critical": 95.0, "direction": "above", "hysteresis": 5.0, "for": "30s"},
            "disk_usage_percent:*": {"warning": null, "critical": 90.0, "direction": "above", "hysteresis": 0.0, "for": "0s"},
            "free_bytes": {"warning": 1_073_741_824.0_f64, "critical": null, "direction": "below", "hysteresis": 0.0, "for": "0s"},
            "gone": {"warning": 1.0, "critical": null, "direction": "above", "hysteresis": 0.0, "for": "0s"}},
            "concerns": ["thresholds.gone: never fires"]});
        let resource = json!({"check": {"host": {"node": "n1"}}, "metrics": {"cpu_usage_percent": 95.04,
            "pod_count": null, "extra": {"disk_usage_percent:_": 95.0, "disk_usage_percent:_var": 40.0,
            "free_bytes": 1_288_490_189.0_f64}}});
        assert_eq!(
            page(&Reader::of(&fixture(&resource), &fixture(&policy), KINDS), &no_details(), None),
            "  cpu_usage_percent     95.04 %  beyond critical  warning above 85 %, critical above 95 %, for 30s\n\
             \x20 disk_usage_percent:*  95 %     beyond critical  critical above 90 %\n\
             \x20 free_bytes            1.2 GiB  fine             warning below 1 GiB\n\
             \x20 gone                  -        not measured     warning above 1\n\
             \x20 thresholds.gone: never fires\n"
        );
        assert_eq!(
            page(
                &Reader::of(&fixture(&json!({})), &fixture(&json!(null)), KINDS),
                &no_details(),
                None
            ),
            "  none\n"
        );
    }

    #[test]
    fn each_limit_is_shown_with_its_origin() {
        let limits = json!({"limits": [
            {"fault": "disk_usage_percent", "subject": "/data", "warning": 95.0, "for": "1m",
                "enabled": true, "value": 90.0, "origin": "the adjustment big"},
            {"fault": "raid", "for": "0s", "enabled": false, "origin": "the adjustment quiet"}]});
        assert_eq!(
            page(
                &Reader::of(&fixture(&json!({})), &fixture(&json!(null)), KINDS),
                &no_details(),
                Some(&fixture(&limits))
            ),
            "  disk_usage_percent /data  90 %  fine  warning above 95 %, for 1m (from the adjustment big)\n\
             \x20 raid                      -     off   (from the adjustment quiet)\n"
        );
    }
}
