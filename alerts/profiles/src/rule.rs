//! A health rule: a query that returns a value, and the limits that it is compared with.
//!
//! The comparison is not part of the query. So an empty result means that a series is gone, and each resource can have
//! its own limits without a query of its own.

use std::collections::{BTreeMap, BTreeSet};

use alerts::{parse_duration, rules, template::Template};
use model::{
    HealthStatus, Millis,
    decode::{Fields, boolean, nearest, text, texts, word},
    outcome::MAX_REASON,
};
use promql::Query;
use serde_json::Value;
use series::Matcher;

/// Leaves room for a profile's name and a kind in an id.
const MAX_NAME: usize = 40;
/// As many as a resource has thresholds.
const MAX_LIMITS: usize = model::spec::MAX_THRESHOLDS;
/// More would not fit into a subject.
const MAX_SUBJECT_LABELS: usize = 8;
/// The keys of the conditions, the most severe first.
const SEVERITIES: [(&str, HealthStatus); 2] =
    [("critical", HealthStatus::Critical), ("warning", HealthStatus::Warning)];

/// Numbers that rules refer to by name.
pub(crate) type Limits = BTreeMap<String, f64>;

#[derive(Debug)]
pub(crate) struct Rule {
    pub(crate) name: String,
    pub(crate) query: Query,
    /// The most severe is first.
    pub(crate) conditions: Vec<Condition>,
    pub(crate) pending_for: Millis,
    pub(crate) is_optional: bool,
    /// The series that an optional rule needs.
    pub(crate) input: Option<Input>,
    /// True if many installations lack its input, which is then not worth a mention.
    pub(crate) is_only_if_present: bool,
    /// The labels that name a subject; `None` for all that are the series' own.
    pub(crate) subject: Option<Vec<String>>,
    /// Matches the subjects that come and go by nature.
    pub(crate) transient: Option<Matcher>,
    /// The same value without a window. A fault opens only while this violates the limit too.
    pub(crate) latest: Option<Query>,
    /// The earlier rules of which it is a symptom.
    pub(crate) explained_by: Vec<String>,
    /// True for a plain selector. Exporters use NaN for "cannot be read", while that of a ratio means "idle".
    pub(crate) is_nan_missing: bool,
    /// True if the query reads a range of samples, as a rate does.
    pub(crate) has_window: bool,
    pub(crate) reason: Template,
    pub(crate) remedy: Option<String>,
}

/// A query that has a series for each subject that a rule can measure.
#[derive(Debug)]
pub(crate) struct Input {
    pub(crate) query: Query,
    /// False if it only selects the metrics that the rule reads.
    pub(crate) is_declared: bool,
}

#[derive(Debug)]
pub(crate) struct Condition {
    pub(crate) status: HealthStatus,
    /// The name of its fault. Each condition has its own, so that each must hold for the whole `for`.
    pub(crate) fault: String,
    comparison: Comparison,
}

#[derive(Debug)]
struct Comparison {
    operator: Operator,
    /// The name under which users override `default`.
    limit: Option<String>,
    default: f64,
}

#[derive(Debug, Clone, Copy)]
enum Operator {
    AtLeast,
    AtMost,
    Equal,
    NotEqual,
    Above,
    Below,
}

