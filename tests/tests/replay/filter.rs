//! Removes from a result what differs between two runs of one binary.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use regex::Regex;
use serde_json::Value;

use crate::{
    pattern::{self, Condition},
    script::first_word,
};

/// A UUID that is derived from the resource's id. Consumers store it, so it is compared although it looks generated.
const STABLE_ID: &str = "infrastructure_id";

pub(crate) enum Filter {
    /// Replaces the strings and numbers at these paths with the name of their type.
    Volatile(Vec<String>),
    /// Replaces the values at these paths, whatever their type.
    Ignore(Vec<String>),
    /// Removes everything from the body except these paths.
    Only(Vec<String>),
    /// Replaces parts of strings.
    Mask { replacement: String, regex: Regex },
    /// Sorts a list whose order is not defined.
    Sort { list: String, key: String },
    /// Removes the other items of a list.
    Where { list: String, condition: Condition },
}

impl Filter {
    pub(crate) fn parse(line: &str) -> Result<Self> {
        let (name, arguments) = first_word(line);
        let (first, rest) = first_word(arguments);
        let paths = || arguments.split(' ').map(str::to_owned).collect();
        Ok(match name {
            "volatile" => Self::Volatile(paths()),
            "ignore" => Self::Ignore(paths()),
            "only" => Self::Only(paths()),
            "mask" => {
                let (regex, replacement) =
                    arguments.split_once(" -> ").context("expected `mask REGEX -> TEXT`")?;
                Self::Mask { replacement: replacement.to_owned(), regex: Regex::new(regex)? }
            }
            "sort" => Self::Sort { list: first.to_owned(), key: rest.to_owned() },
            "where" => Self::Where { list: first.to_owned(), condition: Condition::parse(rest)? },
            _ => bail!("unknown option `{name}`"),
        })
    }

    pub(crate) fn apply(&self, result: &mut Value) {
        match self {
            Self::Volatile(paths) => visit_all(result, paths, |value| match value {
                Value::Number(_) => *value = "<number>".into(),
                Value::String(text) if text != "<number>" => *value = "<string>".into(),
                _ => {}
            }),
            Self::Ignore(paths) => visit_all(result, paths, |value| *value = "<ignored>".into()),
            Self::Only(paths) => {
                let paths = paths.iter().map(String::as_str).chain(["exit", "status"]);
                retain(result, &paths.collect::<Vec<_>>());
            }
            Self::Mask { replacement, regex } => {
                rewrite(result, &|text| regex.replace_all(text, replacement).into_owned());
            }
            Self::Sort { list, key } => visit_lists(result, list, |items| {
                items
                    .sort_by_cached_key(|item| Value::from(pattern::select(item, key)).to_string());
            }),
            Self::Where { list, condition } => {
                visit_lists(result, list, |items| items.retain(|item| condition.holds(item)));
            }
        }
    }
}

/// Replaces the values of variables, such as addresses and saved ids, with `{NAME}`.
pub(crate) fn name_variables(result: &mut Value, variables: &BTreeMap<String, String>) {
    let mut variables: Vec<_> = variables.iter().collect();
    // One value can contain another, so the longest is replaced first.
    variables.sort_by_key(|(_, value)| value.len());
    for (name, value) in variables.into_iter().rev() {
        rewrite(result, &|text| text.replace(value, &format!("{{{name}}}")));
    }
}

fn visit_all(result: &mut Value, paths: &[String], mut visitor: impl FnMut(&mut Value)) {
    for path in paths {
        pattern::visit(result, path, &mut visitor);
    }
}

fn visit_lists(result: &mut Value, path: &str, visitor: impl Fn(&mut Vec<Value>)) {
    pattern::visit(result, path, &mut |value| {
        if let Value::Array(items) = value {
            visitor(items);
        }
    });
}

fn rewrite(value: &mut Value, change: &dyn Fn(&str) -> String) {
    if let Value::String(text) = value {
        *text = change(text);
    }
    for (key, child) in pattern::children(value) {
        if key != STABLE_ID {
            rewrite(child, change);
        }
    }
}

fn retain(value: &mut Value, paths: &[&str]) {
    if paths.contains(&"") {
        return;
    }
    let retain_child = |key: &str, child: &mut Value| {
        let below: Vec<_> = paths
            .iter()
            .map(|path| pattern::split(path))
            .filter_map(|(segment, rest)| pattern::matches(segment, key).then_some(rest))
            .collect();
        retain(child, &below);
        !below.is_empty()
    };
    match value {
        Value::Object(fields) => fields.retain(|key, field| retain_child(key, field)),
        Value::Array(items) => {
            for (index, mut item) in std::mem::take(items).into_iter().enumerate() {
                if retain_child(&index.to_string(), &mut item) {
                    items.push(item);
                }
            }
        }
        _ => {}
    }
}

mod tests {
    use serde_json::json;

    use super::*;

    fn filtered(line: &str, mut value: Value) -> Value {
        Filter::parse(line).unwrap().apply(&mut value);
        value
    }

    #[test]
    fn a_volatile_value_retains_its_type() {
        let value = json!([{"age": 5, "page": 1}, {"age": "5s"}, {"age": null}]);
        let expected = json!([{"age": "<number>", "page": 1}, {"age": "<string>"}, {"age": null}]);
        assert_eq!(filtered("volatile **.age *.age", value), expected);
    }

    #[test]
    fn a_selection_retains_the_exit_code_and_every_item() {
        let value = json!({"exit": 1, "body": [{"id": 1, "age": 5}, {"age": 6}]});
        assert_eq!(filtered("only body.*.id", value), json!({"exit": 1, "body": [{"id": 1}, {}]}));
    }

    #[test]
    fn a_mask_retains_the_surrounding_text_and_the_stable_id() {
        let value = json!({"reason": "took 12 ms", "infrastructure_id": "12"});
        let expected = json!({"reason": "took <n> ms", "infrastructure_id": "12"});
        assert_eq!(filtered(r"mask \d+ -> <n>", value), expected);
    }
}
