//! The keys of a kind, and what is written for them.

use std::path::PathBuf;

use alerts::{
    template::{self, Surroundings, Template},
    truth,
};
use model::decode::{Fields, word};
use serde_json::Value;

use crate::{
    Reading,
    check::{Check, check_file, check_url, one_line},
    http::Tls,
    path, read, url,
};

/// The fault of a template whose output is blank.
pub(crate) const BLANK: &str = "it printed nothing";

/// What a key takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Takes {
    Template,
    /// A template that is one for HTML, unless `parse_mode` says otherwise.
    Html,
    /// Lists and objects whose texts are templates.
    Tree,
    Text,
    OneOf(&'static [&'static str]),
    Url,
    HostAndPort,
    Flag,
    Number,
    Tls,
}

/// Handling of a text that is blank.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum IfBlank {
    Keep,
    /// The default replaces a template's blank output, but `''` leaves the text out.
    DefaultUnlessLiteral,
    Default,
}

/// A key, and the one that names a file in its place, if there is one.
type Names = (&'static str, Option<&'static str>);

#[derive(Debug)]
pub(crate) struct Key {
    pub(crate) name: &'static str,
    takes: Takes,
    file: Option<&'static str>,
    default: &'static str,
    if_blank: IfBlank,
    check: Option<Check>,
    /// A key without which this one does not work.
    pub(crate) partner: Option<&'static str>,
    pub(crate) global: Option<Names>,
}

#[derive(Debug, Clone)]
pub(crate) enum Setting {
    Plain(Value),
    File(PathBuf),
    Template(Template),
    /// A template of the user's, the one to use if it fails, and the test for output that counts as a failure.
    OrElse(Box<Self>, Template, fn(&str) -> bool),
    List(Vec<Self>),
    Object(Vec<(String, Self)>),
    Tls(Tls),
}

impl Key {
    pub(crate) const fn new(name: &'static str, takes: Takes) -> Self {
        Self {
            name,
            takes,
            file: None,
            default: "",
            if_blank: IfBlank::Keep,
            check: None,
            partner: None,
            global: None,
        }
    }

    pub(crate) const fn template(name: &'static str, default: &'static str) -> Self {
        Self::new(name, Takes::Template).or(default)
    }

    pub(crate) const fn or(self, default: &'static str) -> Self {
        Self { default, ..self }
    }

    /// A text that the service requires: the default replaces a blank one.
    pub(crate) const fn required(self) -> Self {
        Self { if_blank: IfBlank::Default, ..self }
    }

    /// A text that describes the outage, but that the user may turn off with `''`.
    pub(crate) const fn content(self) -> Self {
        Self { if_blank: IfBlank::DefaultUnlessLiteral, ..self }
    }

    /// Validates the text when it is loaded, unless it is a template.
    pub(crate) const fn check(self, check: Check) -> Self {
        Self { check: Some(check), ..self }
    }

    pub(crate) const fn with(self, partner: &'static str) -> Self {
        Self { partner: Some(partner), ..self }
    }

    pub(crate) const fn file(self, key: &'static str) -> Self {
        Self { file: Some(key), ..self }
    }

    pub(crate) const fn global(self, key: &'static str, file: Option<&'static str>) -> Self {
        Self { global: Some((key, file)), ..self }
    }

    pub(crate) fn is_written(&self, fields: &mut Fields<'_>) -> bool {
        self.names().any(|key| fields.raw(key).is_some())
    }

    /// Its name, and that of the key for a file.
    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> {
        [self.name].into_iter().chain(self.file)
    }

    /// What an integration says, or else `global`, or else the default.
    pub(crate) fn settle(&self, fields: &mut Fields<'_>, reading: &Reading<'_>) -> Option<Setting> {
        let is_html = self.takes == Takes::Html
            && (self.name == "html" || fields.raw("parse_mode").is_none_or(|mode| mode == "HTML"));
        let own = self.read(fields, (self.name, self.file), reading, is_html);
        let given = own.or_else(|| reading.globals.get(self.global?.0).cloned());
        let given = given.filter(|given| !(given.is_empty() && self.if_blank == IfBlank::Default));
        let usual = || {
            self.parse(&self.default.into(), reading, is_html)
                .ok()
                .filter(|_| !self.default.is_empty())
        };
        let found = given.or_else(usual)?;
        let safe = || template::Library::default().compile(self.default, is_html).ok();
        Some(match &found {
            Setting::Template(template) if !template.is_built_in() => {
                let is_blank: fn(&str) -> bool = match self.if_blank {
                    IfBlank::Keep => |_| false,
                    _ if is_html => is_blank_html,
                    _ => |text| text.trim().is_empty(),
                };
                Setting::OrElse(Box::new(found), safe()?, is_blank)
            }
            _ => found,
        })
    }

