//! Keeps credentials out of the output where Uptime Kuma stores them as ordinary text.

use std::sync::LazyLock;

use model::redact::{self, REDACTED};
use regex::{Captures, Regex};

use super::row::clip;
use crate::draft::Draft;

/// The prefixes of headers that are printed. The name of any other need not reveal that it holds a key.
const PLAIN_HEADERS: &str = "accept cache-control connection content- host origin pragma user-agent x-forwarded- x-requested-with";
/// Parameters with credentials, besides those that [`redact::is_secret`] knows. Azure Functions use `code`.
const SECRET_NAMES: [&str; 6] = ["pass", "pwd", "pw", "jwt", "code", "appid"];
/// The length limit of a URL. A name is cut there before it is redacted, which bounds the work.
const MAX_SCANNED_BYTES: usize = 2_000;

static PARAMETER: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"([?&;])([^?&;=\s]+)=[^?&#\s]+").expect("the pattern is valid"));
static USER: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"://[^/\s]*@").expect("the pattern is valid"));

fn is_secret(name: &str) -> bool {
    redact::is_secret(name) || SECRET_NAMES.iter().any(|known| name.eq_ignore_ascii_case(known))
}

/// Redacts the credentials of all URLs in a text.
pub(super) fn redacted(text: &str) -> String {
    let text = USER.replace_all(text, format!("://{REDACTED}@"));
    let parameter = |found: &Captures<'_>| {
        if is_secret(&found[2]) {
            format!("{}{}={REDACTED}", &found[1], &found[2])
        } else {
            found[0].to_owned()
        }
    };
    PARAMETER.replace_all(&text, parameter).into_owned()
}

/// Returns one line of at most `max` bytes. People often paste a monitor's URL as its name.
pub(super) fn display_name(text: &str, max: usize) -> String {
    let name = redacted(clip(text, MAX_SCANNED_BYTES)).replace(char::is_control, " ");
    match clip(name.trim(), max) {
        "" => "unnamed".to_owned(),
        name => name.to_owned(),
    }
}

/// Sets the URL of a request. A URL cannot refer to a secret, so one with a key in its query blocks the check.
pub(super) fn url(draft: &mut Draft, url: &str) {
    draft.url("url", "basic_auth", url);
    let shown = redacted(draft.check["url"].as_str().unwrap_or_default());
    if draft.check["url"] != shown {
        draft.check["url"] = shown.into();
        block(draft, "URL");
    }
}

pub(super) fn body(draft: &mut Draft, body: &str) {
    if body.split(|c: char| !c.is_alphanumeric()).any(is_secret) || USER.is_match(body) {
        draft.check["body"] = REDACTED.into();
        block(draft, "body");
    } else {
        draft.check["body"] = body.into();
    }
}

fn block(draft: &mut Draft, part: &str) {
    draft.blockers.push(format!(
        "its {part} may have a credential; replace {REDACTED}, and uncomment the check"
    ));
}

/// Some APIs take their key as the user name, without a password.
pub(super) fn hide_lone_user(draft: &mut Draft) {
    if draft
        .secrets
        .iter()
        .any(|(pointer, value)| pointer.starts_with("/basic_auth/") && value.is_empty())
    {
        draft.check["basic_auth"]["username"] = REDACTED.into();
        draft.blockers.push(
            "its user has no password, and may be a token; send it in an Authorization header"
                .to_owned(),
        );
    }
}

pub(super) fn header(draft: &mut Draft, name: &str, value: String) {
    let lowercase = name.to_ascii_lowercase();
    if value.is_empty() || PLAIN_HEADERS.split(' ').any(|prefix| lowercase.starts_with(prefix)) {
        draft.header(name, value);
    } else {
        draft.secret_header(name, value);
    }
}
