//! The results of a script, and their file format: each step, followed by its result as indented JSON.

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::{
    compare,
    script::{self, INDENT},
};

/// Lines are filled up to this width, which is that of the project's other text files.
const WIDTH: usize = 120;

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Recording {
    entries: Vec<Entry>,
}

#[derive(Debug, PartialEq)]
struct Entry {
    step: String,
    result: Value,
}

impl Recording {
    /// Adds a result. A repeated step is numbered, so that a listed difference can name one occurrence.
    pub(crate) fn push(&mut self, line: &str, result: Value) {
        let mut step = line.to_owned();
        let mut occurrence = 1;
        while self.steps().any(|known| known == step) {
            occurrence += 1;
            step = format!("{line} ({occurrence})");
        }
        self.entries.push(Entry { step, result });
    }

    pub(crate) fn parse(text: &str) -> Result<Self> {
        let mut recording = Self::default();
        for block in script::blocks(text)? {
            let result = serde_json::from_str(&block.body).context(block.line.to_owned())?;
            recording.push(block.line, result);
        }
        Ok(recording)
    }

    pub(crate) fn render(&self) -> String {
        let mut text = String::new();
        for Entry { step, result } in &self.entries {
            text.push_str(&format!("{step}\n{INDENT}{}\n", render(result, INDENT)));
        }
        text
    }

    /// Returns each difference as `STEP | PATH | OLD -> NEW`.
    pub(crate) fn differences(&self, current: &Self) -> Result<Vec<String>> {
        ensure!(self.steps().eq(current.steps()), "the script has changed; record it again");
        let mut lines = Vec::new();
        for (old, new) in self.entries.iter().zip(&current.entries) {
            let found = compare::differences(&old.result, &new.result);
            lines.extend(found.iter().map(|line| format!("{} | {line}", old.step)));
        }
        Ok(lines)
    }

    fn steps(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(|entry| entry.step.as_str())
    }
}

/// Parses a JSON document. Any other text becomes a list of its lines, each a JSON document or a string.
pub(crate) fn parse_body(text: &str) -> Value {
    // A generated id that consists of digits must not become a number.
    let document = |text: &str| {
        serde_json::from_str(text)
            .ok()
            .filter(|value: &Value| value.is_object() || value.is_array())
    };
    if text.is_empty() {
        return Value::Null;
    }
    document(text).unwrap_or_else(|| {
        let lines = text.split_terminator('\n');
        lines.map(|line| document(line).unwrap_or_else(|| line.into())).collect()
    })
}

fn render(value: &Value, indent: &str) -> String {
    let inner = format!("{indent} ");
    match value {
        Value::Object(fields) => {
            let parts = fields.iter().map(|(key, field)| {
                format!("{}:{}", Value::from(key.as_str()), render(field, &inner))
            });
            format!("{{{}}}", fill(parts, &inner))
        }
        Value::Array(items) => {
            format!("[{}]", fill(items.iter().map(|item| render(item, &inner)), &inner))
        }
        _ => value.to_string(),
    }
}

/// Joins parts with commas, and starts a new line before a part that does not fit.
fn fill(parts: impl Iterator<Item = String>, indent: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for part in parts {
        match lines.last_mut() {
            Some(line) if indent.len() + line.len() + part.len() < WIDTH => {
                line.push_str(", ");
                line.push_str(&part);
            }
            _ => lines.push(part),
        }
    }
    lines.join(&format!(",\n{indent}"))
}

mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_recording_is_read_back_unchanged() {
        let mut recording = Recording::default();
        recording.push("$ get", json!({"body": vec![json!({"a\"": "# b\n", "c": []}); 30]}));
        recording.push("$ get", json!({"exit": 1}));
        assert_eq!(Recording::parse(&recording.render()).unwrap(), recording);
    }

    #[test]
    fn a_step_that_only_one_side_has_is_an_error() {
        let mut longer = Recording::default();
        longer.push("$ get", json!({"exit": 0}));
        assert!(longer.differences(&Recording::default()).is_err());
        assert!(Recording::default().differences(&longer).is_err());
    }
}
