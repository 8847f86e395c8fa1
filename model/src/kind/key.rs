//! The keys of a document, as data: what reads, describes and shows them follows from it.

use serde_json::Value;

use crate::Millis;

/// One key of a document.
#[derive(Debug, Clone, Copy)]
pub struct Key {
    /// Its name.
    pub name: &'static str,
    /// What it says, in a sentence.
    pub about: &'static str,
    /// What it takes.
    pub takes: Takes,
    /// What holds without it.
    pub absent: Absent,
    /// Whether it may stand beside the resource's name, in short.
    pub is_target: bool,
    /// The key in a receiver's `global` section that applies if this one is absent.
    pub global: Option<&'static str>,
}

/// What holds if a key is absent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Absent {
    /// Nothing, or what `about` says.
    Nothing,
    /// It is refused: the key must be there.
    Refused,
    /// This value, as JSON or an unquoted string, which is then part of the declaration.
    Filled(&'static str),
    /// This value, as JSON. Who writes it has said nothing, too.
    Usual(&'static str),
    /// The name of the node that declares.
    ThisNode,
}

/// What a key takes. Sizes are in bytes, unless something else is said.
#[derive(Debug, Clone, Copy)]
pub enum Takes {
    /// At least a byte and at most so many, without control characters.
    Text(usize),
    /// At most so many, line breaks and tabs included.
    Body(usize),
    /// A whole number, from the first to the second.
    Whole(u64, u64),
    /// A number of bytes or a text such as `2GiB`, from the first to the second. It is stored as a number.
    Size(u64, u64),
    /// A number, from the first to below the second.
    Number(f64, f64),
    /// `true` or `false`.
    YesNo,
    /// A duration, from the first to the second.
    Span(Millis, Millis),
    /// What it is called, and the words that are known.
    OneOf(&'static str, &'static [&'static str]),
    /// `host:port`.
    Address,
    /// A URL of http or https.
    Url,
    /// A file of the node, which the configuration alone may name (SEMANTICS 28).
    File(Holds),
    /// An entry of the node's `secrets:` map.
    Secret,
    /// An entry of the section that the kind has in the node's configuration ([`Section`]).
    Entry,
    /// HTTP headers, each with a text or `{ secret: NAME }`.
    Headers,
    /// A list of at most so many.
    List(usize, &'static Takes),
    /// An object with these keys.
    Object(&'static [Key]),
    /// An object with these keys, or the value of the first key alone.
    Shorthand(&'static [Key]),
    /// An object with the same keys as the one that contains it, for trees.
    Recursive,
    /// A map from names to values, with at most so many entries.
    Map(usize, &'static Takes),
    /// A notification template.
    Template(Blank),
    /// Any JSON.
    Any,
    /// Something of the kind's own.
    Own(&'static Form),
}

impl Takes {
    /// The keys of the objects in such a value; empty if it has none.
    #[must_use]
    pub fn keys(&self) -> &'static [Key] {
        match self {
            Self::Object(keys) | Self::Shorthand(keys) => keys,
            Self::List(_, item) | Self::Map(_, item) => item.keys(),
            _ => &[],
        }
    }
}

/// Handling of a template that is blank or prints nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Blank {
    /// The text stays blank.
    Keep,
    /// The default replaces blank output, but a literal `''` leaves the text out.
    DefaultUnlessLiteral,
    /// The default replaces it, because the service requires the text.
    Default,
}

/// A map of the node's configuration whose entries the checks of a kind name. It belongs to who runs the node: clients
/// of the API name entries, and see nothing of them.
#[derive(Debug, Clone, Copy)]
pub struct Section {
    /// Its key at the top of the configuration.
    pub name: &'static str,
    /// What it holds, in a sentence.
    pub about: &'static str,
    /// The keys of an entry.
    pub keys: &'static [Key],
}

/// What a file of the node holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Holds {
    /// Anything.
    Anything,
    /// Certificates of authorities, in any form that a check reads.
    Authorities,
    /// Certificates as PEM.
    Certificates,
    /// A private key as PEM.
    PrivateKey,
    /// It is a folder of files.
    Files,
    /// What the node writes there.
    Output,
}

/// How a value of a kind's own is read and described.
#[derive(Debug)]
pub struct Form {
    /// Gives the value as it is stored, or says what was expected.
    pub read: fn(&Value) -> Result<Value, String>,
    /// Its JSON Schema.
    pub schema: fn() -> Value,
}

impl Key {
    /// A key that may be absent.
    #[must_use]
    pub const fn new(name: &'static str, takes: Takes, about: &'static str) -> Self {
        Self { name, about, takes, absent: Absent::Nothing, is_target: false, global: None }
    }

    /// It must be there.
    #[must_use]
    pub const fn required(self) -> Self {
        Self { absent: Absent::Refused, ..self }
    }

    /// If it is absent, this holds.
    #[must_use]
    pub const fn or(self, absent: Absent) -> Self {
        Self { absent, ..self }
    }

    /// Sets the default, written as JSON or as an unquoted string: `true`, `30s`.
    #[must_use]
    pub const fn defaults_to(self, value: &'static str) -> Self {
        self.or(Absent::Filled(value))
    }

    /// Names the key in `global` that applies before the default.
    #[must_use]
    pub const fn global(self, name: &'static str) -> Self {
        Self { global: Some(name), ..self }
    }

    /// It may stand beside the resource's name.
    #[must_use]
    pub const fn target(self) -> Self {
        Self { is_target: true, ..self }
    }

    /// The value that holds if it is absent.
    #[must_use]
    pub fn default(&self) -> Option<Value> {
        match self.absent {
            Absent::Filled(json) | Absent::Usual(json) => {
                Some(serde_json::from_str(json).unwrap_or_else(|_| json.into()))
            }
            Absent::Nothing | Absent::Refused | Absent::ThisNode => None,
        }
    }
}
