//! The `findings` section of the configuration.

use std::collections::BTreeSet;

use api_types::findings::FindingException;
use model::{
    ResourceId, WallTime,
    decode::word,
    ids::MAX_RESOURCE_ID,
    kind::{Key, Table, ValueType},
    outcome::MAX_REASON,
    selector::MAX_SELECTOR,
};
use serde_json::Value;
use series::Scope;

use crate::{Item, find_rule, stored::MAX_TEXT_CHARS};

const EXCEPTION: &[Key] = &[
    Key::new("name", ValueType::Text(200), "Name of the exception.").required(),
    Key::new("rule", ValueType::Text(100), "Id of the rule whose findings it accepts.").required(),
    Key::new("resource_id", ValueType::Text(MAX_RESOURCE_ID), "Limits it to one resource."),
    Key::new(
        "selector",
        ValueType::Text(MAX_SELECTOR),
        "Limits it to resources with these labels.",
    ),
    Key::new("subject", ValueType::Text(MAX_REASON), "Limits it to findings with this subject."),
    Key::new("owner", ValueType::Text(200), "The person or team that is responsible.").required(),
    Key::new("reason", ValueType::Body(MAX_TEXT_CHARS), "The justification.").required(),
    Key::new("expires", ValueType::Text(40), "Its end: an RFC 3339 time, or a date (00:00 UTC).")
        .required(),
    Scope::KEY,
];

const KEYS: &[Key] = &[
    Key::new("enabled", ValueType::Bool, "Assesses resources. Sources then need more permissions.")
        .defaults_to("false"),
    Key::new(
        "shipped_exceptions",
        ValueType::Bool,
        "Accepts the access that system components need, such as network plugins.",
    )
    .defaults_to("true"),
    Key::new(
        "exceptions",
        ValueType::List(4_000, &ValueType::Object(EXCEPTION)),
        "Findings that are accepted for a limited time.",
    ),
];

/// The declaration of the section.
pub const KEY: Key =
    Key::new("findings", ValueType::Object(KEYS), "Security findings and their exceptions.");

/// The settings of findings.
#[derive(Debug)]
pub struct Settings {
    pub(crate) is_enabled: bool,
    pub(crate) has_shipped_exceptions: bool,
    pub(crate) exceptions: Vec<Exception>,
}

#[derive(Debug)]
pub(crate) struct Exception {
    pub(crate) view: FindingException,
    pub(crate) expires: WallTime,
    pub(crate) scope: Scope,
    selector: Scope,
    resource_id: Option<ResourceId>,
    subject: Option<String>,
}

impl Settings {
    /// Decodes the section from the table that contains [`KEY`].
    #[must_use]
    pub fn decode(root: &Table<'_>) -> Self {
        let table = root.section(KEY.name);
        let mut names = BTreeSet::new();
        Self {
            is_enabled: table.value("enabled"),
            has_shipped_exceptions: table.value("shipped_exceptions"),
            exceptions: table.each("exceptions", |entry| Exception::decode(entry, &mut names)),
        }
    }
}

impl Exception {
    fn decode(table: &Table<'_>, names: &mut BTreeSet<String>) -> Option<Self> {
        let name = table.parse("name", not_blank);
        if name.as_ref().is_some_and(|name| !names.insert(name.clone())) {
            table.problem("name", "is used twice");
        }
        let rule = table.parse("rule", |value| find_rule(&word(value)?));
        let owner = table.parse("owner", not_blank);
        let reason = table.parse("reason", not_blank);
        let expires = table.parse("expires", parse_expiry);
        Some(Self {
            scope: Scope::decode(table),
            selector: table.parse("selector", Scope::of_value).unwrap_or_default(),
            resource_id: table.parse("resource_id", |value| {
                ResourceId::new(word(value)?).map_err(|error| error.to_string())
            }),
            subject: table.get("subject"),
            expires: expires?,
            view: FindingException {
                name: Some(name?),
                rule: rule?.id.clone(),
                owner: owner?,
                reason: reason?,
                expires: expires.map(|time| time.to_string()),
            },
        })
    }

    pub(crate) fn covers(&self, item: &Item<'_>) -> bool {
        self.view.rule == item.rule.id
            && self.resource_id.as_ref().is_none_or(|own| own == item.resource_id)
            && self.subject.as_ref().is_none_or(|own| own == item.subject)
            && item.is_within(self.selector.selector())
            && item.is_within(self.scope.selector())
    }
}

fn not_blank(value: &Value) -> Result<String, String> {
    let text = value.as_str().filter(|text| !text.trim().is_empty());
    Ok(text.ok_or("must not be empty")?.to_owned())
}

/// Parses the key `expires` of an exception.
///
/// # Errors
/// It is neither a date nor a time.
pub fn parse_expiry(value: &Value) -> Result<WallTime, String> {
    let text = word(value)?;
    WallTime::parse_rfc3339(&text)
        .or_else(|| WallTime::parse_rfc3339(&format!("{text}T00:00:00Z")))
        .ok_or_else(|| "expected a date such as 2027-06-30, or an RFC 3339 time".to_owned())
}
