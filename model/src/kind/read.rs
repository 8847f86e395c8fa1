//! Decodes a document by the keys of its kind. Reports all problems at once, and normalizes equivalent documents to one
//! form.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::{Absent, FileContent, Key, KeyProblems, Section, ValidateFn, ValueType};
use crate::{
    decode::{
        Fields, InvalidValue, ProblemCode, Problems, body, boolean, did_you_mean, duration,
        entries, integer, items, nearest, number, size, text, word,
    },
    spec::Origin,
};

/// Maximum length of a file path, in bytes.
pub(super) const MAX_PATH: usize = 1_000;
/// Maximum length of a secret's name, in bytes.
pub(super) const MAX_SECRET: usize = 100;
/// Maximum length of a URL, in bytes.
pub(super) const MAX_URL: usize = 2_000;
/// Maximum length of a `host:port`, in bytes.
pub(super) const MAX_ADDRESS: usize = 300;
/// Maximum number of headers in a request.
pub(super) const MAX_HEADERS: usize = 32;
/// Maximum length of a header value, in bytes.
pub(super) const MAX_HEADER: usize = 2_000;

/// The context of a declaration, which determines what a check may refer to.
pub struct Context<'a> {
    /// The origin of the declaration.
    pub origin: Origin,
    /// The declaring node.
    pub node: &'a str,
    /// The names in the node's `secrets:` map.
    pub secrets: &'a BTreeSet<String>,
    /// Resolves file paths, if that is possible at this stage.
    pub files: Option<ResolveFile<'a>>,
}

/// Resolves a file path, given the pointer of its key, or returns why the file is unusable.
pub type ResolveFile<'a> = &'a dyn Fn(&str, FileContent, String) -> Result<String, InvalidValue>;

pub(super) struct Reader<'a> {
    pub(super) context: &'a Context<'a>,
    pub(super) problems: &'a Problems,
    /// True if an agent runs the check. Only the agent's own configuration then decides which files and secrets it may
    /// use, and nothing refers to the node.
    pub(super) is_for_agent: bool,
}

impl<'a> Reader<'a> {
    pub(super) const fn new(context: &'a Context<'a>, problems: &'a Problems) -> Self {
        Self { context, problems, is_for_agent: false }
    }

    /// Decodes and validates the document at a pointer.
    pub(super) fn document(
        &self,
        keys: &'static [Key],
        validate: ValidateFn,
        (value, pointer): (&Value, &str),
    ) -> Option<Value> {
        let before = self.problems.len();
        let document = self.object(keys, value, pointer)?;
        let mut found = KeyProblems::at(pointer);
        validate(&document, &mut found);
        found.problems.into_iter().for_each(|one| self.problems.report(one.pointer, one.detail));
        (self.problems.len() == before).then_some(Value::Object(document))
    }

    /// Decodes an object and fills in its stored defaults. A rejected value becomes `null`.
    pub(super) fn object(
        &self,
        keys: &'static [Key],
        value: &Value,
        pointer: &str,
    ) -> Option<Map<String, Value>> {
        let mut fields = Fields::new(value, pointer, self.problems)?;
        let mut read = Map::new();
        for key in keys {
            let found = fields.raw(key.name);
            let found = found.map(|value| self.value(&key.value_type, value, &fields.at(key.name)));
            let found = found
                .map(Option::unwrap_or_default)
                .filter(|value| !is_empty(&key.value_type, value));
            let found = found.or_else(|| self.absent(key, pointer));
            let is_implied = |value: &Value| {
                matches!(key.absent, Absent::Implied(_)) && key.default().as_ref() == Some(value)
            };
            if let Some(value) = found.filter(|value| !is_implied(value)) {
                read.insert(key.name.to_owned(), value);
            }
        }
        fields.finish();
        Some(read)
    }

    fn absent(&self, key: &Key, pointer: &str) -> Option<Value> {
        match key.absent {
            Absent::Nothing | Absent::Implied(_) => None,
            Absent::Filled(_) => key.default(),
            Absent::ThisNode => (!self.is_for_agent).then(|| self.context.node.into()),
            Absent::Required => {
                self.problems.report(pointer, format!("`{}` is missing", key.name));
                None
            }
        }
    }

