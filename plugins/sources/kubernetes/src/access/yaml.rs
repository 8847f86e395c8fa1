//! Reads YAML or JSON as leniently as kubectl: of two equal keys the last wins, and any tag is ignored.
//!
//! Invariant: errors contain only a line number, because the text contains secrets.

use std::collections::BTreeMap;

use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};
use serde_json::{Map, Value};

const MAX_DEPTH: usize = 64;
/// Approximate size limit of the result in bytes, with aliases expanded.
const MAX_SIZE: usize = 64 << 20;
/// Approximate size of a value without its text.
const VALUE_SIZE: usize = 64;

/// Parses the documents of a file in UTF-8, or in UTF-16 with a byte order mark. Scalars of YAML other than null and
/// booleans remain strings.
///
/// # Errors
///
/// Returns the line in which the first document is malformed. kubectl reads no further, so a later error ends the list.
pub(crate) fn documents(file: &[u8]) -> Result<Vec<Value>, usize> {
    let (text, _, _) = encoding_rs::UTF_8.decode(file);
    if let Ok(document) = serde_json::from_str(&text) {
        return Ok(vec![document]);
    }
    let text = config::yaml::repaired(&text);
    let parser = Parser::new_from_str(&text);
    let mut reader = Reader { parser, anchors: BTreeMap::new(), size: 0, line: 1 };
    let mut documents = Vec::new();
    loop {
        let document = match reader.next_event() {
            Some(Event::StreamEnd) => return Ok(documents),
            Some(Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd) => continue,
            event => event.and_then(|event| reader.value(event, 0)),
        };
        match document {
            Some(Value::Null) => {}
            Some(document) => documents.push(document),
            None if documents.is_empty() => return Err(reader.line),
            None => return Ok(documents),
        }
    }
}

/// Builds values from the parser's events. Its methods return `None` after an error in `line`.
struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// Each anchored value with its size.
    anchors: BTreeMap<usize, (Value, usize)>,
    size: usize,
    line: usize,
}

impl<'a> Reader<'a> {
    fn next_event(&mut self) -> Option<Event<'a>> {
        let next = self.parser.next_event()?;
        self.line = match &next {
            Ok((_, span)) => span.start.line(),
            Err(error) => error.marker().line(),
        };
        next.ok().map(|(event, _)| event)
    }

    fn value(&mut self, event: Event<'a>, depth: usize) -> Option<Value> {
        let before = self.size;
        self.size += VALUE_SIZE;
        if depth > MAX_DEPTH || self.size > MAX_SIZE {
            return None;
        }
        let (value, anchor) = match event {
            Event::Scalar(text, style, anchor, _) => {
                let text = config::yaml::restored(text);
                self.size += text.len();
                (scalar(&text, style == ScalarStyle::Plain), anchor)
            }
            Event::SequenceStart(anchor, _) => (self.sequence(depth + 1)?, anchor),
            Event::MappingStart(anchor, _) => (self.mapping(depth + 1)?, anchor),
            Event::Alias(anchor) => {
                let (value, size) = self.anchors.get(&anchor)?;
                self.size += size;
                (Some(value).filter(|value| depth + height(value) <= MAX_DEPTH)?.clone(), 0)
            }
            _ => return None,
        };
        if anchor > 0 {
            let size = self.size - before;
            self.anchors.insert(anchor, (value.clone(), size));
            self.size += size;
        }
        Some(value)
    }

    fn sequence(&mut self, depth: usize) -> Option<Value> {
        let mut items = Vec::new();
        loop {
            match self.next_event()? {
                Event::SequenceEnd => return Some(Value::Array(items)),
                event => items.push(self.value(event, depth)?),
            }
        }
    }

    fn mapping(&mut self, depth: usize) -> Option<Value> {
        let mut entries = Map::new();
        loop {
            let key = match self.next_event()? {
                Event::MappingEnd => return Some(Value::Object(entries)),
                event => self.value(event, depth)?,
            };
            let event = self.next_event()?;
            let value = self.value(event, depth)?;
            match key {
                Value::String(key) if key == "<<" => merge(&mut entries, value),
                Value::String(key) => drop(entries.insert(key, value)),
                _ => {}
            }
        }
    }
}

fn scalar(text: &str, is_plain: bool) -> Value {
    match text {
        "" | "~" | "null" | "Null" | "NULL" if is_plain => Value::Null,
        "true" | "false" if is_plain => Value::Bool(text == "true"),
        _ => text.into(),
    }
}

/// Applies a merge key (<https://yaml.org/type/merge.html>).
fn merge(entries: &mut Map<String, Value>, from: Value) {
    match from {
        Value::Array(mappings) => mappings.into_iter().for_each(|one| merge(entries, one)),
        Value::Object(mapping) => {
            for (key, value) in mapping {
                entries.entry(key).or_insert(value);
            }
        }
        _ => {}
    }
}

fn height(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(height).max().unwrap_or(0),
        Value::Object(entries) => 1 + entries.values().map(height).max().unwrap_or(0),
        _ => 0,
    }
}

/// Fuzz target: any bytes give documents of bounded depth, or an error.
///
/// # Panics
///
/// If that does not hold.
pub fn fuzz(bytes: &[u8]) {
    // serde_json has its own limit of 128.
    let is_bounded = |document: &Value| height(document) <= 2 * MAX_DEPTH;
    assert!(documents(bytes).unwrap_or_default().iter().all(is_bounded));
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn anchors_duplicates_and_numbers_are_read() {
        let text = "a: &base {x: 007, y: ~}\nb: {<<: *base, y: 'null'}\nc: 1\nc: true\n---\n[";
        let expected =
            json!({"a": {"x": "007", "y": null}, "b": {"x": "007", "y": "null"}, "c": true});
        assert_eq!(documents(text.as_bytes()), Ok(vec![expected]));
    }

    #[test]
    fn list_may_end_below_its_key() {
        let expected = json!({"exec": {"args": ["token"]}});
        assert_eq!(documents(b"exec:\n  args: [\n  token\n  ]\n"), Ok(vec![expected]));
    }

    #[test]
    fn unprintable_characters_are_text() {
        let expected = json!({"name": "a\u{9e}"});
        assert_eq!(documents("# \u{80}\nname: a\u{9e}\n".as_bytes()), Ok(vec![expected]));
    }

    #[test]
    fn aliases_cannot_exhaust_memory() {
        let level = |n: usize| format!("a{n}: &a{n} [*a{0}, *a{0}, *a{0}, *a{0}]\n", n - 1);
        let text =
            format!("a0: &a0 {}\n{}", "x".repeat(9_000), (1..30).map(level).collect::<String>());
        assert!(documents(text.as_bytes()).is_err());
    }

    #[test]
    fn any_bytes_are_a_kubeconfig_or_rejected() {
        mutate::short("kubeconfig", 5_000, fuzz);
    }
}
