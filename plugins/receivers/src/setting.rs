//! Turns the values of an integration's keys into settings: compiled templates, files and plain values.

use std::{path::PathBuf, sync::Arc};

use alerts::template::{self, RenderContext, Template};
use client::SecretString;
use endpoint::OAuth2;
use model::{
    decode::word,
    kind::{Blank, Key, Table, ValueType, schema::of_value},
};
use serde_json::Value;

use crate::{
    ReceiverDecoder,
    check::{Validator, check_file, check_url, one_line},
    declared::{URL, in_global},
    http::Tls,
    kinds::Kind,
    oauth2, path, read,
};

/// Error for a template whose output is blank.
pub(crate) const BLANK: &str = "it printed nothing";

#[derive(Debug, Clone)]
pub(crate) enum Setting {
    Plain(Value),
    /// The literal value of a credential.
    Secret(SecretString),
    File(PathBuf),
    Template(Template),
    /// A custom template, its fallback, and a predicate for output that counts as a failure.
    WithFallback(Box<Self>, Template, fn(&str) -> bool),
    List(Vec<Self>),
    Object(Vec<(String, Self)>),
    Tls(Tls),
    OAuth2(Arc<OAuth2>),
}

/// A key of a kind, together with the `NAME_file` key that may replace it.
pub(crate) struct Param {
    pub(crate) key: Key,
    file: Option<Key>,
    check: Option<Validator>,
}

impl Kind {
    pub(crate) fn params(&self) -> impl Iterator<Item = Param> {
        self.keys.iter().filter(|key| !key.name.ends_with("_file")).map(|key| Param {
            key: *key,
            file: self
                .keys
                .iter()
                .find(|file| file.name.strip_suffix("_file") == Some(key.name))
                .copied(),
            check: self
                .validators
                .iter()
                .find(|(name, _)| *name == key.name)
                .map(|(_, check)| *check),
        })
    }
}

impl Param {
    /// Its counterpart in `global`.
    pub(crate) fn in_global(&self) -> Option<Self> {
        Some(Self {
            key: in_global(&self.key)?,
            file: self.file.as_ref().and_then(in_global),
            check: self.check,
        })
    }

    /// True for the keys that can be read from a file, which is offered only for credentials.
    pub(crate) fn is_credential(&self) -> bool {
        self.file.is_some()
    }

    /// Returns the raw value or file name.
    pub(crate) fn raw<'a>(&self, table: &Table<'a>) -> Option<&'a Value> {
        table.raw(self.key.name).or_else(|| table.raw(self.file?.name))
    }

    /// The integration's own setting, or else that of `global`, or else the default.
    pub(crate) fn resolve(
        &self,
        table: &Table<'_>,
        decoder: &ReceiverDecoder<'_>,
        is_html: bool,
    ) -> Option<Setting> {
        if let ValueType::Shorthand(keys) = self.key.value_type {
            let section = table.section(self.key.name);
            let resolve = |key: &Key| {
                let param = Self { key: *key, file: None, check: None };
                Some((key.name.to_owned(), param.resolve(&section, decoder, is_html)?))
            };
            return Some(Setting::Object(keys.iter().filter_map(resolve).collect()));
        }
        let blank =
            if let ValueType::Template(blank) = self.key.value_type { blank } else { Blank::Keep };
        let own = self.read(table, decoder, is_html);
        let given = own.or_else(|| decoder.globals.get(self.key.global?).cloned());
        let given = given.filter(|given| !(given.is_empty() && blank == Blank::Default));
        let default: Option<Value> = table.default(self.key.name);
        let found = given.or_else(|| self.compile(default.as_ref()?, decoder, is_html).ok())?;
        Some(match &found {
            Setting::Template(template) if !template.is_built_in() => {
                let is_blank: fn(&str) -> bool = match blank {
                    Blank::Keep => |_| false,
                    _ if is_html => is_blank_html,
                    _ => |text| text.trim().is_empty(),
                };
                let default = default.as_ref().and_then(Value::as_str).unwrap_or_default();
                let safe = template::Library::default().compile(default, is_html).ok()?;
                Setting::WithFallback(Box::new(found), safe, is_blank)
            }
            _ => found,
        })
    }

    /// Returns the setting from `table` itself, ignoring `global` and the default.
    pub(crate) fn read(
        &self,
        table: &Table<'_>,
        decoder: &ReceiverDecoder<'_>,
        is_html: bool,
    ) -> Option<Setting> {
        let name = self.key.name;
        if matches!(self.key.value_type, ValueType::Object(_)) {
            let section = table.table(name)?;
            return if name.ends_with("oauth2") {
                oauth2::decode(&section, decoder.base).map(Setting::OAuth2)
            } else {
                Some(Setting::Tls(Tls::decode(&section, decoder.base)))
            };
        }
        let compile = |value| {
            self.compile(&value, decoder, is_html)
                .map_err(|reason| table.problem(name, reason))
                .ok()
        };
        let written = table.written::<Value>(name).and_then(compile);
        let file = self.file.and_then(|key| Some((key.name, path(table, key.name, decoder.base)?)));
        if written.is_some() && file.is_some() {
            table.problem(name, format!("write `{name}` or `{name}_file`, not both"));
        }
        let literal = table.raw(name).and_then(|value| word(value).ok());
        if let Some(text) = literal.filter(|text| !text.trim().is_empty() && !text.contains("{{"))
            && let Some(Err(reason)) = self.check.map(|check| check(text.trim()))
        {
            table.warn(name, reason);
        }
        if let Some((key, file)) = &file {
            let is_url = of_value(&self.key.value_type) == of_value(&URL);
            let fallback: Validator = if is_url { check_url } else { one_line };
            check_file(table, key, file, self.check.unwrap_or(fallback));
        }
        written.or(file.map(|(_, file)| Setting::File(file)))
    }

    fn compile(
        &self,
        value: &Value,
        decoder: &ReceiverDecoder<'_>,
        is_html: bool,
    ) -> Result<Setting, String> {
        match (self.key.value_type, value) {
            (ValueType::Template(_), Value::String(text)) if text.trim().is_empty() => {
                Ok(Setting::Plain("".into()))
            }
            (ValueType::Template(_), Value::String(text)) => {
                decoder.library.compile(text, is_html).map(Setting::Template)
            }
            (_, Value::String(text)) if self.is_credential() => {
                Ok(Setting::Secret(text.as_str().into()))
            }
            (_, Value::Array(_) | Value::Object(_)) => tree(value, decoder),
            _ => Ok(Setting::Plain(value.clone())),
        }
    }
}

