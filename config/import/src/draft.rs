//! A converted check before validation, with everything in which it differs from the original.

use std::collections::BTreeSet;

use model::{Millis, redact};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use url::Url;

use crate::input::Settings;

/// The number of redirects that Go's HTTP client follows.
pub(crate) const MAX_REDIRECTS: u8 = 10;
pub(crate) const DAY: Millis = Millis::from_secs(86_400);

/// The converted checks, before validation.
#[derive(Default)]
pub struct Conversion {
    pub(crate) drafts: Vec<Draft>,
    /// Unconverted settings that belong to no single check.
    pub(crate) lost: Vec<String>,
    pub(crate) sources: Vec<Draft>,
    /// In these drafts, `kind` and `check` are the key and the settings of the integration.
    pub(crate) receivers: Vec<Draft>,
    pub(crate) pages: Vec<Page>,
}

/// A status page, before it is known which of its checks are valid.
pub(crate) struct Page {
    /// Its other keys are in `resource`.
    pub(crate) draft: Draft,
    pub(crate) components: Vec<Component>,
}

pub(crate) struct Component {
    pub(crate) name: String,
    /// Indexes into [`Conversion::drafts`]. `None` is a check that became part of a source.
    pub(crate) checks: Vec<Option<usize>>,
}

/// The place of a check in the configuration.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Role {
    #[default]
    Resource,
    /// A template. This key of the check holds an example target, for validation.
    Template(&'static str),
    /// A step of an `http_steps` check.
    Step,
}

#[derive(Default)]
pub(crate) struct Draft {
    pub(crate) name: String,
    /// Empty if no kind of check corresponds to the original.
    pub(crate) kind: &'static str,
    pub(crate) check: Value,
    /// The keys next to `check`.
    pub(crate) resource: Value,
    /// A resource for the registration of the target's domain.
    pub(crate) domain: Option<Value>,
    pub(crate) role: Role,
    /// The values of secrets, each with the JSON pointer at which `check` must name it.
    pub(crate) secrets: Vec<(String, String)>,
    /// Settings and conditions that the result does not enforce.
    pub(crate) lost: Vec<String>,
    /// The names of settings that are not converted, and that cannot change the result of the check.
    pub(crate) unused: Vec<String>,
    /// Minor differences in behaviour.
    pub(crate) notes: Vec<String>,
    /// Reasons why the result must not run.
    pub(crate) blockers: Vec<String>,
}

impl Draft {
    pub(crate) fn new(name: String) -> Self {
        Self { name, check: json!({}), resource: json!({"failures": 1}), ..Self::default() }
    }

    pub(crate) fn target(&mut self, kind: &'static str, key: &str, target: &str) {
        self.kind = kind;
        self.check[key] = without_user(target).into();
    }

    pub(crate) fn address(&self) -> Option<&str> {
        ["url", "address", "host"].iter().find_map(|key| self.check[key].as_str())
    }

    pub(crate) fn set(&mut self, key: &str, value: Option<impl Into<Value>>) {
        if let Some(value) = value {
            self.check[key] = value.into();
        }
    }

    pub(crate) fn timing(&mut self, interval: Millis, timeout: Millis) {
        let allowed = interval.clamp(Millis(100), DAY);
        if allowed != interval {
            self.notes.push(format!("the interval is {allowed} instead of {interval}"));
        }
        if timeout > allowed {
            self.notes.push(format!(
                "the timeout is {allowed} instead of {timeout}, to fit the interval"
            ));
        }
        self.resource["interval"] = allowed.to_string().into();
        self.resource["timeout"] = timeout.min(allowed).to_string().into();
    }

    /// Sets a URL, and moves its user and password to the key `auth`.
    pub(crate) fn url(&mut self, key: &str, auth: &str, text: &str) {
        self.check[key] = without_user(text).into();
        let decode = |part: &str| percent_decode_str(part).decode_utf8_lossy().into_owned();
        match Url::parse(text) {
            Ok(url) if url.username().is_empty() && url.password().is_none() => {}
            Ok(url) => self.login(
                auth,
                &decode(url.username()),
                decode(url.password().unwrap_or_default()),
            ),
            // An unescaped `/` or `#` in a password hides where the password ends.
            Err(_) => self.set(key, text.rsplit_once('@').map(|(_, rest)| rest)),
        }
    }

