//! The functions of Prometheus's and Alertmanager's templates.

use std::sync::{Arc, LazyLock};

use gotmpl::{FuncMap, Result, Value, ValueFunc, html, url_encode};
use model::WallTime;
use regex::{Regex, RegexBuilder};
use serde_json::json;

use super::{
    MAX_OUTPUT_BYTES, RUN, exec_error, fields, methods, numbers,
    rewrite::{BOUND, GET, PRINT},
    spend, time, time_value,
};

type Function = fn(&[Value]) -> Result<Value>;
type TextFunction = fn(&str) -> String;
type NumberFunction = fn(f64) -> Value;

const TEXT_FUNCTIONS: [(&str, TextFunction); 10] = [
    ("toUpper", str::to_uppercase),
    ("toLower", str::to_lowercase),
    ("trimSpace", |text| text.trim().to_owned()),
    ("title", title),
    ("urlQueryEscape", url_encode),
    ("urlUnescape", unescaped),
    ("stripPort", |text| host_and_port(text).0.to_owned()),
    ("stripDomain", without_domain),
    ("graphLink", |query| format!("/graph?g0.expr={}&g0.tab=0", url_encode(query))),
    ("tableLink", |query| format!("/graph?g0.expr={}&g0.tab=1", url_encode(query))),
];

const NUMBER_FUNCTIONS: [(&str, NumberFunction); 7] = [
    ("humanize", |value| numbers::decimal(value).into()),
    ("humanize1024", |value| numbers::binary(value).into()),
    ("humanizeDuration", |value| numbers::duration(value).into()),
    ("humanizePercentage", |value| format!("{}%", numbers::four_digits(value * 100.0)).into()),
    ("humanizeTimestamp", to_time),
    ("toTime", to_time),
    ("toDuration", time::duration),
];

const OTHER_FUNCTIONS: [(&str, Function); 28] = [
    (GET, methods::get),
    (BOUND, bound),
    (PRINT, |all| match argument(all, 0)? {
        Value::Float(number) => Ok(numbers::shortest(*number).into()),
        _ => bound(all),
    }),
    ("safeHtml", |all| Ok(gotmpl::ToValue::to_value(&html::HTML::from(text(all, 0)?)))),
    ("safeUrl", |all| Ok(gotmpl::ToValue::to_value(&html::URL::from(text(all, 0)?)))),
    ("match", |all| Ok(Value::Bool(pattern(text(all, 0)?)?.is_match(text(all, 1)?)))),
    ("reReplaceAll", replace),
    ("join", |all| {
        let (between, parts) = (text(all, 0)?, list(all, 1)?);
        spend(parts.len() * (1 + between.len() / 64))?;
        Ok(parts.iter().map(ToString::to_string).collect::<Vec<_>>().join(between).into())
    }),
    ("stringSlice", |all| charge_size(all.to_vec().into())),
    ("list", |all| charge_size(all.to_vec().into())),
    ("append", |all| charge_size([list(all, 0)?, &all[1..]].concat().into())),
    ("dict", |all| {
        charge_size(fields(
            all.as_chunks()
                .0
                .iter()
                .filter_map(|[key, value]| Some((key.as_str()?, value.clone()))),
        ))
    }),
    ("args", |all| {
        let names: Vec<_> = (0..all.len()).map(|place| format!("arg{place}")).collect();
        charge_size(fields(names.iter().map(String::as_str).zip(all.iter().cloned())))
    }),
    ("toJson", |all| Ok(to_json(argument(all, 0)?).to_string().into())),
    ("date", |all| {
        time::method(&time_argument(all)?, "Format", &all[..1])
            .ok_or_else(|| exec_error("date: expected a layout and a time"))
    }),
    ("tz", |all| {
        time::method(&time_argument(all)?, "In", &all[..1])
            .ok_or_else(|| exec_error("tz: expected the name of a zone and a time"))
    }),
    ("since", |all| {
        let now = RUN.with_borrow(|run| time_value(Some(run.now))).to_string();
        time::method(&now, "Sub", all).ok_or_else(|| exec_error("since: expected a time"))
    }),
    ("now", |_| Ok(Value::Float(RUN.with_borrow(|run| run.now.0 as f64 / 1e3)))),
    ("parseDuration", |all| {
        let (sign, span) =
            text(all, 0)?.strip_prefix('-').map_or((1e3, text(all, 0)?), |span| (-1e3, span));
        Ok(Value::Float(crate::parse_duration(&json!(span)).map_err(exec_error)?.0 as f64 / sign))
    }),
    ("externalURL", |_| Ok(RUN.with_borrow(|run| Value::from(&*run.external_url)))),
    ("routeLabels", |all| {
        let name = text(all, 0)?;
        Ok(RUN
            .with_borrow(|run| Value::from(run.route_labels.get(name).map_or("", String::as_str))))
    }),
    ("pathPrefix", |_| Ok("".into())),
    ("query", query),
    ("first", |all| {
        list(all, 0)?
            .first()
            .cloned()
            .ok_or_else(|| exec_error("first() called on vector with no elements"))
    }),
    ("label", |all| Ok(label(argument(all, 1)?, text(all, 0)?).into())),
    ("value", |all| {
        argument(all, 0)?
            .field("Value")
            .cloned()
            .ok_or_else(|| exec_error("value: expected a sample"))
    }),
    ("strvalue", |all| Ok(label(argument(all, 0)?, "__value__").into())),
    ("sortByLabel", |all| {
        let (name, mut samples) = (text(all, 0)?, list(all, 1)?.to_vec());
        spend(samples.len())?;
        samples.sort_by(|a, b| label(a, name).cmp(label(b, name)));
        Ok(samples.into())
    }),
];

