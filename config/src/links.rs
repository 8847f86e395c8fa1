//! The `links` section: URL templates that lead from resources and incidents to logs and traces in other systems.
//!
//! Invariant: a rendered link is an HTTP or HTTPS URL, and no value changes its structure.

mod escape;
mod placeholder;
mod query;
mod template;

use model::{
    WallTime,
    decode::word,
    event::Description,
    kind::{Key, Table, ValueType},
    selector::{MAX_SELECTOR, Selector},
};

pub use query::QueryTemplate;
pub use template::Template;

const LINK_KEYS: &[Key] = &[
    Key::new("name", ValueType::Text(60), "Text of the link.").required(),
    Key::new(
        "url",
        ValueType::Text(template::MAX_TEMPLATE_BYTES),
        "HTTP or HTTPS URL with the placeholders `${id}`, `${name}`, `${namespace}`, `${cluster}`, `${labels.KEY}`, \
         `${from}` and `${to}`. Times are in RFC 3339, or since 1970 with the suffix `_s`, `_ms`, `_us` or `_ns`. \
         The link is omitted if a placeholder has no value.",
    )
    .required(),
    Key::new(
        "selector",
        ValueType::Text(MAX_SELECTOR),
        "Label selector for the resources and incidents that get the link. Defaults to all.",
    ),
];

/// The declaration of the section.
pub const KEY: Key = Key::new(
    "links",
    ValueType::List(50, &ValueType::Object(LINK_KEYS)),
    "Links from resources and incidents to your logs and traces. Should be the same on all nodes.",
);

/// One configured link.
#[derive(Debug, Clone)]
pub struct Link {
    /// The text of the link.
    pub name: String,
    template: Template,
    selector: Selector,
}

/// The values of the placeholders. Empty text counts as no value.
#[derive(Debug, Clone, Copy)]
pub struct Values<'a> {
    /// The resource's id.
    pub id: &'a str,
    /// Its name, namespace, cluster and labels.
    pub description: &'a Description,
    /// The start of the time range.
    pub from: WallTime,
    /// The end of the time range.
    pub to: WallTime,
}

impl Link {
    /// Returns the URL, or `None` if the selector does not match or [`Template::render`] returns none.
    #[must_use]
    pub fn url(&self, values: &Values<'_>) -> Option<String> {
        self.selector.matches(&values.description.labels).then(|| self.template.render(values))?
    }
}

/// Decodes the section from the table that contains [`KEY`].
#[must_use]
pub fn decode(root: &Table<'_>) -> Vec<Link> {
    root.each(KEY.name, |table| {
        let template = table.parse("url", |value| word(value)?.parse());
        let selector = table.parse("selector", |value| {
            word(value)?.parse::<Selector>().map_err(|reason| reason.to_string())
        });
        let selector = selector.unwrap_or_default();
        Some(Link { name: table.get("name")?, template: template?, selector })
    })
}
