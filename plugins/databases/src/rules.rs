//! Named health rules: their default limits, the `rules` key that changes them, and their evaluation.

use std::{cmp::Reverse, collections::BTreeMap};

use model::{
    Millis, Severity, WallTime, decode,
    kind::{CustomType, KeyProblems, ValueType},
    observation::Fault,
    outcome::sanitize,
};
use serde_json::{Map, Value, json};

/// The limit that turns a level off.
const NEVER: &str = "never";
const LEVELS: [&str; 2] = ["warning", "critical"];
const MAX_DURATION: Millis = Millis::from_secs(366 * 86_400);

/// The unit of a rule's value and limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unit {
    Percent,
    /// Seconds; limits are written as durations.
    Duration,
    Bytes,
    Count,
}

/// A rule: it fails when a value reaches a limit. Declare it with [`rules!`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Rule {
    pub(crate) name: &'static str,
    pub(crate) unit: Unit,
    /// The default limits for WARNING and CRITICAL, as users write them.
    pub(crate) defaults: [&'static str; 2],
}

/// Declares a constant for each rule, `RULES` with all of them, and the key `RULES_KEY`. The rule
/// [`crate::topology::TWO_PRIMARIES`] comes first, and [`crate::replicas::MISSING`] last.
macro_rules! rules {
    ($($constant:ident = $name:literal, $unit:ident, $warning:literal, $critical:literal, $about:literal;)*) => {
        $(pub(super) const $constant: $crate::rules::Rule = $crate::rules::Rule {
            name: $name,
            unit: $crate::rules::Unit::$unit,
            defaults: [$warning, $critical],
        };)*

        pub(super) const RULES: &[$crate::rules::Rule] =
            &[$crate::topology::TWO_PRIMARIES, $($constant,)* $crate::replicas::MISSING];

        pub(super) const RULES_KEY: model::kind::Key = model::kind::Key::new(
            "rules",
            model::kind::ValueType::Object(&[
                $crate::topology::TWO_PRIMARIES_KEY,
                $(model::kind::Key::new(
                    $name,
                    $crate::rules::LIMITS,
                    concat!($about, " WARNING: ", $warning, ". CRITICAL: ", $critical, "."),
                ),)*
                $crate::replicas::MISSING_KEY,
            ]),
            "Changes to the health rules: `false` turns one off, and `{ warning: 70, critical: never }` sets its limits.",
        );
    };
}
pub(crate) use rules;

/// The value of one rule in `rules`. [`validate`] checks the limits, because their syntax depends on the rule.
pub(crate) const LIMITS: ValueType = ValueType::Custom(&CustomType {
    read: |value| match value {
        Value::Bool(_) => Ok(value.clone()),
        Value::Object(levels) if levels.keys().all(|key| LEVELS.contains(&key.as_str())) => {
            Ok(value.clone())
        }
        _ => Err("expected `false`, or an object with `warning`, `critical` or both".to_owned()),
    },
    schema: || {
        let limit = json!({"type": ["number", "string", "boolean"]});
        json!({
            "title": "false or limits",
            "type": ["object", "boolean"],
            "properties": {"warning": limit, "critical": limit},
            "additionalProperties": false,
        })
    },
});

impl Unit {
    /// Parses a limit; `None` turns its level off.
    fn parse(self, value: &Value) -> Result<Option<f64>, String> {
        if *value == NEVER || *value == false {
            return Ok(None);
        }
        let number = || {
            let text = value.as_str().map(|text| text.trim_end_matches('%').trim_end());
            value.as_f64().or_else(|| text?.parse().ok())
        };
        let limit = match self {
            Self::Duration => {
                decode::duration(Millis(0), MAX_DURATION)(value)?.as_duration().as_secs_f64()
            }
            Self::Bytes => decode::size(0, u64::MAX)(value)? as f64,
            Self::Percent => number()
                .filter(|percent| (0.0..=100.0).contains(percent))
                .ok_or("expected a percentage from 0 to 100, or `never`")?,
            Self::Count => number()
                .filter(|count| count.is_finite() && *count >= 0.0)
                .ok_or("expected a number of at least 0, or `never`")?,
        };
        Ok(Some(limit))
    }
}

impl Rule {
    /// Returns the limits for WARNING and CRITICAL, given the rule's value in `rules`.
    fn limits(&self, declared: &Value) -> Result<[Option<f64>; 2], String> {
        if *declared == false {
            return Ok([None, None]);
        }
        let limit = |n: usize| {
            let default = Value::from(self.defaults[n]);
            let written = declared.get(LEVELS[n]).unwrap_or(&default);
            self.unit.parse(written).map_err(|detail| format!("`{}`: {detail}", LEVELS[n]))
        };
        match [limit(0)?, limit(1)?] {
            // The default CRITICAL limit would hide the raised WARNING limit, and page where the user wants less.
            [Some(warning), Some(critical)]
                if warning > critical && declared.get("warning").is_some() =>
            {
                let written = declared.get("critical").map(Value::to_string);
                let critical = written.unwrap_or_else(|| self.defaults[1].to_owned());
                Err(format!(
                    "`warning` is above `critical` ({critical}); raise that, or set it to `never`"
                ))
            }
            limits => Ok(limits),
        }
    }
}