/// Tags alone render as nothing, and Telegram rejects such a message.
fn is_blank_html(text: &str) -> bool {
    let mut pieces = text.split('<');
    let before = pieces.next().unwrap_or_default();
    let after_tags = pieces.map(|piece| piece.split_once('>').map_or(piece, |(_, rest)| rest));
    after_tags.chain([before]).all(|piece| piece.trim().is_empty())
}

fn tree(value: &Value, decoder: &ReceiverDecoder<'_>) -> Result<Setting, String> {
    Ok(match value {
        Value::String(text) => Setting::Template(decoder.library.compile(text, false)?),
        Value::Array(all) => {
            Setting::List(all.iter().map(|one| tree(one, decoder)).collect::<Result<_, _>>()?)
        }
        Value::Object(all) => Setting::Object(
            all.iter()
                .map(|(name, one)| Ok((name.clone(), tree(one, decoder)?)))
                .collect::<Result<_, String>>()?,
        ),
        other => Setting::Plain(other.clone()),
    })
}

impl Setting {
    /// True if the setting is a literal blank string.
    pub(crate) fn is_empty(&self) -> bool {
        match self {
            Self::Plain(Value::String(text)) => text.trim().is_empty(),
            Self::Secret(text) => text.expose().trim().is_empty(),
            _ => false,
        }
    }

    /// Returns the value for one notification. Template errors are added to `errors`.
    pub(crate) fn value(
        &self,
        data: &template::Value,
        context: &mut RenderContext,
        errors: &mut Vec<String>,
    ) -> Result<Value, String> {
        Ok(match self {
            Self::Plain(value) => value.clone(),
            Self::Secret(text) => text.expose().into(),
            Self::File(file) => read(file)?.into(),
            Self::Template(template) => template
                .render(data, context)
                .map_err(|reason| errors.push(reason))
                .unwrap_or_default()
                .into(),
            Self::WithFallback(own, fallback, is_blank) => {
                let before = errors.len();
                let found = own.value(data, context, errors)?;
                if errors.len() == before && found.as_str().is_some_and(is_blank) {
                    errors.push(BLANK.to_owned());
                }
                if errors.len() == before { found } else { fallback.render(data, context)?.into() }
            }
            Self::List(all) => {
                all.iter().map(|one| one.value(data, context, errors)).collect::<Result<_, _>>()?
            }
            Self::Object(all) => all
                .iter()
                .map(|(name, one)| Ok((name.clone(), one.value(data, context, errors)?)))
                .collect::<Result<_, String>>()?,
            Self::Tls(_) | Self::OAuth2(_) => Value::Null,
        })
    }
}
