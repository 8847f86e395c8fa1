//! The allow list. Reading a setting removes it, and each one that remains becomes a note.

use serde_json::{Map, Value};

/// The limits of a panel's `notes`.
const MAX_NOTES: usize = 20;
const MAX_NOTE_CHARS: usize = 500;

/// The settings that are not yet converted. A path is a list of keys, separated by dots.
pub(super) struct Settings {
    values: Value,
    /// The path of these settings, for notes.
    place: String,
}

impl Settings {
    pub(super) fn new(values: Value) -> Self {
        Self::at("", values)
    }

    pub(super) fn at(place: &str, values: Value) -> Self {
        Self { values, place: place.to_owned() }
    }

    pub(super) fn peek(&self, path: &str) -> &Value {
        path.split('.').fold(&self.values, |value, key| &value[key])
    }

    pub(super) fn take(&mut self, path: &str) -> Value {
        let found = path.split('.').try_fold(&mut self.values, |value, key| value.get_mut(key));
        found.map(Value::take).unwrap_or_default()
    }

    /// Adds or replaces a setting, unless the value is null.
    pub(super) fn set(&mut self, path: &str, value: impl Into<Value>) {
        let value: Value = value.into();
        if value.is_null() {
            return;
        }
        let mut slot = &mut self.values;
        for key in path.split('.') {
            if !slot.is_object() {
                *slot = Value::Object(Map::new());
            }
            slot = &mut slot[key];
        }
        *slot = value;
    }

    /// Moves a setting to another path.
    pub(super) fn rename(&mut self, from: &str, to: &str) {
        let value = self.take(from);
        self.set(to, value);
    }

    /// Removes a setting only if `parse` understands it, so that an unknown value is reported.
    pub(super) fn read<T>(
        &mut self,
        path: &str,
        parse: impl FnOnce(&Value) -> Option<T>,
    ) -> Option<T> {
        let parsed = parse(self.peek(path))?;
        self.take(path);
        Some(parsed)
    }

    /// Reads a text that is not empty, and has at most `max` characters.
    pub(super) fn text(&mut self, path: &str, max: usize) -> Option<String> {
        self.read(path, |value| text(value, max))
    }

    pub(super) fn number(&mut self, path: &str) -> Option<f64> {
        self.read(path, number)
    }

    /// Reads a number that is not negative, rounded up and limited to `max`.
    pub(super) fn integer(&mut self, path: &str, max: u64) -> Option<u64> {
        let positive = self.read(path, |value| number(value).filter(|found| *found >= 0.0))?;
        Some((positive.ceil() as u64).min(max))
    }

    pub(super) fn flag(&mut self, path: &str) -> Option<bool> {
        self.read(path, Value::as_bool)
    }

    pub(super) fn is_on(&mut self, path: &str) -> bool {
        self.flag(path) == Some(true)
    }

    /// Reads one of several words, and returns its translation.
    pub(super) fn choice<T: Copy>(&mut self, path: &str, words: &[(&str, T)]) -> Option<T> {
        self.read(path, |value| translate(value, words))
    }

    pub(super) fn list(&mut self, path: &str) -> Vec<Value> {
        if !self.peek(path).is_array() {
            return Vec::new();
        }
        match self.take(path) {
            Value::Array(items) => items,
            _ => Vec::new(),
        }
    }

    pub(super) fn entries(&mut self, path: &str) -> Map<String, Value> {
        self.read(path, |value| value.as_object().cloned()).unwrap_or_default()
    }

    /// Splits off the settings below a path. The caller must finish them.
    pub(super) fn section(&mut self, path: &str) -> Self {
        Self { place: join(&self.place, path), values: self.take(path) }
    }

    /// Drops settings that change neither the data nor its meaning.
    pub(super) fn ignore(&mut self, paths: &[&str]) {
        for path in paths {
            self.take(path);
        }
    }

    /// Drops a setting if it has the value that describes our own behaviour.
    pub(super) fn ignore_if(&mut self, path: &str, value: impl Into<Value>) {
        let expected: Value = value.into();
        if *self.peek(path) == expected {
            self.take(path);
        }
    }

    pub(super) fn into_rest(self) -> Value {
        self.values
    }

    /// Reports the remaining settings.
    pub(super) fn finish(self, notes: &mut Notes) {
        report(&self.values, &self.place, notes);
    }
}

/// Skips what is empty or switched off. The few settings that are on by default are read explicitly.
fn report(value: &Value, path: &str, notes: &mut Notes) {
    let shown = match value {
        Value::Null | Value::Bool(false) => return,
        Value::String(text) if text.is_empty() => return,
        Value::Array(items) if items.is_empty() => return,
        Value::Object(keys) => {
            // AngularJS has left `$$hashKey` in the lists of old dashboards.
            for (key, inner) in keys.iter().filter(|(key, _)| *key != "$$hashKey") {
                report(inner, &join(path, key), notes);
            }
            return;
        }
        Value::Array(_) => String::new(),
        Value::String(text) => format!(" ({})", shorten(text, 60)),
        Value::Bool(true) | Value::Number(_) => format!(" ({value})"),
    };
    let path = path.trim_start_matches("fieldConfig.defaults.");
    notes.add(format!("The setting {path}{shown} was not converted."));
}

fn join(path: &str, key: &str) -> String {
    let key = shorten(key, 60);
    if path.is_empty() { key } else { format!("{path}.{key}") }
}

/// The distinct notes of a panel, within the limits of the API.
#[derive(Default)]
pub(super) struct Notes {
    lines: Vec<String>,
    has_more: bool,
}

impl Notes {
    pub(super) fn add(&mut self, note: impl AsRef<str>) {
        let note = shorten(note.as_ref(), MAX_NOTE_CHARS);
        if self.lines.contains(&note) {
            return;
        }
        if self.lines.len() + 1 < MAX_NOTES {
            self.lines.push(note);
        } else {
            self.has_more = true;
        }
    }

    pub(super) fn finish(mut self) -> Option<Vec<String>> {
        if self.has_more {
            self.lines.push("Further settings were not converted either.".to_owned());
        }
        (!self.lines.is_empty()).then_some(self.lines)
    }
}

/// Returns a text that is not empty, and has at most `max` characters. Old dashboards have numbers in place of texts.
pub(super) fn text(value: &Value, max: usize) -> Option<String> {
    let found = match value {
        Value::String(found) => found.clone(),
        Value::Number(found) => found.to_string(),
        _ => return None,
    };
    (!found.is_empty() && found.chars().count() <= max).then_some(found)
}

/// Returns a finite number. Old dashboards have texts in place of numbers.
pub(super) fn number(value: &Value) -> Option<f64> {
    let found = value.as_f64().or_else(|| value.as_str()?.trim().parse::<f64>().ok());
    found.filter(|found| found.is_finite())
}

pub(super) fn translate<T: Copy>(value: &Value, words: &[(&str, T)]) -> Option<T> {
    let written = value.as_str()?;
    words.iter().find(|(word, _)| *word == written).map(|(_, meaning)| *meaning)
}

/// Limits a text to `max` characters, of which the last is an ellipsis if something is missing.
pub(super) fn shorten(text: &str, max: usize) -> String {
    if text.chars().nth(max).is_none() {
        return text.to_owned();
    }
    text.chars().take(max - 1).chain(['…']).collect()
}

/// Removes the keys that were written from a `None`.
pub(super) fn remove_nulls(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        Value::Object(keys) => {
            keys.retain(|_, inner| !inner.is_null());
            keys.values_mut().for_each(remove_nulls);
        }
        _ => {}
    }
}