/// Reports the invalid limits in a check's `rules`.
pub(crate) fn validate(rules: &[Rule], declared: Option<&Value>, found: &mut KeyProblems) {
    for rule in rules {
        if let Some(Err(detail)) = declared.map(|declared| rule.limits(&declared[rule.name])) {
            found.add(&format!("rules/{}", rule.name), detail);
        }
    }
}

/// One measurement for a rule.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Finding {
    pub(crate) rule: Rule,
    /// The value in the rule's unit. `None` for a condition that holds: its value is the time for which it has.
    pub(crate) value: Option<f64>,
    /// The problem and what to do about it, for the case that the rule fails.
    pub(crate) reason: String,
    /// True if an outage of the upstream server would explain it.
    pub(crate) follows_upstream: bool,
    /// The slot, channel or other part, if the rule judges each of them separately.
    pub(crate) subject: Option<String>,
}

impl Finding {
    pub(crate) fn new(rule: Rule, value: Option<f64>, reason: String) -> Self {
        Self { rule, value, reason, follows_upstream: false, subject: None }
    }

    /// An empty name, as that of a default channel, is no subject.
    pub(crate) fn about(&mut self, subject: &str) -> &mut Self {
        self.subject = (!subject.is_empty()).then(|| subject.to_owned());
        self
    }

    /// Returns its fault, without a severity.
    pub(crate) fn fault(&self) -> Fault {
        let fault = Fault::new(self.rule.name, format!("{}: {}", self.rule.name, self.reason));
        match &self.subject {
            Some(subject) => fault.about(subject),
            None => fault,
        }
    }

    /// Stores the start of its condition, and returns it. The rule's own entry has the earliest of its subjects.
    fn start(&self, previous: &Conditions, conditions: &mut Conditions, now: WallTime) -> WallTime {
        let rule = self.rule.name;
        let prefix = format!("{rule} of ");
        let own = self.subject.as_ref().map(|subject| sanitize(&format!("{prefix}{subject}")));
        // Older versions store only the rule's entry.
        let has_subjects = previous.keys().any(|name| name.starts_with(&prefix));
        let name = own.as_deref().filter(|_| has_subjects).unwrap_or(rule);
        // The clock may have stepped back, or be behind that of the previous leader.
        let since = previous.get(name).map_or(now, |since| now.min(*since));
        let earliest = conditions.entry(rule.to_owned()).or_insert(since);
        *earliest = since.min(*earliest);
        conditions.extend(own.map(|own| (own, since)));
        since
    }
}

/// The limits of one check, in the order of its kind's rules.
pub(crate) struct Limits(Vec<(Rule, [Option<f64>; 2])>);

/// The start time of each condition that holds, by the name of its rule and subject.
pub(crate) type Conditions = BTreeMap<String, WallTime>;

impl Limits {
    pub(crate) fn new(rules: &[Rule], declared: &Map<String, Value>) -> Result<Self, String> {
        let limits = |rule: &Rule| {
            Ok((*rule, rule.limits(declared.get(rule.name).unwrap_or(&Value::Null))?))
        };
        rules.iter().map(limits).collect::<Result<_, String>>().map(Self)
    }

    pub(crate) fn named(&self, name: &str) -> Option<Rule> {
        self.0.iter().map(|(rule, _)| *rule).find(|rule| rule.name == name)
    }

    /// Returns true unless the user has turned the rule off.
    pub(crate) fn is_enabled(&self, rule: Rule) -> bool {
        self.0.iter().any(|(known, limits)| *known == rule && *limits != [None, None])
    }

    /// Returns the value from which a rule fails; `None` if it is turned off.
    pub(crate) fn lowest(&self, rule: Rule) -> Option<f64> {
        let (_, limits) = self.0.iter().find(|(known, _)| *known == rule)?;
        limits.iter().flatten().copied().reduce(f64::min)
    }

    /// Returns the fault of a finding that fails.
    pub(crate) fn fault(&self, severity: Severity, finding: &Finding) -> Fault {
        let limits = self.0.iter().find(|(known, _)| *known == finding.rule);
        let [warning, critical] = limits.map_or([None; 2], |(_, limits)| *limits);
        let (fault, limit) = match severity {
            Severity::Warning => (finding.fault().warning(Millis(0)), warning),
            Severity::Critical => (finding.fault().critical(Millis(0)), critical),
        };
        match finding.value {
            Some(value) => fault.measuring(value, limit),
            None => fault,
        }
    }