    pub(crate) fn login(&mut self, key: &str, user: &str, password: String) {
        self.check[key] = json!({"username": user, "password_secret": ""});
        self.secrets.push((format!("/{key}/password_secret"), password));
    }

    /// Sets `oauth2` without its client secret, or blocks a check that cannot have it.
    pub(crate) fn oauth2(&mut self, token_url: &str, client_id: &str, scopes: &[String]) {
        if self.kind != "http" || self.role == Role::Step {
            self.blockers.push("it needs OAuth 2.0, which only `http` checks support".to_owned());
        } else if token_url.is_empty() || client_id.is_empty() {
            self.blockers.push("its OAuth 2.0 token URL or client id is missing".to_owned());
        }
        self.check["oauth2"] =
            json!({"token_url": without_user(token_url), "client_id": client_id});
        if !scopes.is_empty() {
            self.check["oauth2"]["scopes"] = json!(scopes);
        }
    }

    pub(crate) fn header(&mut self, name: &str, value: String) {
        if ["connection", "content-length"].contains(&name.to_ascii_lowercase().as_str()) {
            self.notes.push(format!("the check sets the header {name} itself"));
        } else if redact::is_secret(name) && !(self.role == Role::Step && value.contains("{{")) {
            self.secret_header(name, value);
        } else {
            self.check["headers"][name] = value.into();
        }
    }

    pub(crate) fn secret_header(&mut self, name: &str, value: String) {
        self.check["headers"][name] = json!({"secret": ""});
        self.secrets.push((format!("{}/secret", model::decode::child("/headers", name)), value));
    }

    /// Makes a key refer to a secret. `path` separates nested keys with `/`.
    pub(crate) fn secret(&mut self, path: &str, value: String) {
        *path.split('/').fold(&mut self.check, |parent, key| &mut parent[key]) = "".into();
        self.secrets.push((format!("/{path}"), value));
    }

    pub(crate) fn method(&mut self, method: Option<String>) {
        self.set(
            "method",
            method.map(|name| name.to_ascii_uppercase()).filter(|name| name != "GET"),
        );
    }

    /// Blocks the check if it has one of these settings, without which it would report a false outage.
    pub(crate) fn block_on(&mut self, settings: &mut Settings, paths: &[&str]) {
        let found = paths.iter().filter(|path| settings.remove(path));
        self.blockers
            .extend(found.map(|path| format!("it needs `{path}`, which is not supported")));
    }

    /// Removes settings that cannot change the result of the check, and reports them as unused.
    pub(crate) fn ignore(&mut self, settings: &mut Settings, paths: &[&str]) {
        let found = paths.iter().filter(|path| settings.remove(path));
        self.unused.extend(found.map(|path| (*path).to_owned()));
    }

    pub(crate) fn report_rest(&mut self, settings: &Settings) {
        self.lost.extend(settings.rest(3).iter().map(|path| format!("`{path}`")));
    }
}

/// Lists the names of settings, each once, for a message.
pub(crate) fn quoted(names: &[String]) -> String {
    let distinct: BTreeSet<&String> = names.iter().collect();
    distinct.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

pub(crate) fn merge(into: &mut Value, from: &Value) {
    for (key, value) in from.as_object().into_iter().flatten() {
        into[key] = value.clone();
    }
}

/// Makes a path absolute: both tools resolve paths from the working directory, and Bellwether from its file.
pub(crate) fn absolute(path: String) -> String {
    std::path::absolute(&path).map_or(path, |path| path.display().to_string())
}

pub(crate) fn with_port(address: &str, port: u16) -> String {
    let has_port = address.contains(':') && !address.ends_with(']');
    if has_port { address.to_owned() } else { format!("{address}:{port}") }
}

fn without_user(url: &str) -> String {
    let (scheme, rest) = url.split_at(url.find("://").map_or(0, |at| at + 3));
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    format!("{scheme}{}", &rest[authority.rfind('@').map_or(0, |at| at + 1)..])
}

/// Returns a target without its scheme, credentials and query, for names and messages.
pub(crate) fn display_target(target: &str) -> &str {
    let rest = target.split_once("://").map_or(target, |(_, rest)| rest);
    let rest = rest.split('?').next().and_then(|rest| rest.rsplit('@').next());
    rest.unwrap_or_default().trim_end_matches('/')
}