impl Rule {
    pub(crate) fn decode(
        fields: &mut Fields<'_>,
        by: &[String],
        metrics: &BTreeMap<String, Query>,
        limits: &Limits,
    ) -> Option<Self> {
        let name = fields.required("name", name).unwrap_or_default();
        if fields.raw("expr").is_some() == fields.raw("metric").is_some() {
            fields.problem("expr", "a rule needs either `expr` or `metric`");
        }
        let expr = fields.optional("expr", query);
        let metric =
            fields.optional("metric", |value| named(metrics, "metric", &word(value)?).cloned());
        if fields.raw("critical").is_none() && fields.raw("warning").is_none() {
            fields.problem("warning", "a rule needs `warning` or `critical`, such as \"> 90\"");
        }
        let mut conditions = Vec::new();
        for (key, status) in SEVERITIES {
            if let Some(comparison) =
                fields.optional(key, |value| Comparison::decode(value, limits))
            {
                conditions.push(Condition { status, fault: format!("{name}:{key}"), comparison });
            }
        }
        let reason = fields.required("reason", template);
        let is_optional = fields.optional("optional", boolean).unwrap_or_default();
        for key in ["input", "if_present"] {
            if !is_optional && fields.raw(key).is_some() {
                fields.problem(key, "this applies only to a rule with `optional: true`");
            }
        }
        let declared_input = fields.optional("input", query);
        let latest = fields.optional("latest", query);
        let query = expr.or(metric);
        let input = match declared_input {
            Some(query) => Some(Input { query, is_declared: true }),
            None => query.as_ref().filter(|_| is_optional).and_then(|one| Input::derived(one, by)),
        };
        let is_selector =
            |query: &Query| rules::with_stack(|| promql::selector(query.text()).is_ok());
        Some(Self {
            name,
            conditions,
            pending_for: fields.optional("for", parse_duration).unwrap_or_default(),
            is_optional,
            input,
            is_only_if_present: fields.optional("if_present", boolean).unwrap_or_default(),
            subject: fields.optional("subject", subject),
            transient: fields.optional("transient", |value| {
                Matcher::new("subject", series::Operator::Matches, word(value)?.trim())
            }),
            latest,
            explained_by: fields.optional("explained_by", texts).unwrap_or_default(),
            remedy: fields
                .optional("remedy", |value| text(MAX_REASON)(&word(value)?.trim().into())),
            is_nan_missing: query.as_ref().is_some_and(is_selector),
            has_window: query.as_ref().is_some_and(has_window),
            query: query?,
            reason: reason?,
        })
    }

    /// Returns the index of the most severe condition that holds for a value, and the distance from its limit.
    pub(crate) fn violation(&self, value: f64, overridden: &Limits) -> Option<(usize, f64)> {
        let mut conditions = self.conditions.iter().enumerate();
        conditions.find_map(|(index, one)| Some((index, one.excess(value, overridden)?)))
    }

    /// True if a subject without a result has recovered. The series of an alarm may exist only while it is active.
    pub(crate) fn is_empty_result_evidence(&self) -> bool {
        self.is_optional && self.input.as_ref().is_none_or(|input| !input.is_declared)
    }
}

impl Input {
    /// Selects the metrics that a query reads, if it names any.
    fn derived(of_rule: &Query, by: &[String]) -> Option<Self> {
        let quoted = |name: &str| Value::from(name).to_string();
        let by = by.iter().map(|name| quoted(name)).collect::<Vec<_>>().join(", ");
        let selectors = metric_names(of_rule)
            .into_iter()
            .map(|name| format!("group by ({by}) ({{__name__={}}})", quoted(&name)));
        let query = query(&selectors.collect::<Vec<_>>().join(" or ").into()).ok()?;
        Some(Self { query, is_declared: false })
    }
}

impl Condition {
    /// Returns the limit, unless the value is a state that is compared for equality.
    pub(crate) fn threshold(&self, overridden: &Limits) -> Option<f64> {
        let is_state = matches!(self.comparison.operator, Operator::Equal | Operator::NotEqual);
        (!is_state).then(|| self.limit(overridden))
    }

    fn limit(&self, overridden: &Limits) -> f64 {
        let Comparison { limit, default, .. } = &self.comparison;
        *limit.as_ref().and_then(|name| overridden.get(name)).unwrap_or(default)
    }

    /// Returns the distance of a value from the limit, if the condition holds.
    fn excess(&self, value: f64, overridden: &Limits) -> Option<f64> {
        let limit = self.limit(overridden);
        let order = value.partial_cmp(&limit)?;
        let holds = match self.comparison.operator {
            Operator::AtLeast => order.is_ge(),
            Operator::AtMost => order.is_le(),
            Operator::Equal => order.is_eq(),
            Operator::NotEqual => order.is_ne(),
            Operator::Above => order.is_gt(),
            Operator::Below => order.is_lt(),
        };
        holds.then_some((value - limit).abs())
    }
}