    /// Returns the findings that fail, worst first, and updates the start times of the conditions.
    pub(crate) fn evaluate<'a>(
        &self,
        findings: &'a [Finding],
        conditions: &mut Conditions,
        now: WallTime,
    ) -> Vec<(Severity, &'a Finding)> {
        let previous = std::mem::take(conditions);
        let mut failing = Vec::new();
        for (rule, [warning, critical]) in &self.0 {
            for finding in findings.iter().filter(|finding| finding.rule == *rule) {
                let value = finding.value.unwrap_or_else(|| {
                    let since = finding.start(&previous, conditions, now);
                    now.0.abs_diff(since.0) as f64 / 1_000.0
                });
                let levels = [(Severity::Critical, critical), (Severity::Warning, warning)];
                let reached =
                    levels.into_iter().find(|(_, limit)| limit.is_some_and(|at| value >= at));
                failing.extend(reached.map(|(severity, _)| (severity, finding)));
            }
        }
        failing.sort_by_key(|(severity, _)| Reverse(*severity));
        failing
    }
}

/// Formats seconds for a reason, such as `45s` or `3h12m`.
pub(crate) fn format_seconds(seconds: f64) -> String {
    let seconds = seconds as u64;
    match seconds {
        0..120 => format!("{seconds}s"),
        120..3_600 => format!("{}m", seconds / 60),
        3_600..172_800 => format!("{}h{:02}m", seconds / 3_600, seconds % 3_600 / 60),
        _ => format!("{}d", seconds / 86_400),
    }
}

/// Formats bytes for a reason, such as `1.5 GiB`.
pub(crate) fn format_bytes(bytes: f64) -> String {
    let units = [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)];
    let scaled = units.map(|(unit, shift)| (unit, bytes / (1_u64 << shift) as f64));
    match scaled.into_iter().find(|(_, value)| *value >= 1.0) {
        Some((unit, value)) => format!("{value:.1} {unit}"),
        None => format!("{bytes:.0} B"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAG: Rule = Rule { name: "lag", unit: Unit::Duration, defaults: ["30s", "5m"] };
    const FULL: Rule = Rule { name: "full", unit: Unit::Percent, defaults: ["80", "95"] };

    #[test]
    fn limits_can_be_changed_one_by_one_or_turned_off() {
        assert_eq!(LAG.limits(&Value::Null), Ok([Some(30.0), Some(300.0)]));
        assert_eq!(LAG.limits(&json!({"critical": "1h"})), Ok([Some(30.0), Some(3_600.0)]));
        assert_eq!(LAG.limits(&json!({"critical": "5s"})), Ok([Some(30.0), Some(5.0)]));
        assert_eq!(
            FULL.limits(&json!({"warning": "97%", "critical": "never"})),
            Ok([Some(97.0), None])
        );
        assert_eq!(FULL.limits(&json!(false)), Ok([None, None]));
        assert!(
            FULL.limits(&json!({"warning": 97})).unwrap_err().contains("above `critical` (95)")
        );
        assert!(FULL.limits(&json!({"critical": 150})).unwrap_err().contains("from 0 to 100"));
    }

    #[test]
    fn a_condition_counts_from_its_first_observation_until_it_ends() {
        let limits = Limits::new(&[LAG], &Map::new()).unwrap();
        let holds = [Finding::new(LAG, None, String::new())];
        let mut conditions = Conditions::new();
        let mut at = |second: i64, findings: &[Finding]| {
            let failing = limits.evaluate(findings, &mut conditions, WallTime(second * 1_000));
            failing.first().map(|(severity, _)| *severity)
        };
        assert_eq!([at(100, &holds), at(129, &holds)], [None, None]);
        assert_eq!(
            [at(130, &holds), at(400, &holds)],
            [Some(Severity::Warning), Some(Severity::Critical)]
        );
        assert_eq!([at(410, &[]), at(420, &holds)], [None, None]);
    }

    #[test]
    fn each_subject_has_its_own_timer_unless_only_that_of_the_rule_is_stored() {
        let limits = Limits::new(&[LAG], &Map::new()).unwrap();
        let findings =
            ["a", "b"].map(|name| Finding::new(LAG, None, String::new()).about(name).clone());
        let mut conditions = Conditions::from([("lag".to_owned(), WallTime(0))]);
        let mut failing = |second: i64, count: usize| {
            limits.evaluate(&findings[..count], &mut conditions, WallTime(second * 1_000)).len()
        };
        assert_eq!([failing(40, 1), failing(50, 2), failing(80, 2)], [1, 1, 2]);
    }
}
