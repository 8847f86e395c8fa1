//! Notification integrations, configured as in Alertmanager. Each kind is one file in `kinds/`.
//!
//! Invariants:
//! - an outcome is "not sent" only if the receiver cannot have received the notification;
//! - an outcome is "sent" only with a receipt from the service; see `receipt.rs`;
//! - if a text's template fails or renders nothing, the default text is sent and the failure is reported;
//! - no error contains a URL or a secret.

mod acknowledgement;
mod check;
mod compatibility;
mod contact;
mod declared;
mod delivery;
mod destination;
mod empty;
mod form;
mod http;
mod kinds;
mod markup;
mod message;
mod oauth2;
mod receipt;
mod scoped;
mod setting;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use alerts::{Channel, Scope, template::Library};
pub use check::{check_file, check_url};
pub use contact::ContactUse;
pub use declared::{GLOBAL, HTTP_CONFIG, RECEIVER, URL, secret};
pub use delivery::Delivery;
pub use empty::remove_empty_settings;
pub use form::{Field, Form, forms};
pub use http::{Http, HttpResponse, call, url};
pub use kinds::pagerduty_rest_url;
use kinds::{KINDS, Kind};
pub use message::RenderedMessage;
use model::{Millis, kind::Table};
pub use scoped::Policy;
use setting::Setting;

/// Name of the alert in a test message.
pub const TEST_ALERT_NAME: &str = "BellwetherTest";
const MAX_TIMEOUT: Millis = Millis::from_secs(120);

/// One entry of a receiver's `…_configs`.
#[derive(Debug)]
pub struct Integration {
    /// Properties that the dispatcher needs.
    pub channel: Channel,
    kind: &'static Kind,
    settings: BTreeMap<&'static str, Setting>,
    /// Keys set by the integration itself, as opposed to `global`.
    own_keys: Vec<&'static str>,
    http: Http,
    /// The templates that route labels can call.
    library: Library,
    target: scoped::TargetCache,
    /// Set if it is a copy that reaches one person.
    contact: Option<&'static contact::Carrier>,
    /// For such a copy, the integration that it was made from.
    pub carried_by: Option<Channel>,
}

/// Context for decoding receivers.
#[derive(Debug)]
pub struct ReceiverDecoder<'a> {
    /// Base directory of relative paths.
    base: &'a Path,
    library: &'a Library,
    /// Settings of `global`, by key.
    globals: BTreeMap<&'static str, Setting>,
    /// Settings of `global` for the email integrations of scoped receivers.
    mail_globals: BTreeMap<&'static str, Setting>,
    http: Http,
}

impl<'a> ReceiverDecoder<'a> {
    /// Creates a context with no `global` settings, for a file in `base`.
    #[must_use]
    pub fn new(base: &'a Path, library: &'a Library) -> Self {
        Self {
            base,
            library,
            globals: BTreeMap::new(),
            mail_globals: BTreeMap::new(),
            http: Http::default(),
        }
    }

    /// Decodes `global`, which is declared by [`GLOBAL`].
    pub fn globals(&mut self, table: &Table<'_>) {
        self.http = Http::decode(table, self.base).unwrap_or_default();
        for param in
            KINDS.iter().flat_map(|kind| kind.params()).filter_map(|param| param.in_global())
        {
            let found = param.read(table, self, false);
            self.globals.extend(found.map(|setting| (param.key.name, setting)));
        }
        self.mail_globals.clone_from(&self.globals);
    }

    /// Decodes the integrations of a receiver, which is declared by [`RECEIVER`].
    #[must_use]
    pub fn integrations(&self, table: &Table<'_>, receiver: &str) -> Vec<Arc<Integration>> {
        let scope = Scope::decode(table);
        let is_contacts_only = ContactUse::decode(table) == ContactUse::Only;
        let mut all = Vec::new();
        for kind in KINDS {
            let optional = contact::recipient_key(kind.key).filter(|_| is_contacts_only);
            let mut names = (0..).map(|index| {
                format!("{receiver}/{}[{index}]", kind.key.trim_end_matches("_configs"))
            });
            all.extend(table.each(kind.key, |one| {
                let name = names.next()?;
                Some(Arc::new(if scope.is_all() {
                    self.integration(one, kind, name, optional)
                } else {
                    self.scoped_integration(one, kind, name, &scope)
                }))
            }));
        }
        all
    }

    /// `optional` is a key that may be missing although the kind requires it.
    fn integration(
        &self,
        table: &Table<'_>,
        kind: &'static Kind,
        name: String,
        optional: Option<&str>,
    ) -> Integration {
        let html = (kind.html)(table);
        let settings: BTreeMap<_, _> = kind
            .params()
            .filter_map(|param| {
                Some((param.key.name, param.resolve(table, self, html == Some(param.key.name))?))
            })
            .collect();
        let is_there = |key: &&str| {
            optional == Some(*key) || settings.contains_key(key) || table.raw(key).is_some()
        };
        for either in kind.required.iter().filter(|either| !either.iter().any(is_there)) {
            table.problem(either[0], format!("`{}` is missing", either.join("` or `")));
        }
        let timeout = table.written("timeout").filter(|timeout: &Millis| timeout.0 > 0);
        let timeout = timeout.or_else(|| table.default("timeout")).unwrap_or_default();
        if timeout > MAX_TIMEOUT {
            table.warn("timeout", format!("the maximum of {MAX_TIMEOUT} is used instead"));
        }
        let timeout = timeout.min(MAX_TIMEOUT);
        let send_resolved = table.value("send_resolved");
        let acknowledgements = kind.acknowledge.filter(|_| table.value("send_acknowledged"));
        let polling = kind.poll.filter(|poll| (poll.is_enabled)(table));
        let http = Http::decode(table, self.base).unwrap_or_else(|| self.http.clone());
        let http = http.with_timeout(timeout);
        let own_keys = kind
            .params()
            .filter(|param| param.raw(table).is_some())
            .map(|param| param.key.name)
            .collect();
        let max_in_flight = if kind.min_interval.0 == 0 { 16 } else { 2 };
        let (destination, is_templated) = destination::of(table, kind, self);
        let opens_incidents = destination::INCIDENT_KINDS.contains(&kind.key);
        let integration = Integration {
            channel: Channel {
                name,
                destination,
                is_templated,
                opens_incidents,
                key: destination::key_of(kind),
                send_resolved,
                acknowledgements: acknowledgements.map(|acknowledge| acknowledge.mode),
                polling: polling.map(|poll| poll.polling),
                max_in_flight,
                min_interval: kind.min_interval,
                timeout,
                scope: Scope::ALL,
            },
            kind,
            settings,
            own_keys,
            http,
            library: self.library.clone(),
            target: scoped::TargetCache::default(),
            contact: None,
            carried_by: None,
        };
        compatibility::warn(table, kind.key);
        check::combinations(table, &integration);
        integration
    }
}

/// Reads a secret or certificate file. Called for each notification, so that the file can be rotated.
///
/// # Errors
///
/// Fails if the file cannot be read. The error names the file.
pub fn read(file: &Path) -> Result<String, String> {
    let text =
        std::fs::read_to_string(file).map_err(|reason| format!("{}: {reason}", file.display()))?;
    Ok(text.trim_start_matches('\u{feff}').trim().to_owned())
}

fn path(table: &Table<'_>, key: &str, base: &Path) -> Option<PathBuf> {
    table.get::<String>(key).map(|written| base.join(written))
}