    pub(crate) fn read(
        &self,
        fields: &mut Fields<'_>,
        (name, file): Names,
        reading: &Reading<'_>,
        is_html: bool,
    ) -> Option<Setting> {
        if self.takes == Takes::Tls {
            return fields.within(name, |tls| Setting::Tls(Tls::decode(tls, reading.base)));
        }
        let (written, named) = (
            fields.optional(name, |value| self.parse(value, reading, is_html)),
            file.and_then(|key| fields.optional(key, path(reading.base))),
        );
        if written.is_some() && named.is_some() {
            fields.problem(name, format!("write `{name}` or `{name}_file`, not both"));
        }
        let literal = fields.raw(name).and_then(|value| word(value).ok());
        if let Some(text) = literal.filter(|text| !text.trim().is_empty() && !text.contains("{{"))
            && let Some(Err(why)) = self.check.map(|check| check(text.trim()))
        {
            fields.warn(name, why);
        }
        if let Some((key, named)) = file.zip(named.as_ref()) {
            let usual: Check = if self.takes == Takes::Url { check_url } else { one_line };
            check_file(fields, key, named, self.check.unwrap_or(usual));
        }
        written.or(named.map(Setting::File))
    }

    fn parse(
        &self,
        value: &Value,
        reading: &Reading<'_>,
        is_html: bool,
    ) -> Result<Setting, String> {
        let plain = match self.takes {
            Takes::Template | Takes::Html if word(value)?.trim().is_empty() => "".into(),
            Takes::Template | Takes::Html => {
                return reading.library.compile(&word(value)?, is_html).map(Setting::Template);
            }
            Takes::Tree if value.is_array() || value.is_object() => return tree(value, reading),
            Takes::Tree | Takes::Tls => {
                return Err("expected a list, or keys and values".to_owned());
            }
            Takes::Text => word(value)?.into(),
            Takes::OneOf(allowed) => {
                let found = word(value)?;
                allowed
                    .contains(&&*found)
                    .then_some(found)
                    .ok_or_else(|| format!("expected one of {allowed:?}"))?
                    .into()
            }
            Takes::Url => url(value)?.as_str().into(),
            Takes::HostAndPort => {
                let is_one = |text: &String| {
                    text.rsplit_once(':')
                        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
                };
                Some(word(value)?)
                    .filter(is_one)
                    .ok_or("expected a host and a port, such as mail.example.net:587")?
                    .into()
            }
            Takes::Flag => truth(value)?.into(),
            Takes::Number => {
                word(value)?.parse::<i64>().map_err(|_| "expected a whole number")?.into()
            }
        };
        Ok(Setting::Plain(plain))
    }
}

/// Tags alone show nothing, and Telegram rejects such a message.
fn is_blank_html(text: &str) -> bool {
    let mut pieces = text.split('<');
    let before = pieces.next().unwrap_or_default();
    let after_tags = pieces.map(|piece| piece.split_once('>').map_or(piece, |(_, rest)| rest));
    after_tags.chain([before]).all(|piece| piece.trim().is_empty())
}

fn tree(value: &Value, reading: &Reading<'_>) -> Result<Setting, String> {
    Ok(match value {
        Value::String(text) => Setting::Template(reading.library.compile(text, false)?),
        Value::Array(all) => {
            Setting::List(all.iter().map(|one| tree(one, reading)).collect::<Result<_, _>>()?)
        }
        Value::Object(all) => Setting::Object(
            all.iter()
                .map(|(name, one)| Ok((name.clone(), tree(one, reading)?)))
                .collect::<Result<_, String>>()?,
        ),
        other => Setting::Plain(other.clone()),
    })
}

impl Setting {
    /// Whether it is written as a blank text.
    pub(crate) fn is_empty(&self) -> bool {
        matches!(self, Self::Plain(Value::String(text)) if text.trim().is_empty())
    }

    /// Its value for one message. A template that fails is told in `faults`.
    pub(crate) fn value(
        &self,
        data: &template::Value,
        around: &mut Surroundings,
        faults: &mut Vec<String>,
    ) -> Result<Value, String> {
        Ok(match self {
            Self::Plain(value) => value.clone(),
            Self::File(file) => read(file)?.into(),
            Self::Template(template) => template
                .render(data, around)
                .map_err(|why| faults.push(why))
                .unwrap_or_default()
                .into(),
            Self::OrElse(own, usual, is_blank) => {
                let before = faults.len();
                let found = own.value(data, around, faults)?;
                if faults.len() == before && found.as_str().is_some_and(is_blank) {
                    faults.push(BLANK.to_owned());
                }
                if faults.len() == before { found } else { usual.render(data, around)?.into() }
            }
            Self::List(all) => {
                all.iter().map(|one| one.value(data, around, faults)).collect::<Result<_, _>>()?
            }
            Self::Object(all) => all
                .iter()
                .map(|(name, one)| Ok((name.clone(), one.value(data, around, faults)?)))
                .collect::<Result<_, String>>()?,
            Self::Tls(_) => Value::Null,
        })
    }
}