    pub(super) fn value(&self, value_type: &ValueType, value: &Value, at: &str) -> Option<Value> {
        let read = match value_type {
            ValueType::Text(limit) => text(*limit)(value).map(Value::from),
            ValueType::Code(_) if self.context.origin == Origin::Api => {
                Err("only the node's configuration file may contain queries".to_owned())
            }
            ValueType::Body(limit) | ValueType::Code(limit) => body(*limit)(value).map(Value::from),
            ValueType::Integer(from, to) => integer(*from, *to)(value).map(Value::from),
            ValueType::Size(from, to) => size(*from, *to)(value).map(Value::from),
            ValueType::Number(from, below) => within(value, *from, *below),
            ValueType::Bool => boolean(value).map(Value::from),
            ValueType::Duration(from, to) => duration(*from, *to)(value).map(|span| json!(span)),
            ValueType::OneOf(what, known) => one_of(what, known, value),
            ValueType::Address => host_port(value),
            ValueType::Url => url("http", value),
            ValueType::WebSocketUrl => url("ws", value),
            ValueType::File(_) if self.is_for_agent => text(MAX_PATH)(value).map(Value::from),
            ValueType::File(content) => return self.file(*content, value, at),
            ValueType::Secret if value.is_string() => {
                return self.secret(value).map_err(|error| self.problems.add(error.at(at))).ok();
            }
            ValueType::Secret | ValueType::Entry => text(MAX_SECRET)(value).map(Value::from),
            ValueType::Template(_) => word(value).map(Value::from),
            ValueType::Any | ValueType::Recursive => Ok(value.clone()),
            ValueType::Custom(form) => (form.read)(value),
            ValueType::Headers => return self.headers(value, at),
            ValueType::List(limit, item) => return self.list(*limit, item, value, at),
            ValueType::Map(max, item) => {
                let all = entries(value, at, *max, self.problems)?.into_iter();
                return Some(
                    all.filter_map(|(at, name, one)| Some((name, self.value(item, one, &at)?)))
                        .collect(),
                );
            }
            ValueType::Shorthand(keys) if !value.is_object() => {
                return self.value(value_type, &json!({keys[0].name: value}), at);
            }
            ValueType::Object(keys) | ValueType::Shorthand(keys) => {
                return self.object(keys, value, at).map(Value::Object);
            }
        };
        let is_mistyped = takes_string(value_type) && !value.is_string();
        let code = is_mistyped.then_some(ProblemCode::ExpectedString);
        read.map_err(|detail| self.problems.add(InvalidValue { detail, code }.at(at))).ok()
    }

    fn list(&self, max: usize, value_type: &ValueType, value: &Value, at: &str) -> Option<Value> {
        let found = items(value, at, max, self.problems)?;
        let read = found.into_iter().map(|(at, item)| self.value(value_type, item, &at));
        read.collect::<Vec<_>>().into_iter().collect::<Option<_>>().map(Value::Array)
    }

    /// Decodes a file path. An unusable path is reported but still returned, so that other problems are found too.
    fn file(&self, content: FileContent, value: &Value, at: &str) -> Option<Value> {
        let written = text(MAX_PATH)(value).map_err(|detail| self.problems.report(at, detail));
        let path = written.ok()?;
        if self.context.origin == Origin::Api {
            let detail = "only the configuration file may name files of the node";
            self.problems.report(at, detail);
        }
        let resolved = self.context.files.map(|resolve| resolve(at, content, path.clone()));
        let resolved = resolved.unwrap_or_else(|| Ok(path.clone()));
        let resolved = resolved.map_err(|error| self.problems.add(error.at(at)));
        Some(resolved.unwrap_or(path).into())
    }

    /// Decodes a secret's name. API clients get no suggestions, which would reveal other names.
    fn secret(&self, value: &Value) -> Result<Value, InvalidValue> {
        let name = text(MAX_SECRET)(value)?;
        if self.is_for_agent || self.context.secrets.contains(&name) {
            return Ok(name.into());
        }
        let known: Vec<&str> = self.context.secrets.iter().map(String::as_str).collect();
        let hint = match self.context.origin {
            Origin::Config => nearest(&name, &known),
            Origin::Api => String::new(),
        };
        let detail = format!("the node's `secrets:` map has no `{name}`{hint}");
        let is_misspelled = !hint.is_empty() && did_you_mean(&name, &known).is_some();
        Err(InvalidValue { detail, code: is_misspelled.then_some(ProblemCode::MisspelledSecret) })
    }

    fn headers(&self, value: &Value, at: &str) -> Option<Value> {
        let mut headers = Map::new();
        for (at, name, value) in entries(value, at, MAX_HEADERS, self.problems)? {
            let token = |c: char| c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(c);
            if name.is_empty() || name.len() > 100 || !name.chars().all(token) {
                self.problems.report(at, "is not a header name (RFC 9110)");
            } else if let Some(value) = self.header(value, &at) {
                headers.insert(name.to_owned(), value);
            }
        }
        Some(Value::Object(headers))
    }