impl Comparison {
    fn decode(value: &Value, limits: &Limits) -> Result<Self, String> {
        const EXPECTED: &str =
            "expected one of > >= < <= == != and a number or $limit, such as \"> 90\"";
        const OPERATORS: [(&str, Operator); 6] = [
            (">=", Operator::AtLeast),
            ("<=", Operator::AtMost),
            ("==", Operator::Equal),
            ("!=", Operator::NotEqual),
            (">", Operator::Above),
            ("<", Operator::Below),
        ];
        let written = value.as_str().ok_or(EXPECTED)?.trim();
        let (operator, operand) = OPERATORS
            .into_iter()
            .find_map(|(sign, operator)| Some((operator, written.strip_prefix(sign)?.trim())))
            .ok_or(EXPECTED)?;
        let limit = operand.strip_prefix('$');
        let default = match limit {
            Some(name) => *named(limits, "limit", name)?,
            None => operand.parse::<f64>().ok().filter(|one| one.is_finite()).ok_or(EXPECTED)?,
        };
        Ok(Self { operator, limit: limit.map(str::to_owned), default })
    }
}

/// Returns true for the code of a fault that a rule reports.
pub(crate) fn is_code(code: &str) -> bool {
    code.split_once(':').is_some_and(|(_, last)| SEVERITIES.iter().any(|(key, _)| *key == last))
}

/// Returns the metrics that a query selects by name.
pub(crate) fn metric_names(query: &Query) -> BTreeSet<String> {
    let matchers = query.selectors().into_iter().flatten();
    let names = matchers.filter(|one| one.name == series::NAME);
    names.filter(|one| one.operator == series::Operator::Equal).map(|one| one.value).collect()
}

fn has_window(query: &Query) -> bool {
    rules::with_stack(|| query.dependence().reach != Some(0))
}

fn subject(value: &Value) -> Result<Vec<String>, String> {
    let names = texts(value)?;
    if names.len() > MAX_SUBJECT_LABELS {
        return Err(format!("expected at most {MAX_SUBJECT_LABELS} labels"));
    }
    Ok(names)
}

/// Looks up a name, and suggests a similar one if it is unknown.
pub(crate) fn named<'a, T>(
    all: &'a BTreeMap<String, T>,
    noun: &str,
    name: &str,
) -> Result<&'a T, String> {
    all.get(name).ok_or_else(|| unknown(noun, name, all.keys()))
}

pub(crate) fn unknown<'a>(
    noun: &str,
    name: &str,
    known: impl Iterator<Item = &'a String>,
) -> String {
    let known: Vec<_> = known.map(String::as_str).collect();
    format!("there is no {noun} `{name:.60}`{}", nearest(name, &known))
}

pub(crate) fn name(value: &Value) -> Result<String, String> {
    let name = text(MAX_NAME)(value)?;
    let is_valid = name.chars().all(|one| matches!(one, 'a'..='z' | '0'..='9' | '_' | '-'));
    if is_valid { Ok(name) } else { Err("expected only a-z, 0-9, _ and -".to_owned()) }
}

pub(crate) fn query(value: &Value) -> Result<Query, String> {
    let expr = word(value)?;
    let query = rules::with_stack(|| Query::parse(&expr)).map_err(|error| error.to_string())?;
    if query.is_scalar() || !query.is_instant() {
        return Err("expected a query that returns an instant vector".to_owned());
    }
    Ok(query)
}

pub(crate) fn template(value: &Value) -> Result<Template, String> {
    rules::compile_template(word(value)?.trim())
}

/// Also accepts text, because the reader of rule files retains the spelling of a number such as `0.1`.
pub(crate) fn number(value: &Value) -> Result<f64, String> {
    let parsed = word(value).ok().and_then(|text| text.parse::<f64>().ok());
    parsed.filter(|number| number.is_finite()).ok_or_else(|| "expected a number".to_owned())
}

pub(crate) fn limits(fields: &mut Fields<'_>) -> Limits {
    map(fields, "limits", MAX_LIMITS, number)
}

/// Decodes a mapping whose keys the user chooses.
pub(crate) fn map<T>(
    fields: &mut Fields<'_>,
    key: &'static str,
    max: usize,
    decode: impl Fn(&Value) -> Result<T, String>,
) -> BTreeMap<String, T> {
    let mut all = BTreeMap::new();
    for (_, name, value) in fields.entries(key, max) {
        match text(model::metrics::MAX_NAME)(&name.into()).and_then(|_| decode(value)) {
            Ok(decoded) => all.extend([(name.to_owned(), decoded)]),
            Err(reason) => fields.problem(key, format!("{name:.60}: {reason}")),
        }
    }
    all
}
