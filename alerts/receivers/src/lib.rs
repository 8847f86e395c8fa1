//! The ways to reach people, configured as in Alertmanager. Each kind is one file in `kinds/`.
//!
//! Invariants:
//! - an outcome is "not sent" only if the receiver cannot have the message;
//! - if the template of a text fails or prints nothing, the default text is sent, and says so;
//! - no error holds a URL or a secret.

mod check;
mod destination;
mod http;
mod keys;
mod kinds;
mod post;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use alerts::{Channel, template::Library};
pub use check::{check_file, check_url};
pub use http::{Answer, Http, call, url};
use keys::Setting;
use kinds::{KINDS, Kind};
use model::{Millis, decode::Fields};
pub use post::Post;
use serde_json::Value;

/// How long a message may take unless `timeout` says otherwise.
const TIMEOUT: Millis = Millis::from_secs(10);
const MAX_TIMEOUT: Millis = Millis::from_secs(120);
/// What Alertmanager has, and this has not.
const OTHERS: [&str; 11] = [
    "msteams_configs",
    "discord_configs",
    "incidentio_configs",
    "jira_configs",
    "mattermost_configs",
    "pushover_configs",
    "rocketchat_configs",
    "sns_configs",
    "victorops_configs",
    "webex_configs",
    "wechat_configs",
];

/// What `global` may say of those, although no receiver uses it.
const UNUSED: [&str; 6] = [
    "jira_api_url",
    "rocketchat_api_url",
    "victorops_api_url",
    "victorops_api_key",
    "webex_api_url",
    "wechat_api_url",
];

/// One entry of a receiver's `…_configs`.
#[derive(Debug)]
pub struct Integration {
    /// What the desk knows of it.
    pub channel: Channel,
    kind: &'static Kind,
    settings: BTreeMap<&'static str, Setting>,
    /// The keys that it has itself.
    own: Vec<&'static str>,
    http: Http,
}

/// What receivers are read with.
#[derive(Debug)]
pub struct Reading<'a> {
    /// Paths start here.
    base: &'a Path,
    library: &'a Library,
    /// What `global` says, by its keys.
    globals: BTreeMap<&'static str, Setting>,
    http: Http,
}

impl<'a> Reading<'a> {
    /// One without `global`, for a file in `base`.
    #[must_use]
    pub fn new(base: &'a Path, library: &'a Library) -> Self {
        Self { base, library, globals: BTreeMap::new(), http: Http::default() }
    }

    /// Takes in what `global` says of receivers.
    pub fn globals(&mut self, fields: &mut Fields<'_>) {
        self.http = Http::decode(fields, self.base).unwrap_or_default();
        for unused in UNUSED {
            fields.raw(unused);
        }
        for key in KINDS.iter().flat_map(|kind| kind.keys) {
            if let Some(names) = key.global {
                let found = key.read(fields, names, self, false);
                self.globals.extend(found.map(|setting| (names.0, setting)));
            }
        }
    }

    /// Reads the integrations of a receiver.
    pub fn integrations(&self, fields: &mut Fields<'_>, receiver: &str) -> Vec<Arc<Integration>> {
        for other in OTHERS {
            if fields.raw(other).is_some() {
                fields.problem(other, "this kind of receiver is not built in; use webhook_configs, or keep an Alertmanager in alerts.alertmanagers");
            }
        }
        let mut all = Vec::new();
        for kind in KINDS {
            let mut names = (0..).map(|place| {
                format!("{receiver}/{}[{place}]", kind.key.trim_end_matches("_configs"))
            });
            all.extend(fields.each(kind.key, 100, |one| {
                Some(Arc::new(self.integration(one, kind, names.next()?)))
            }));
        }
        all
    }

    fn integration(
        &self,
        fields: &mut Fields<'_>,
        kind: &'static Kind,
        name: String,
    ) -> Integration {
        let settings: BTreeMap<_, _> = kind
            .keys
            .iter()
            .filter_map(|key| Some((key.name, key.settle(fields, self)?)))
            .collect();
        let mut is_there =
            |key: &&'static str| settings.contains_key(key) || fields.raw(key).is_some();
        for either in
            kind.needs.iter().filter(|either| !either.iter().any(&mut is_there)).collect::<Vec<_>>()
        {
            fields.problem(either[0], format!("`{}` is missing", either.join("` or `")));
        }
        let timeout = fields
            .optional("timeout", alerts::span)
            .filter(|timeout| timeout.0 > 0)
            .unwrap_or(TIMEOUT);
        if timeout > MAX_TIMEOUT {
            fields.warn("timeout", format!("the maximum of {MAX_TIMEOUT} is used instead"));
        }
        let timeout = timeout.min(MAX_TIMEOUT);
        let send_resolved =
            fields.optional("send_resolved", alerts::truth).unwrap_or(kind.send_resolved);
        let http = Http::decode(fields, self.base).unwrap_or_else(|| self.http.clone());
        let http = http.with_timeout(timeout);
        let own =
            kind.keys.iter().filter(|key| key.is_written(fields)).map(|key| key.name).collect();
        let at_once = if kind.pace.0 == 0 { 16 } else { 2 };
        let (destination, is_templated) = destination::of(fields, kind, self);
        let opens_incidents = destination::INCIDENT_KINDS.contains(&kind.key);
        let integration = Integration {
            channel: Channel {
                name,
                destination,
                is_templated,
                opens_incidents,
                send_resolved,
                at_once,
                pace: kind.pace,
                timeout,
            },
            kind,
            settings,
            own,
            http,
        };
        check::combinations(fields, &integration);
        integration
    }
}

/// Reads a file with a secret or a certificate. It is read for each message, so that it may be renewed.
///
/// # Errors
/// Names the file.
pub fn read(file: &Path) -> Result<String, String> {
    let text = std::fs::read_to_string(file).map_err(|why| format!("{}: {why}", file.display()))?;
    Ok(text.trim_start_matches('\u{feff}').trim().to_owned())
}

fn path(base: &Path) -> impl Fn(&Value) -> Result<PathBuf, String> {
    move |value| model::decode::text(4_096)(value).map(|written| base.join(written))
}