    /// Decodes a string or `{ secret: NAME }`.
    fn header(&self, value: &Value, at: &str) -> Option<Value> {
        const BY_NAME: &[Key] = &[Key::new("secret", ValueType::Secret, "The entry.")];
        if !value.is_object() {
            return self.value(&ValueType::Text(MAX_HEADER), value, at);
        }
        let read = self.object(BY_NAME, value, at)?;
        if !read.contains_key("secret") {
            let expected = "expected a string, or `{ secret: NAME }` with an entry of `secrets:`";
            self.problems.report(at, expected);
        }
        Some(Value::Object(read))
    }
}

/// Maximum number of entries in a section.
const MAX_ENTRIES: usize = 1_000;

/// Decodes a section of the configuration, a map of entries by name.
pub(super) fn section(
    section: &Section,
    value: &Value,
    pointer: &str,
    problems: &Problems,
) -> Map<String, Value> {
    let context =
        Context { origin: Origin::Config, node: "", secrets: &BTreeSet::new(), files: None };
    let reader = Reader::new(&context, problems);
    let mut read = Map::new();
    for (pointer, name, value) in entries(value, pointer, MAX_ENTRIES, problems).unwrap_or_default()
    {
        if name.is_empty() || name.len() > MAX_SECRET {
            problems.report(pointer, format!("a name has 1 to {MAX_SECRET} bytes"));
        } else if let Some(entry) = reader.object(section.keys, value, &pointer) {
            read.insert(name.to_owned(), Value::Object(entry));
        }
    }
    read
}

fn takes_string(value_type: &ValueType) -> bool {
    matches!(
        value_type,
        ValueType::Text(_)
            | ValueType::Body(_)
            | ValueType::Code(_)
            | ValueType::Secret
            | ValueType::Entry
            | ValueType::Template(_)
    )
}

/// Returns true for an empty list or object, which counts as absent unless the key accepts any JSON.
fn is_empty(value_type: &ValueType, value: &Value) -> bool {
    let is_empty =
        value.as_array().is_some_and(Vec::is_empty) || value.as_object().is_some_and(Map::is_empty);
    is_empty && !matches!(value_type, ValueType::Any)
}

fn within(value: &Value, from: f64, below: f64) -> Result<Value, String> {
    let found = number(value)?;
    if (from..below).contains(&found) {
        // Normalize -0.0 to 0.0.
        return Ok((found + 0.0).into());
    }
    Err(format!("{found} is outside {from} to below {below}"))
}

/// Decodes an enumeration value, case-insensitively.
fn one_of(what: &str, known: &[&str], value: &Value) -> Result<Value, String> {
    const MAX_LISTED: usize = 5;
    let word = value.as_str().unwrap_or_default();
    let found = known.iter().find(|known| value.is_string() && known.eq_ignore_ascii_case(word));
    found.map(|known| (*known).into()).ok_or_else(|| {
        // A short list helps more than a guess: the value may be a real one that is not supported.
        if known.len() > MAX_LISTED {
            return format!("unknown {what}{}", nearest(word, known));
        }
        let listed: Vec<_> =
            known.iter().map(|word| if word.is_empty() { "\"\"" } else { word }).collect();
        format!("unknown {what}; allowed are {}", listed.join(", "))
    })
}

/// Decodes `host:port`. An IPv6 address must be in brackets.
fn host_port(value: &Value) -> Result<Value, String> {
    let address = text(MAX_ADDRESS)(value)?;
    let invalid = || "expected host:port, such as db.example:5432 or [::1]:5432".to_owned();
    let (host, port) = address.rsplit_once(':').ok_or_else(invalid)?;
    let bare_v6 = host.contains(':') && !(host.starts_with('[') && host.ends_with(']'));
    let port: u16 = port.parse().map_err(|_| invalid())?;
    if host.is_empty() || host.contains([' ', '/']) || bare_v6 || port == 0 {
        return Err(invalid());
    }
    Ok(address.into())
}

/// Decodes a URL with this scheme, or with its variant for TLS.
fn url(scheme: &str, value: &Value) -> Result<Value, String> {
    let url = text(MAX_URL)(value)?;
    let rest = url
        .strip_prefix(scheme)
        .and_then(|rest| rest.strip_prefix("://").or_else(|| rest.strip_prefix("s://")));
    let authority = rest.map(|rest| rest.split(['/', '?', '#']).next().unwrap_or_default());
    match authority {
        None => Err(format!("expected a URL that starts with {scheme}:// or {scheme}s://")),
        Some(authority) if authority.contains('@') => Err("the URL must not contain a password; use basic_auth, bearer_token_file or bearer_token_secret"
            .to_owned()),
        Some(authority) if authority.is_empty() || authority.starts_with(':') => {
            Err("the URL has no host".to_owned())
        }
        Some(_) if url.contains(' ') => Err("the URL contains a space; write %20".to_owned()),
        Some(_) => Ok(url.into()),
    }
}
