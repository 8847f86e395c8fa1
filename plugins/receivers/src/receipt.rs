//! The evidence that a service has accepted a message.
//!
//! Invariant: a kind cannot report success without a [`ServiceReceipt`], and each one is made from a response. A 2xx
//! status alone is enough only for the services in [`NoReceipt`].

use alerts::Outcome;
use serde_json::Value;

use crate::http::HttpResponse;

/// A longer id is not stored. The longest in use, Matrix's, has at most 255 bytes.
const MAX_ID_BYTES: usize = 255;
/// Words in the title or heading of a sign-in page.
const SIGN_IN_WORDS: [&str; 6] = ["sign in", "sign-in", "sign on", "log in", "login", "logon"];

/// A service's confirmation of a message.
#[derive(Debug)]
pub(crate) struct ServiceReceipt {
    id: Option<String>,
}

/// The services whose successful response has nothing to check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoReceipt {
    /// Anyone's program, which may return anything, even a web page.
    Webhook,
    /// It responds with 202 before it posts the message.
    TeamsWorkflow,
    /// A server that imitates Slack's webhooks, and returns an empty body.
    SlackCompatible,
    /// It responds with 204.
    JiraTransition,
}

impl ServiceReceipt {
    /// Requires the id at a JSON pointer.
    pub(crate) fn from_id(response: &HttpResponse, pointer: &str) -> Result<Self, Outcome> {
        let id = response.id_at(pointer);
        Ok(Self::require(response, pointer, id.is_some())?.with_id(id))
    }

    /// Requires a value at a JSON pointer.
    pub(crate) fn from_value(
        response: &HttpResponse,
        pointer: &str,
        expected: impl Into<Value>,
    ) -> Result<Self, Outcome> {
        Self::require(response, pointer, response.json().pointer(pointer) == Some(&expected.into()))
    }

    /// Requires the result list of a search, which shows that there is nothing left to do.
    pub(crate) fn from_search(response: &HttpResponse, pointer: &str) -> Result<Self, Outcome> {
        let is_list = response.json().pointer(pointer).is_some_and(Value::is_array);
        Self::require(response, pointer, is_list)
    }

    /// Requires `ok`, as text or as a JSON field that is true.
    pub(crate) fn from_ok(response: &HttpResponse) -> Result<Self, Outcome> {
        let is_ok = response.body.trim() == "ok" || response.json()["ok"] == true;
        Self::require(response, "/ok", is_ok)
    }

    /// Requires status 202, or a `status` field that says the same.
    pub(crate) fn from_acceptance(response: &HttpResponse) -> Result<Self, Outcome> {
        let says_so = matches!(response.json()["status"].as_str(), Some("accepted" | "success"));
        Self::require(response, "/status", response.status == 202 || says_so)
    }

    /// Accepts a rejection that has one of these phrases, with which a service says that the request is not needed.
    pub(crate) fn from_rejection(response: &HttpResponse, phrases: &[&str]) -> Option<Self> {
        let is_rejection = (400..500).contains(&response.status) && !response.is_web_page();
        let is_harmless = phrases.iter().any(|phrase| response.body.contains(phrase));
        (is_rejection && is_harmless).then_some(Self { id: None })
    }

    /// Requires a 2xx status, and a body that does not contradict it.
    pub(crate) fn from_status(
        response: &HttpResponse,
        service: NoReceipt,
    ) -> Result<Self, Outcome> {
        match service {
            NoReceipt::Webhook => Self::of_webhook(response),
            NoReceipt::TeamsWorkflow => Self::require(response, "/", true),
            NoReceipt::SlackCompatible | NoReceipt::JiraTransition => {
                Self::require(response, "/", response.body.trim().is_empty())
            }
        }
    }

    /// Takes the server's reply to the end of a mail's data.
    pub(crate) fn from_smtp(
        reply: &lettre::transport::smtp::response::Response,
    ) -> Result<Self, Outcome> {
        let code = reply.code().to_string();
        if code.starts_with('2') {
            Ok(Self { id: None })
        } else {
            Err(Outcome::Inconclusive(format!("the mail server replied with {code}")))
        }
    }

    /// Sets the id that later requests need.
    pub(crate) fn with_id(mut self, id: Option<String>) -> Self {
        self.id = id.filter(|id| id.len() <= MAX_ID_BYTES);
        self
    }

    pub(crate) fn into_id(self) -> Option<String> {
        self.id
    }

    fn require(response: &HttpResponse, pointer: &str, is_there: bool) -> Result<Self, Outcome> {
        response.check_status()?;
        if response.is_web_page() {
            return Err(Outcome::Refused(format!(
                "HTTP {} with a web page instead of a receipt; check the URL, and any proxy that requires a sign-in",
                response.status
            )));
        }
        if response.reports_error() {
            return Err(Outcome::Refused(response.summary()));
        }
        if !is_there {
            let expected = match pointer.rsplit('/').next() {
                Some("") | None => "receipt".to_owned(),
                Some(field) => format!("valid `{field}`"),
            };
            let summary = response.summary();
            return Err(Outcome::Inconclusive(format!(
                "the response has no {expected}; check the URL: {summary}"
            )));
        }
        Ok(Self { id: None })
    }

    fn of_webhook(response: &HttpResponse) -> Result<Self, Outcome> {
        // A script may redirect to its result after it has run, and a proxy to its sign-in page before.
        if matches!(response.status, 302 | 303) {
            // Google Apps Script serves only results from this host.
            if response.redirect_host().as_deref() == Some("script.googleusercontent.com") {
                return Ok(Self { id: None });
            }
            return Err(Outcome::Inconclusive(format!(
                "HTTP {} does not show whether the webhook has run; make it respond with 2xx",
                response.status
            )));
        }
        response.check_status()?;
        if response.is_web_page() && is_sign_in_page(&response.body) {
            return Err(Outcome::Refused(format!(
                "HTTP {} with a sign-in page; check the URL and the credentials",
                response.status
            )));
        }
        Ok(Self { id: None })
    }
}

fn is_sign_in_page(html: &str) -> bool {
    let html = html.to_ascii_lowercase().replace(['"', '\''], "");
    let names_sign_in = |tag: &&str| {
        let element = html.split_once(*tag).and_then(|(_, rest)| rest.split_once('>'));
        let text = element.and_then(|(_, rest)| rest.split('<').next()).unwrap_or_default();
        // Only at the start or the end, as in "Sign in to Okta". A webhook's page may quote an alert about a login.
        let text = text.trim();
        SIGN_IN_WORDS.iter().any(|words| {
            text == *words
                || text.starts_with(&format!("{words} "))
                || text.ends_with(&format!(" {words}"))
        })
    };
    html.contains("type=password")
        || html.contains("name=samlrequest")
        || ["<title", "<h1"].iter().any(names_sign_in)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sign_in_page_is_told_from_a_webhooks_own_page() {
        for (html, expected) in [
            ("<!doctype html><h1>Sign in</h1>", true),
            ("<title>Sign in to your account</title>", true),
            ("<TITLE lang=en>Example - Login</TITLE>", true),
            (r#"<form><input name="p" type="password"></form>"#, true),
            ("<input type='hidden' name='SAMLRequest'>", true),
            ("<p>ok</p>", false),
            ("<h1>Stored the alert LoginFailures</h1><a href=/login>Log in</a>", false),
            ("<title>Catalog index</title>", false),
        ] {
            assert_eq!(is_sign_in_page(html), expected, "{html}");
        }
    }
}
