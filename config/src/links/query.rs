//! A query of a log store, with the placeholders of links.
//!
//! Invariant: a value stays inside its string.

use std::str::FromStr;

use super::{
    Values,
    escape::{Layer, open_strings},
    placeholder::Placeholder,
};

/// A query with placeholders such as `"${name}"`.
#[derive(Debug, Clone)]
pub struct QueryTemplate {
    parts: Vec<Part>,
    end: String,
}

#[derive(Debug, Clone)]
struct Part {
    before: String,
    placeholder: Placeholder,
    is_regex: bool,
}

/// The only kind of string that LogsQL, LogQL and Lucene share.
const STRING: Layer = Layer::Quoted('"');

impl FromStr for QueryTemplate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut parts = Vec::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once("${") {
            let prefix = &text[..text.len() - rest.len() + before.len()];
            let name;
            (name, rest) = after.split_once('}').ok_or("a placeholder has no closing `}`")?;
            let placeholder = Placeholder::parse(name)?;
            let layers =
                open_strings(prefix, false).map_err(|reason| format!("`${{{name}}}` {reason}"))?;
            if layers.first() != Some(&STRING) {
                return Err(format!("`${{{name}}}` must be in double quotes"));
            }
            let is_regex = layers.get(1) == Some(&Layer::Regex);
            parts.push(Part { before: before.to_owned(), placeholder, is_regex });
        }
        Ok(Self { parts, end: rest.to_owned() })
    }
}

impl QueryTemplate {
    /// Returns the query, or `None` if a placeholder has no value.
    #[must_use]
    pub fn render(&self, values: &Values<'_>) -> Option<String> {
        let mut query = String::new();
        for Part { before, placeholder, is_regex } in &self.parts {
            let mut value = placeholder.value(values)?;
            if *is_regex {
                value = Layer::Regex.escape(value)?;
            }
            query += before;
            query += &STRING.escape(value)?;
        }
        Some(query + &self.end)
    }
}