pub(super) fn all() -> &'static FuncMap {
    static ALL: LazyLock<FuncMap> = LazyLock::new(|| {
        let texts = TEXT_FUNCTIONS.map(|(name, call)| {
            (name, Arc::new(move |all: &[Value]| Ok(call(text(all, 0)?).into())) as ValueFunc)
        });
        let numbers = NUMBER_FUNCTIONS.map(|(name, call)| {
            (name, Arc::new(move |all: &[Value]| number(all).map(call)) as ValueFunc)
        });
        let others = OTHER_FUNCTIONS.map(|(name, call)| (name, Arc::new(call) as ValueFunc));
        texts
            .into_iter()
            .chain(numbers)
            .chain(others)
            .map(|(name, call)| (name.to_owned(), call))
            .collect()
    });
    &ALL
}

fn argument(all: &[Value], index: usize) -> Result<&Value> {
    all.get(index).ok_or_else(|| exec_error("a function call is missing an argument"))
}

fn text(all: &[Value], index: usize) -> Result<&str> {
    match argument(all, index)? {
        Value::Nil => Ok(""),
        found => found
            .as_str()
            .ok_or_else(|| exec_error(format!("expected a string, found {}", found.type_name()))),
    }
}

fn list(all: &[Value], index: usize) -> Result<&[Value]> {
    match argument(all, index)? {
        Value::List(found) => Ok(found),
        found => Err(exec_error(format!("expected a list, found {}", found.type_name()))),
    }
}

fn number(all: &[Value]) -> Result<f64> {
    let found = argument(all, 0)?;
    let written =
        || found.as_str().and_then(|text| text.parse().ok().or_else(|| time::seconds(text)));
    found
        .as_float()
        .or_else(written)
        .ok_or_else(|| exec_error(format!("expected a number, found {:.40}", found.to_string())))
}

fn bound(all: &[Value]) -> Result<Value> {
    let length = text(all, 0).map_or(0, str::len);
    spend(1 + length / 256)?;
    match argument(all, 0)? {
        _ if length > 4 * MAX_OUTPUT_BYTES => {
            Err(exec_error("the template builds a string of more than 1 MiB"))
        }
        // `index` returns nil for a missing label.
        Value::Nil => Ok("".into()),
        found => Ok(found.clone()),
    }
}

