//! Field access, and the methods of Alertmanager's template data and Go's time values.

use gotmpl::{Result, Value};

use super::{exec_error, fields, spend, time};
use crate::NAME;

/// The arguments are a value, a path such as `Alerts.Firing`, and the arguments of the last method.
pub(super) fn get(arguments: &[Value]) -> Result<Value> {
    let [base, Value::String(path), rest @ ..] = arguments else {
        return Err(exec_error("field access without a value"));
    };
    let (mut found, mut names) = (base.clone(), path.split('.').peekable());
    while let Some(name) = names.next() {
        spend(1)?;
        let arguments = if names.peek().is_none() { rest } else { &[] };
        found = step(&found, name, arguments)?.ok_or_else(|| {
            exec_error(format!("can't evaluate field {name} in type {}", found.type_name()))
        })?;
    }
    Ok(found)
}

fn step(of: &Value, name: &str, arguments: &[Value]) -> Result<Option<Value>> {
    let list = |all: Vec<Value>| spend(all.len() / 16).map(|()| Some(Value::from(all)));
    match (of, name, arguments) {
        (Value::Map(map), _, []) if map.contains_key(name) => Ok(map.get(name).cloned()),
        (Value::Map(map), "SortedPairs" | "Names" | "Values", []) => {
            let mut all: Vec<_> = map.iter().collect();
            all.sort_by_key(|(name, _)| &***name != NAME);
            let all = all.into_iter().map(|(name, value)| {
                fields([("Name", Value::from(&**name)), ("Value", value.clone())])
            });
            let all = Value::from(all.collect::<Vec<_>>());
            if name == "SortedPairs" { Ok(Some(all)) } else { step(&all, name, &[]) }
        }
        (Value::Map(map), "Remove", [Value::List(names)]) => {
            let retained =
                map.iter().filter(|(name, _)| names.iter().all(|gone| gone.as_str() != Some(name)));
            Ok(Some(fields(retained.map(|(name, value)| (&**name, value.clone())))))
        }
        // A missing label is empty.
        (Value::Map(_) | Value::Nil, _, []) => Ok(Some(Value::from(""))),
        (Value::List(all), "Names" | "Values", []) => list(
            all.iter().filter_map(|pair| pair.field(name.trim_end_matches('s')).cloned()).collect(),
        ),
        (Value::List(all), "Firing" | "Resolved", []) => {
            let is_so = |alert: &&Value| {
                alert
                    .field("Status")
                    .and_then(Value::as_str)
                    .is_some_and(|status| status.eq_ignore_ascii_case(name))
            };
            list(all.iter().filter(is_so).cloned().collect())
        }
        (Value::List(_), "Join", [between]) => {
            super::functions::all()["join"](&[between.clone(), of.clone()]).map(Some)
        }
        (Value::String(text), _, _) => Ok(time::method(text, name, arguments)),
        _ => Ok(None),
    }
}
