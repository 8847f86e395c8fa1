//! Copies an integration of the operators, so that it carries messages to one person.
//!
//! Invariant: a person replaces only the recipient, never a server. The address is a literal, and never a template.

use alerts::{Channel, Scope, digest};
use model::kind::{CustomType, Key, Table, ValueType};
use serde_json::{Value, json};

use crate::{Integration, scoped::TargetCache, setting::Setting};

const CONTACT_USE: ValueType = ValueType::Custom(&CustomType {
    read: |value| match value.as_str() {
        None if value.is_boolean() => Ok(value.clone()),
        Some("only") => Ok(Value::from("only")),
        Some(text @ ("true" | "false")) => Ok(Value::Bool(text == "true")),
        _ => Err("expected true, false or only".to_owned()),
    },
    schema: || json!({"title": "boolean or only", "type": ["boolean", "string"]}),
});

/// Whether a receiver carries the contact methods of users.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContactUse {
    /// Besides its own notifications.
    Also,
    /// It notifies no one itself, and needs no recipient.
    Only,
    /// Users cannot choose it.
    Never,
}

impl ContactUse {
    /// The key `contacts` of a receiver.
    pub const KEY: Key = Key::new(
        "contacts",
        CONTACT_USE,
        "Whether users' contact methods may send through it. With `only`, it gets no alerts itself, and needs no recipient.",
    )
    .defaults_to("true");

    /// Reads [`Self::KEY`].
    #[must_use]
    pub fn decode(receiver: &Table<'_>) -> Self {
        match receiver.get::<Value>(Self::KEY.name) {
            Some(Value::Bool(false)) => Self::Never,
            Some(Value::String(_)) => Self::Only,
            _ => Self::Also,
        }
    }
}

/// Returns the key of the recipient, if a kind of integration can carry a person's messages.
pub(crate) fn recipient_key(kind: &str) -> Option<&'static str> {
    CARRIERS.iter().find(|carrier| carrier.kind == kind).map(|carrier| carrier.key)
}

/// A kind of integration whose recipient is separate from its server and credentials.
#[derive(Debug)]
pub(crate) struct Carrier {
    kind: &'static str,
    /// The key of the recipient.
    pub(crate) key: &'static str,
    /// Describes a valid address.
    hint: &'static str,
    /// Holds for an address, in addition to the checks of its key.
    is_valid: fn(&str) -> bool,
    /// The keys that apply only to the original recipient.
    dropped: &'static [&'static str],
}

static CARRIERS: [Carrier; 5] = [
    Carrier {
        kind: "email_configs",
        key: "to",
        hint: "a mail address, such as ann@example.net",
        is_valid: |text| text.parse::<lettre::Address>().is_ok(),
        dropped: &["headers"],
    },
    Carrier {
        kind: "twilio_configs",
        key: "to",
        hint: "a phone number with its country code, such as +12025550123",
        is_valid: |_| true,
        dropped: &[],
    },
    Carrier {
        kind: "pushover_configs",
        key: "user_key",
        hint: "your Pushover user key",
        is_valid: |text| text.bytes().all(|byte| byte.is_ascii_alphanumeric()),
        dropped: &["device"],
    },
    Carrier {
        kind: "telegram_configs",
        key: "chat_id",
        hint: "the id of your own chat with the bot, such as 123456789",
        // Groups have negative ids, and the bot may be in other people's.
        is_valid: |text| text.bytes().all(|byte| byte.is_ascii_digit()),
        dropped: &["message_thread_id"],
    },
    Carrier {
        kind: "ntfy_configs",
        key: "topic",
        hint: "a topic of at most 64 letters, digits, `-` and `_`",
        is_valid: |_| true,
        dropped: &[],
    },
];

impl Integration {
    fn carrier(&self) -> Option<&'static Carrier> {
        // A team chooses the server of its own receivers, and would see other teams' alerts there.
        let found = CARRIERS.iter().find(|carrier| carrier.kind == self.kind.key);
        found.filter(|_| self.channel.scope.is_all() && self.contact.is_none())
    }

    /// Describes the address that [`Self::for_contact`] takes. `None` if it cannot carry a person's messages.
    #[must_use]
    pub fn contact_hint(&self) -> Option<&'static str> {
        self.carrier().map(|carrier| carrier.hint)
    }

    /// Returns a copy with another name, which sends the alerts of a scope to a person's address.
    ///
    /// # Errors
    ///
    /// The address is invalid, or the integration has no recipient to replace. The error does not quote the address.
    pub fn for_contact(&self, name: String, scope: &Scope, address: &str) -> Result<Self, String> {
        let carrier = self.carrier().ok_or("this receiver cannot carry a person's messages")?;
        let address = self.read_address(carrier, address.trim());
        let address = address.ok_or_else(|| format!("expected {}", carrier.hint))?;
        // Without the position in its name, so that removing another contact method leaves its deliveries alone.
        let owner = name.rsplit_once('/').map_or("", |(receiver, _)| receiver);
        let destination = digest(&format!("{} {owner} {address}", self.channel.destination));
        let mut settings = self.settings.clone();
        settings.retain(|key, _| !carrier.dropped.contains(key));
        let setting = match address {
            Value::String(text) => Setting::Secret(text.as_str().into()),
            number => Setting::Plain(number),
        };
        settings.insert(carrier.key, setting);
        Ok(Self {
            channel: Channel {
                name,
                destination,
                is_templated: false,
                scope: scope.clone(),
                ..self.channel.clone()
            },
            kind: self.kind,
            settings,
            own_keys: self.own_keys.clone(),
            http: self.http.clone(),
            library: self.library.clone(),
            target: TargetCache::default(),
            contact: Some(carrier),
            carried_by: Some(self.channel.clone()),
        })
    }

    fn read_address(&self, carrier: &Carrier, text: &str) -> Option<Value> {
        let mut validators = self.kind.validators.iter().filter(|(key, _)| *key == carrier.key);
        let is_valid = !text.is_empty()
            && (carrier.is_valid)(text)
            && validators.all(|(_, check)| check(text).is_ok());
        if !is_valid {
            return None;
        }
        match self.kind.keys.iter().find(|key| key.name == carrier.key)?.value_type {
            ValueType::Custom(custom) => (custom.read)(&Value::from(text)).ok(),
            _ => Some(Value::from(text)),
        }
    }

    /// True if a team has chosen its server, so that the address policy applies.
    #[must_use]
    pub fn is_restricted(&self) -> bool {
        !self.channel.scope.is_all() && self.contact.is_none()
    }
}