/// Charges for the expanded size of a value. Lists share their elements, so a small one may print gigabytes.
fn charge_size(made: Value) -> Result<Value> {
    let mut open = vec![&made];
    while let Some(value) = open.pop() {
        spend(1 + value.as_str().map_or(0, str::len) / 16)?;
        match value {
            Value::List(all) => open.extend(all.iter()),
            Value::Map(all) => open.extend(all.values()),
            _ => {}
        }
    }
    Ok(made)
}

fn pattern(text: &str) -> Result<Regex> {
    spend(100)?;
    RegexBuilder::new(text)
        .size_limit(1 << 20)
        .build()
        .map_err(|reason| exec_error(reason.to_string()))
}

fn replace(all: &[Value]) -> Result<Value> {
    let (pattern, with, within) = (pattern(text(all, 0)?)?, text(all, 1)?, text(all, 2)?);
    spend(
        (pattern.find_iter(within).count() * with.len() + with.matches('$').count() * within.len())
            / 16,
    )?;
    Ok(Value::from(&*pattern.replace_all(within, with)))
}

fn query(all: &[Value]) -> Result<Value> {
    let query = text(all, 0)?;
    RUN.with_borrow_mut(|run| {
        run.pending_query =
            Some(query.to_owned()).filter(|query| !run.query_results.contains_key(query));
        run.query_results
            .get(query)
            .cloned()
            .ok_or_else(|| exec_error("`query` is only available in the templates of rules"))
    })
}

fn label<'a>(sample: &'a Value, name: &str) -> &'a str {
    sample.field("Labels").and_then(|labels| labels.field(name)?.as_str()).unwrap_or_default()
}

/// Returns the second argument as a time. `now` is a number, as in Prometheus.
fn time_argument(all: &[Value]) -> Result<String> {
    argument(all, 1).map(|found| {
        found.as_float().map_or_else(|| found.to_string(), |seconds| to_time(seconds).to_string())
    })
}

fn to_time(seconds: f64) -> Value {
    if seconds.is_finite() {
        time_value(Some(WallTime((seconds * 1e3) as i64)))
    } else {
        promql::format_value(seconds).into()
    }
}

fn to_json(value: &Value) -> serde_json::Value {
    match value {
        Value::Nil => json!(null),
        Value::Bool(truth) => json!(truth),
        Value::Int(number) => json!(number),
        Value::Float(number) => json!(number),
        Value::List(all) => all.iter().map(to_json).collect(),
        // In JSON, alerts and groups use the field names of the webhook format.
        Value::Map(all) if all.contains_key("Fingerprint") || all.contains_key("CommonLabels") => {
            let one = |(name, value): (&Arc<str>, &Value)| {
                let time = value.as_str().and_then(|text| {
                    time::method(text, "Format", &["2006-01-02T15:04:05.000Z07:00".into()])
                });
                (
                    name.replacen(|_| true, &format!("{name:.1}").to_lowercase(), 1),
                    to_json(time.as_ref().unwrap_or(value)),
                )
            };
            all.iter().map(one).collect()
        }
        Value::Map(all) => {
            all.iter().map(|(name, value)| (name.to_string(), to_json(value))).collect()
        }
        other => json!(other.to_string()),
    }
}

fn title(text: &str) -> String {
    let before = [' '].into_iter().chain(text.chars());
    let one = |(before, found): (char, char)| {
        if before.is_alphanumeric() || before == '_' {
            found.to_string()
        } else {
            found.to_uppercase().to_string()
        }
    };
    before.zip(text.chars()).map(one).collect()
}

fn unescaped(text: &str) -> String {
    percent_encoding::percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
}

fn host_and_port(text: &str) -> (&str, &str) {
    let split =
        text.rsplit_once(':').filter(|(host, _)| !host.contains(':') || host.ends_with(']'));
    split.map_or((text, ""), |(host, port)| (host.trim_matches(['[', ']']), port))
}

fn without_domain(text: &str) -> String {
    let (host, port) = host_and_port(text);
    match host.split_once('.').filter(|_| host.parse::<std::net::IpAddr>().is_err()) {
        Some((first, _)) if port.is_empty() => first.to_owned(),
        Some((first, _)) => format!("{first}:{port}"),
        None => text.to_owned(),
    }
}
