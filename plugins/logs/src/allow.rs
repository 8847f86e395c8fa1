//! The keys of the section `allow` that concern logs. Nodes and agents have the same ones.
//!
//! Invariant: a check sees a device's messages only if it matches the selector of every entry that covers the device.

use std::{
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
};

use glob::Pattern;
use ipnet::IpNet;
use model::{
    kind::{Key, Table, ValueType},
    selector::Selector,
};
use serde_json::Value;
use tail::files::fixed_prefix;

use crate::declared::{ABSOLUTE_PATH, DEVICES, Input, UNIT};

/// The length of the other lists in an agent's `allow`.
const MAX_ENTRIES: usize = 1_000;

/// The key `allow.files`.
pub const FILES: Key = Key::new(
    "files",
    ValueType::List(MAX_ENTRIES, &ABSOLUTE_PATH),
    "Files that may be read, or their directories.",
);
/// The key `allow.journal`.
pub const JOURNAL: Key = Key::new(
    "journal",
    ValueType::List(MAX_ENTRIES, &UNIT),
    "Units whose journal entries `log` checks may read; `*` is a wildcard.",
);
/// The key `allow.journal_directory`.
pub const JOURNAL_DIRECTORY: Key = Key::new(
    "journal_directory",
    ABSOLUTE_PATH,
    "The directory of the journal, if it is not that of this system.",
);
/// The key `allow.syslog`.
pub const SYSLOG: Key = Key::new(
    "syslog",
    ValueType::Object(&[
        Key::new("listen", ValueType::Address, "The IP address and port, for UDP and TCP.")
            .required(),
        Key::new(
            "senders",
            ValueType::List(MAX_ENTRIES, &ValueType::Shorthand(SENDER)),
            "The devices whose messages are accepted.",
        )
        .required(),
        Key::new(
            "relays",
            ValueType::List(MAX_ENTRIES, &DEVICES),
            "Addresses or networks whose messages are attributed to the host name in them.",
        ),
    ]),
    "Receives syslog messages for `log` checks.",
);
const SENDER: &[Key] = &[
    Key::new("from", DEVICES, "An address, a network, or a host name behind a relay.").required(),
    Key::new(
        "selector",
        ValueType::Text(1_000),
        "Only resources with these labels may read the messages.",
    ),
];

/// The logs that a machine's own file allows.
#[derive(Debug, Clone, Default)]
pub struct Allow {
    pub(crate) files: Vec<PathBuf>,
    pub(crate) journal: Vec<String>,
    pub(crate) journal_directory: Option<PathBuf>,
    pub(crate) syslog: Option<SyslogSettings>,
}

#[derive(Debug, Clone)]
pub(crate) struct SyslogSettings {
    pub(crate) listen: SocketAddr,
    pub(crate) senders: Vec<Sender>,
    pub(crate) relays: Vec<IpNet>,
}

#[derive(Debug, Clone)]
pub(crate) struct Sender {
    pub(crate) devices: Devices,
    pub(crate) selector: Selector,
}

impl Allow {
    /// Decodes the section, which must have the four keys of this module.
    #[must_use]
    pub fn decode(table: &Table<'_>) -> Self {
        Self {
            files: table.value("files"),
            journal: table.value("journal"),
            journal_directory: table.get("journal_directory"),
            syslog: table.table("syslog").as_ref().and_then(SyslogSettings::decode),
        }
    }

    /// Allows an input. Links may lead only within its directory, which the logging program can often write to.
    pub(crate) fn add(&mut self, input: &Input) {
        match input {
            Input::Files(patterns) => {
                let directories =
                    patterns.iter().filter_map(|one| Path::new(one).parent()?.to_str());
                self.files.extend(directories.map(fixed_prefix));
            }
            Input::Journal(units) => self.journal.extend_from_slice(units),
            Input::Syslog(_) => {}
        }
    }
}

impl SyslogSettings {
    fn decode(table: &Table<'_>) -> Option<Self> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let senders = table.each("senders", |sender| {
            let selector = sender.parse("selector", |value| {
                text(value).parse::<Selector>().map_err(|error| error.to_string())
            });
            let devices = sender.parse("from", |value| Devices::parse(&text(value)))?;
            Some(Sender { devices, selector: selector.unwrap_or_default() })
        });
        let relays = table.list("relays", |_, value| {
            network(&text(value)).ok_or_else(|| "expected an IP address or a network".to_owned())
        });
        let listen = table.parse("listen", |value| {
            let expected = |_| "expected an IP address and a port, such as 0.0.0.0:5514".to_owned();
            text(value).parse().map_err(expected)
        })?;
        Some(Self { listen, senders, relays })
    }
}

/// A set of syslog senders.
#[derive(Debug, Clone)]
pub(crate) enum Devices {
    Network(IpNet),
    Names(Pattern),
}

impl Devices {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if let Some(network) = network(text) {
            return Ok(Self::Network(network));
        }
        let is_name = text.chars().all(|c| c.is_ascii_alphanumeric() || ".-_*".contains(c))
            && (text == "*" || text.contains(|c: char| c.is_ascii_alphabetic()));
        let pattern = Pattern::new(&text.to_ascii_lowercase()).ok().filter(|_| is_name);
        pattern.map(Self::Names).ok_or_else(|| {
            "expected an IP address, a network such as 192.0.2.0/24, or a host name".to_owned()
        })
    }

    /// Returns a test for the sets that contain a device, or all devices of a network or of a pattern.
    pub(crate) fn covering(text: &str) -> impl Fn(&Self) -> bool + Copy {
        let inner = network(text);
        move |outer| match outer {
            Self::Network(outer) => inner.is_some_and(|inner| outer.contains(&inner)),
            Self::Names(pattern) => inner.is_none() && pattern.matches(text),
        }
    }
}

fn network(text: &str) -> Option<IpNet> {
    text.parse::<IpAddr>().map(IpNet::from).ok().or_else(|| text.parse().ok())
}

/// Returns the reason for a check that needs another entry.
pub(crate) fn rejection(entry: &str) -> String {
    format!(
        "the node does not allow this; add `allow: {{ {entry} }}` to its own file, and reload it"
    )
}
