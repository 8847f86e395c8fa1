//! Service level objectives, and how fast their budget burns (Google's SRE workbook, "Alerting on SLOs").

use model::{
    Millis, Resource, ResourceType, WallTime,
    decode::{Fields, duration, number, word},
    selector::Selector,
    uptime::{LONGEST, Span, Tally},
};

use crate::{Labels, NAME, Wanted, decode_labels, labels};

const MINUTE: Millis = Millis::from_secs(60);
/// The severity, the long and the short window in minutes, and the share of the budget that the long one may take.
const WINDOWS: [(&str, u64, u64, f64); 3] =
    [("critical", 60, 5, 0.02), ("critical", 360, 30, 0.05), ("warning", 4_320, 360, 0.1)];
/// One failed check a minute would burn 16.7 times the budget of 99.9 %.
const LEAST_CHECKS: u64 = 3;

/// How much of a period some resources are to be up.
#[derive(Debug, Clone)]
pub struct Objective {
    /// Its name.
    pub name: String,
    /// From 0 to 1.
    pub target: f64,
    /// The period, which ends now.
    pub period: Millis,
    /// The share of the time in WARNING that counts as down.
    pub degraded: f64,
    selector: Selector,
    resource_type: Option<ResourceType>,
    labels: Labels,
}

/// The sums of an objective's resources over each window.
#[derive(Debug, Clone, Default)]
pub struct Burn {
    windows: [(Tally, Tally); 3],
    /// The longest interval of a resource that was down.
    interval: Millis,
}

impl Objective {
    /// How far back [`Objective::burning`] looks.
    pub const LOOKS_BACK: Millis = MINUTE.times(4_320);

    /// Reads one.
    pub fn decode(fields: &mut Fields<'_>) -> Option<Self> {
        let percent = |least: f64, most: f64| {
            move |value: &serde_json::Value| {
                let found = number(value)?;
                if (least..=most).contains(&found) {
                    Ok(found / 100.0)
                } else {
                    Err(format!("expected a number from {least} to {most}"))
                }
            }
        };
        let (name, target) = (
            fields.required("name", word),
            fields.required("target_percent", percent(50.0, 99.9999)),
        );
        let selector = fields.optional("selector", |text| {
            word(text)?.parse::<Selector>().map_err(|why| why.to_string())
        });
        let resource_type = fields.optional("resource_type", |text| {
            word(text)?.parse::<ResourceType>().map_err(|why| why.to_string())
        });
        let period = fields
            .optional("period", duration(MINUTE.times(7 * 1_440), LONGEST))
            .unwrap_or(MINUTE.times(30 * 1_440));
        let degraded = fields.optional("warning_percent", percent(0.0, 100.0)).unwrap_or(0.0);
        let labels = fields.optional("labels", decode_labels).unwrap_or_default();
        Some(Self {
            name: name?,
            target: target?,
            period,
            degraded,
            selector: selector.unwrap_or_default(),
            resource_type,
            labels,
        })
    }

    /// Whether it is about a resource.
    #[must_use]
    pub fn covers(&self, resource: &Resource) -> bool {
        self.resource_type.is_none_or(|wanted| wanted == resource.spec.resource_type)
            && self.selector.matches(&resource.spec.labels)
    }

    /// The alert for the first pair of windows in which the budget burns too fast.
    #[must_use]
    pub fn burning(&self, burn: &Burn) -> Option<Wanted> {
        let rate = |tally: &Tally| {
            tally.availability(self.degraded).map_or(0.0, |up| (1.0 - up) / (1.0 - self.target))
        };
        WINDOWS.iter().zip(&burn.windows).find_map(
            |((severity, minutes, _, share), (long, short))| {
                let window = MINUTE.times(*minutes);
                // With a low target even a full outage would not reach the usual rate.
                let most =
                    (share * self.period.0 as f64 / window.0 as f64).min(0.9 / (1.0 - self.target));
                let is_enough =
                    long.lost(self.degraded) >= burn.interval.times(LEAST_CHECKS).0 as f64;
                let summary = format!(
                    "{} spends its error budget {:.1} times too fast over {window}",
                    self.name,
                    rate(long)
                );
                let own = [
                    (NAME, "BellwetherErrorBudgetBurn"),
                    ("objective", &self.name),
                    ("service", &self.name),
                    ("severity", severity),
                ];
                (is_enough && rate(long) > most && rate(short) > most).then(|| Wanted {
                    subject: Some(crate::Fingerprint::of(&labels(own))),
                    labels: labels(
                        own.into_iter()
                            .chain(self.labels.iter().map(|(name, value)| (&**name, &**value))),
                    ),
                    annotations: labels([("summary", summary)]),
                    ..Wanted::default()
                })
            },
        )
    }
}

impl Burn {
    /// Adds the timeline of a resource that is checked so often.
    pub fn add(&mut self, spans: &[Span], interval: Millis, now: WallTime) {
        for ((_, long, short, _), sums) in WINDOWS.iter().zip(&mut self.windows) {
            let [long, short] =
                [long, short].map(|minutes| Tally::of(spans, now.minus(MINUTE.times(*minutes))));
            if long.down + long.degraded > 0 {
                self.interval = self.interval.max(interval);
            }
            sums.0 += long;
            sums.1 += short;
        }
    }
}

#[cfg(test)]
mod tests {
    use model::{HealthStatus, decode::Problems};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_budget_burns_if_both_windows_say_so_and_not_by_one_failed_check() {
        let (document, problems) =
            (json!({"name": "shop", "target_percent": 99.9}), Problems::default());
        let objective =
            Objective::decode(&mut Fields::new(&document, "", &problems).unwrap()).unwrap();
        let now = WallTime(Objective::LOOKS_BACK.0.cast_signed());
        let severity = |began: u64, ended: u64| {
            let [began, ended] = [began, ended].map(|minutes| now.minus(MINUTE.times(minutes)));
            let spans = [
                (WallTime(0)..began, HealthStatus::Healthy),
                (began..ended, HealthStatus::Critical),
                (ended..now, HealthStatus::Healthy),
            ];
            let mut burn = Burn::default();
            burn.add(
                &spans.map(|(time, status)| Span { time, status, reason: String::new() }),
                MINUTE,
                now,
            );
            objective.burning(&burn).map(|wanted| wanted.labels["severity"].clone())
        };
        assert_eq!(severity(1, 0), None);
        assert_eq!(severity(3, 0).as_deref(), Some("critical"));
        assert_eq!(severity(50, 40).as_deref(), Some("warning"));
        assert_eq!(severity(500, 400), None);
    }
}
