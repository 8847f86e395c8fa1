//! `--set PATH=VALUE` and `--unset PATH`, which change one setting of an object.

use std::{collections::BTreeMap, path::PathBuf, str::FromStr};

use config::applied::Draft;
use model::{
    decode::{Problem, ProblemCode},
    legacy_text,
};
use serde_json::{Value, json};

use crate::error::CliError;

/// Bounds the recursion. No object is nested half as deeply.
const MAX_DEPTH: usize = 32;
/// The keys of a check that a resource may have at its top level.
const TARGET_KEYS: [&str; 3] = ["url", "address", "host"];

/// The keys and list indexes that lead to a setting. It is never empty.
#[derive(Debug, Clone)]
pub(crate) struct SettingPath(Vec<String>);

/// A new value for a setting.
#[derive(Debug, Clone)]
pub(crate) struct Assignment {
    path: SettingPath,
    text: String,
}

impl FromStr for SettingPath {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        // An argument cannot contain NUL, which can therefore stand for an escaped dot.
        let escaped = text.replace("\\.", "\0");
        let keys: Vec<String> = escaped.split('.').map(|key| key.replace('\0', ".")).collect();
        if keys.len() > MAX_DEPTH || keys.iter().any(|key| key.is_empty() || key.contains('[')) {
            return Err(
                "expected a path such as labels.team or rules.0.for; write a dot in a key as \\.",
            );
        }
        Ok(Self(keys))
    }
}

impl FromStr for Assignment {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (path, text) =
            text.split_once('=').ok_or("expected PATH=VALUE, such as interval=30s")?;
        Ok(Self { path: path.parse()?, text: text.to_owned() })
    }
}

impl SettingPath {
    fn json_pointer(&self) -> String {
        let keys: Vec<String> =
            self.0.iter().map(|key| key.replace('~', "~0").replace('/', "~1")).collect();
        format!("/{}", keys.join("/"))
    }

    /// Orders list indexes as numbers, and a path before those below it.
    fn sort_key(&self) -> Vec<Result<usize, &str>> {
        self.0.iter().map(|key| key.parse().map_err(|_| key.as_str())).collect()
    }

    /// Removes the setting, which must exist.
    fn remove(&self, settings: &mut Value) -> Result<(), CliError> {
        let (last, parents) = self.0.split_last().expect("a path is never empty");
        let removed = match entry(settings, parents) {
            Ok(Value::Object(keys)) => keys.remove(last),
            Ok(Value::Array(items)) => {
                let index = last.parse::<usize>().ok().filter(|index| *index < items.len());
                index.map(|index| items.remove(index))
            }
            _ => None,
        };
        match removed {
            Some(_) => Ok(()),
            None => {
                Err(CliError::Failed(format!("cannot unset {}: it is not set", self.0.join("."))))
            }
        }
    }
}

impl Assignment {
    /// Sets a top-level key, for a flag that is short for `--set`.
    pub(crate) fn new(key: &str, value: &Value) -> Self {
        Self { path: SettingPath(vec![key.to_owned()]), text: value.to_string() }
    }

    /// Only brackets and braces start YAML, so that text such as `Shop #1` or `1.10` stays as it was typed.
    fn value(&self, previous: &Value) -> Value {
        let text = &self.text;
        let parsed = if text.starts_with('"') {
            serde_json::from_str(text).ok()
        } else if text.starts_with(['[', '{']) {
            let draft = Draft::read(&[PathBuf::from("-")], || Ok(format!("value: {text}")));
            draft.ok().map(|draft| draft.document()["value"].clone())
        } else {
            let is_exact = |scalar: &Value| scalar.to_string().as_str() == text;
            serde_json::from_str(text).ok().filter(is_exact)
        };
        // Text stays text even if it looks like a number, or like a mapping as a PromQL selector does.
        let is_label = matches!(&self.path.0[..], [.., parent, _] if parent == "labels");
        let is_text = is_label || previous.is_string();
        let fits = |value: &Value| !is_text || value.is_string() || (value.is_array() && !is_label);
        parsed.filter(fits).unwrap_or_else(|| json!(text))
    }
}

/// Applies assignments to a mapping, in order.
pub(crate) fn assign(settings: &mut Value, assignments: &[Assignment]) -> Result<(), CliError> {
    for assignment in assignments {
        let path = path_in_check(settings, &assignment.path.0)
            .unwrap_or_else(|| assignment.path.0.clone());
        let value = entry(settings, &path).map_err(|reason| {
            CliError::Failed(format!("cannot set {}: {reason}", path.join(".")))
        })?;
        *value = assignment.value(value);
    }
    Ok(())
}

