//! The reader for whom a text is rendered. A team does not learn the names of other teams' objects from it.

use serde::{Deserialize, Serialize};

use crate::{
    DispatchConfig, Dispatcher, Fingerprint, HIDDEN_RESOURCE, Scope, channel_title, replace_words,
};

/// The text that replaces the name of a receiver outside a reader's scope.
pub(crate) const HIDDEN_RECEIVER: &str = "a receiver of another team";
/// Maximum length of a [`Quote`] and of a timeline entry, in characters.
pub(crate) const MAX_TEXT_CHARS: usize = 500;

/// A scope, and the means to decide what is in it.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    pub(crate) scope: &'a Scope,
    pub(crate) sees_resource: &'a dyn Fn(&str) -> Option<bool>,
    /// Has the silences and alerts. Without it, a team sees none of them.
    pub(crate) dispatcher: Option<&'a Dispatcher>,
}

impl Reader<'static> {
    /// The reader who sees everything.
    pub const UNRESTRICTED: Self =
        Reader { scope: &Scope::ALL, sees_resource: &unknown_resource, dispatcher: None };
}

fn unknown_resource(_id: &str) -> Option<bool> {
    None
}

impl<'a> Reader<'a> {
    /// `sees_resource` returns true for the id of a resource in the scope, and `None` if there is no such resource.
    #[must_use]
    pub fn new(scope: &'a Scope, sees_resource: &'a dyn Fn(&str) -> Option<bool>) -> Self {
        Self { scope, sees_resource, dispatcher: None }
    }

    /// Returns the same reader, who also sees the dispatcher's silences and alerts in the scope.
    pub(crate) fn with_dispatcher(self, dispatcher: &'a Dispatcher) -> Self {
        Self { dispatcher: Some(dispatcher), ..self }
    }

    pub(crate) fn sees_all(self) -> bool {
        self.scope.is_all()
    }

    /// Returns the id of a resource, if it is known to be in the scope.
    pub(crate) fn resource(self, id: &str) -> &str {
        if self.sees_all() || (self.sees_resource)(id) == Some(true) { id } else { HIDDEN_RESOURCE }
    }

    /// Replaces the ids of other teams' resources in a text that a person or a target wrote. An id without a colon
    /// cannot be told from a word or a host name.
    #[must_use]
    pub fn quote(self, text: &str) -> String {
        let mut text = text.to_owned();
        if !self.sees_all() {
            replace_words(&mut text, |_, word, _| {
                let is_hidden = word.contains(':') && (self.sees_resource)(word) == Some(false);
                is_hidden.then_some(HIDDEN_RESOURCE)
            });
        }
        text
    }

    /// True unless a receiver with this scope is another team's. A receiver without a scope serves all teams.
    pub(crate) fn knows_receiver(self, scope: &Scope) -> bool {
        self.scope.contains(scope) || scope.contains(self.scope)
    }

    pub(crate) fn receiver(self, receiver: &NamedReceiver) -> String {
        if self.knows_receiver(&receiver.scope) {
            channel_title(&receiver.name)
        } else {
            HIDDEN_RECEIVER.to_owned()
        }
    }

    /// Returns `: ERROR`, or nothing. An error can quote the receiver's address, so only its owner gets it.
    pub(crate) fn delivery_error(self, receiver: &NamedReceiver, error: &str) -> String {
        if self.scope.contains(&receiver.scope) {
            format!(": {}", self.quote(error))
        } else {
            String::new()
        }
    }

    /// Returns `None` if the silence no longer exists.
    pub(crate) fn sees_silence(self, id: &str) -> Option<bool> {
        if self.sees_all() {
            return Some(true);
        }
        let dispatcher = self.dispatcher?;
        dispatcher.has_silence(id).then(|| dispatcher.is_silence_within(id, self.scope))
    }

    /// Returns `None` if the alert no longer exists.
    pub(crate) fn sees_alert(self, id: Fingerprint) -> Option<bool> {
        if self.sees_all() {
            return Some(true);
        }
        Some(self.dispatcher?.alert(id)?.is_within(self.scope))
    }
}

/// A receiver, schedule or integration, with the scope that it had when it was named.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedReceiver {
    pub(crate) name: String,
    #[serde(default, skip_serializing_if = "Scope::is_all")]
    pub(crate) scope: Scope,
}

impl NamedReceiver {
    pub(crate) fn new(name: &str, scope: &Scope) -> Self {
        Self { name: name.to_owned(), scope: scope.clone() }
    }

    /// Names a configured receiver or schedule.
    pub(crate) fn of(name: &str, config: &DispatchConfig) -> Self {
        Self::new(name, config.scope_of(name))
    }
}

/// Text of limited length that came from a person, a target or another program.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Quote(pub(crate) String);

impl Quote {
    /// Truncates a text.
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self(format!("{text:.MAX_TEXT_CHARS$}"))
    }
}