/// Returns the place of a resource's short key, such as `url`, which the node has moved into the check.
fn path_in_check(settings: &Value, path: &[String]) -> Option<Vec<String>> {
    let [key] = path else { return None };
    if !TARGET_KEYS.contains(&key.as_str()) || settings.get(key).is_some() {
        return None;
    }
    let mut kinds = settings.get("check")?.as_object()?.iter();
    let (kind, _) = kinds.find(|(_, keys)| keys.get(key).is_some())?;
    Some(vec!["check".to_owned(), kind.clone(), key.clone()])
}

/// Removes settings. Indexes refer to the lists as they were, so later items are removed first.
pub(super) fn unset(settings: &mut Value, paths: &[SettingPath]) -> Result<(), CliError> {
    let sorted: BTreeMap<_, _> = paths.iter().map(|path| (path.sort_key(), path)).collect();
    sorted.values().rev().try_for_each(|path| path.remove(settings))
}

/// Restores the text of each assigned value for which the node expects a string, such as `200` or a JSON body.
///
/// Only the node knows the type of a key. Returns true if a value changed, which happens at most once for each.
pub(super) fn restore_text(
    settings: &mut Value,
    assignments: &[Assignment],
    error: &CliError,
) -> bool {
    let CliError::Api(rejection) = error else { return false };
    let expects_text = |problem: &&Problem| match problem.code {
        Some(code) => code == ProblemCode::ExpectedString,
        None => legacy_text::problems::expects_string(&problem.detail),
    };
    let mut is_changed = false;
    for problem in rejection.field_errors.iter().filter(expects_text) {
        if let Some(assignment) =
            assignments.iter().rfind(|one| one.path.json_pointer() == problem.pointer)
            && let Some(value) = settings.pointer_mut(&problem.pointer)
            && !value.is_string()
        {
            *value = json!(assignment.text);
            is_changed = true;
        }
    }
    is_changed
}

/// Returns the value at a path, and creates what is missing. The index after a list's last item appends one.
fn entry<'a>(parent: &'a mut Value, path: &[String]) -> Result<&'a mut Value, String> {
    let Some((key, rest)) = path.split_first() else { return Ok(parent) };
    let index = key.parse::<usize>().ok();
    if parent.is_null() {
        *parent = if index.is_some() { json!([]) } else { json!({}) };
    }
    let child = match parent {
        Value::Object(keys) => keys.entry(key.as_str()).or_insert(Value::Null),
        Value::Array(items) => {
            let length = items.len();
            if index == Some(length) {
                items.push(Value::Null);
            }
            let item = index.and_then(|index| items.get_mut(index));
            item.ok_or_else(|| format!("expected an index from 0 to {length} instead of `{key}`"))?
        }
        _ => return Err(format!("the value before `{key}` is neither a mapping nor a list")),
    };
    entry(child, rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object() -> Value {
        json!({"title": "a", "list": [1]})
    }

    #[test]
    fn a_short_key_replaces_the_target_in_the_check() {
        let mut resource = json!({"check": {"http": {"url": "http://a/"}}});
        assign(&mut resource, &["url=http://b/".parse().unwrap()]).unwrap();
        assert_eq!(resource, json!({"check": {"http": {"url": "http://b/"}}}));
    }

    #[test]
    fn assignment_creates_its_path_and_keeps_text_as_it_was_typed() {
        for (assignment, pointer, expected) in [
            ("rules.0.expr=up == 0", "/rules", json!([{"expr": "up == 0"}])),
            ("list.1=99.9", "/list", json!([1, 99.9])),
            ("list=[ann, {b: true}]", "/list", json!(["ann", {"b": true}])),
            ("labels.app\\.io=1", "/labels", json!({"app.io": "1"})),
            ("new=1.10", "/new", json!("1.10")),
            ("new=Shop #1: sales", "/new", json!("Shop #1: sales")),
            ("new={{ $value }} errors", "/new", json!("{{ $value }} errors")),
            ("new=\"7\"", "/new", json!("7")),
            ("title=2027", "/title", json!("2027")),
            ("title={job=\"a\"}", "/title", json!("{job=\"a\"}")),
        ] {
            let mut settings = object();
            assign(&mut settings, &[assignment.parse().unwrap()]).unwrap();
            assert_eq!(settings.pointer(pointer), Some(&expected), "{assignment}");
        }
    }

    #[test]
    fn path_that_leads_nowhere_is_an_error() {
        for assignment in ["list.2=a", "list.x=a", "title.x=a"] {
            assert!(assign(&mut object(), &[assignment.parse().unwrap()]).is_err(), "{assignment}");
        }
        for (path, exists) in [("list.0", true), ("title", true), ("list.1", false), ("a.b", false)]
        {
            let removed = path.parse::<SettingPath>().unwrap().remove(&mut object());
            assert_eq!(removed.is_ok(), exists, "{path}");
        }
        for text in ["a", "=a", "a..b=c", "a[0]=b"] {
            assert!(text.parse::<Assignment>().is_err(), "{text}");
        }
    }
}
