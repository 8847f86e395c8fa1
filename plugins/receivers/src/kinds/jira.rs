//! Alertmanager's integration for Jira Cloud and Data Center. Each group is one issue, looked up by a label.
//!
//! Invariants:
//! - an issue is created only after a search has succeeded and found none;
//! - a rejected update never prevents a transition.

mod content;

use alerts::{BOOLEAN, DURATION, Outcome};
use model::{
    Millis,
    kind::{Key, SCALAR, ValueType},
};
use reqwest::{
    Method, RequestBuilder,
    header::{ACCEPT, ACCEPT_LANGUAGE},
};
use serde_json::{Value, json};
use tracing::warn;
use url::Url;

use super::{Kind, SendResult};
use crate::{
    HttpResponse, RenderedMessage, call,
    declared::{CONTENT, NON_BLANK, TEMPLATE, URL},
};

const ENABLE_UPDATE: Key =
    Key::new("enable_update", BOOLEAN, "Also set it in an existing issue.").defaults_to("true");
const SUMMARY: &[Key] = &[
    Key::new("template", NON_BLANK, "Issue title, truncated to 255 characters.")
        .defaults_to(r#"{{ template "jira.default.summary" . }}"#),
    ENABLE_UPDATE,
];
const DESCRIPTION: &[Key] = &[
    Key::new("template", CONTENT, "Wiki markup for API v2; text or a JSON document for API v3.")
        .defaults_to(r#"{{ template "jira.default.description" . }}"#),
    ENABLE_UPDATE,
];

pub(super) const KIND: Kind = Kind {
    key: "jira_configs",
    about: "Issues in Jira Cloud or Data Center.",
    keys: &[
        Key::new("api_url", URL, "URL of the API, ending in /rest/api/2 or /rest/api/3. Required.")
            .global("jira_api_url"),
        Key::new(
            "api_type",
            ValueType::OneOf("API type", &["auto", "cloud", "datacenter"]),
            "`cloud` or `datacenter`. `auto` decides by the host.",
        )
        .defaults_to("auto"),
        Key::new("project", TEMPLATE, "Project key. Required."),
        Key::new("issue_type", TEMPLATE, "Issue type, such as Bug. Required."),
        Key::new("summary", ValueType::Shorthand(SUMMARY), "Issue title."),
        Key::new("description", ValueType::Shorthand(DESCRIPTION), "Issue description."),
        Key::new("labels", ValueType::List(100, &TEMPLATE), "Additional labels."),
        Key::new("priority", TEMPLATE, "Name of the priority. `''` leaves it unset.")
            .defaults_to(r#"{{ template "jira.default.priority" . }}"#),
        Key::new("fields", ValueType::Map(100, &ValueType::Any), "Other fields, by ID."),
        Key::new("resolve_transition", SCALAR, "Name of the transition that resolves an issue."),
        Key::new("reopen_transition", SCALAR, "Name of the transition that reopens an issue."),
        Key::new("reopen_duration", DURATION, "Reopen an issue that was resolved this recently."),
        Key::new("wont_fix_resolution", SCALAR, "Resolution of issues that are never reopened."),
    ],
    validators: &[],
    dependencies: &[("reopen_transition", "reopen_duration")],
    html: |_| None,
    required: &[&["api_url"], &["project"], &["issue_type"]],
    send_resolved: true,
    min_interval: Millis(100),
    send: |message| Box::pin(send(message)),
};

const MAX_SEARCH_RESULTS: usize = 10;
/// The header in which Jira reports the result of authentication.
const LOGIN_REASON: &str = "x-seraph-loginreason";
const LOGIN_FAILURES: [&str; 2] = ["AUTHENTICATED_FAILED", "AUTHENTICATION_DENIED"];

/// The API of one Jira site, for one notification.
struct Jira<'a> {
    message: &'a RenderedMessage,
    /// The URL of the API, without a final slash.
    base: String,
    is_cloud: bool,
}

struct Issue {
    key: String,
    is_done: bool,
}

async fn send(message: &RenderedMessage) -> SendResult {
    let is_blank = |key: &&str| message.text(key).trim().is_empty();
    if let Some(key) = ["project", "issue_type"].into_iter().find(is_blank) {
        return Err(Outcome::Refused(format!("`{key}` is empty for these alerts")));
    }
    let jira = Jira::new(message)?;
    let found = jira.find().await?;
    match found {
        None if message.is_firing() => jira.create().await.map(drop),
        None if message.notification.is_late => {
            let issue = jira.create().await?;
            jira.transition(&issue, "resolve_transition").await
        }
        None => Ok(()),
        Some(issue) if message.is_firing() => {
            // First, because many workflows forbid editing a closed issue.
            if issue.is_done {
                jira.transition(&issue, "reopen_transition").await?;
            }
            jira.update(&issue).await
        }
        Some(issue) if issue.is_done => Ok(()),
        Some(issue) => {
            jira.update(&issue).await?;
            jira.transition(&issue, "resolve_transition").await
        }
    }
}

impl<'a> Jira<'a> {
    fn new(message: &'a RenderedMessage) -> Result<Self, Outcome> {
        let mut url = message.parse_url("api_url")?;
        if url.path() == "/" {
            url.set_path("/rest/api/2");
        }
        let is_cloud = match message.text("api_type") {
            "auto" => is_cloud_host(&url),
            api_type => api_type == "cloud",
        };
        Ok(Self { message, base: url.as_str().trim_end_matches('/').to_owned(), is_cloud })
    }

    fn is_v3(&self) -> bool {
        self.base.ends_with("/3")
    }

    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        let request = self.message.request(method, &format!("{}/{path}", self.base));
        // Jira translates the names of transitions.
        request.header(ACCEPT, "application/json").header(ACCEPT_LANGUAGE, "en")
    }

    async fn find(&self) -> Result<Option<Issue>, Outcome> {
        let message = self.message;
        let found = self.search().await?;
        let may_be_new =
            message.notification.may_repeat || message.is_test() && !message.is_firing();
        if found.is_none() && self.is_cloud && may_be_new {
            // Jira Cloud's search can take seconds to include a new issue.
            tokio::time::sleep(message.integration.channel.timeout.as_duration() / 4).await;
            return self.search().await;
        }
        Ok(found)
    }

    /// Returns the newest open issue, or else the newest one that may be reopened.
    async fn search(&self) -> Result<Option<Issue>, Outcome> {
        let path = if self.is_cloud { "search/jql" } else { "search" };
        let jql = jql(self.message);
        let body = json!({"jql": jql, "maxResults": MAX_SEARCH_RESULTS, "fields": ["status"]});
        let found = lookup(self.request(Method::POST, path).json(&body), "issues").await?;
        let issues = found.iter().map(Issue::decode).collect::<Result<Vec<_>, _>>()?;
        Ok(issues.into_iter().min_by_key(|issue| issue.is_done))
    }

    async fn create(&self) -> Result<Issue, Outcome> {
        let body = content::creation(self.message, self.is_v3());
        let response = call(self.request(Method::POST, "issue").json(&body)).await?;
        if response.status == 400 && !response.json()["errors"]["labels"].is_null() {
            return Err(Outcome::Refused(format!(
                "{}; a label identifies the issue, so check that the user may create issues and that Labels is on \
                 the create screen",
                response.summary()
            )));
        }
        let response = response.ensure_success()?;
        response.ensure_field("key")?;
        Issue::decode(&response.json())
    }

    async fn update(&self, issue: &Issue) -> SendResult {
        let body = content::update(self.message, self.is_v3());
        let request = self.request(Method::PUT, &format!("issue/{}", issue.key));
        match call(request.json(&body)).await?.ensure_success() {
            // The issue exists, and a retry would be rejected too.
            Err(Outcome::Refused(reason)) => {
                warn!(
                    channel = self.message.integration.channel.name.as_str(),
                    issue = issue.key.as_str(),
                    reason,
                    "Jira rejected the update of an issue; check the user's permissions and the edit screen"
                );
                Ok(())
            }
            outcome => outcome.map(drop),
        }
    }

    /// Performs the transition that the setting `key` names, if it is set.
    async fn transition(&self, issue: &Issue, key: &str) -> SendResult {
        let name = self.message.text(key).trim();
        if name.is_empty() {
            return Ok(());
        }
        let path = format!("issue/{}/transitions", issue.key);
        let available = lookup(self.request(Method::GET, &path), "transitions").await?;
        let Some(found) = available.iter().find(|one| one["name"] == name) else {
            let names: Vec<_> = available.iter().filter_map(|one| one["name"].as_str()).collect();
            return Err(Outcome::Refused(format!(
                "`{key}`: {} has no transition {name:?}; available: {:.200}",
                issue.key,
                names.join(", ")
            )));
        };
        let body = json!({"transition": {"id": found["id"]}});
        call(self.request(Method::POST, &path).json(&body)).await?.ensure_success().map(drop)
    }
}

impl Issue {
    fn decode(issue: &Value) -> Result<Self, Outcome> {
        // The key becomes a part of URLs.
        let is_valid =
            |key: &&str| key.chars().all(|one| one.is_alphanumeric() || "-_".contains(one));
        let Some(key) = issue["key"].as_str().filter(is_valid) else {
            return Err(Outcome::Refused(
                "the response has an issue without a valid key".to_owned(),
            ));
        };
        let is_done = issue["fields"]["status"]["statusCategory"]["key"] == "done";
        Ok(Self { key: key.to_owned(), is_done })
    }
}

/// Scoped API tokens use `api.atlassian.com` instead of the site's host.
fn is_cloud_host(url: &Url) -> bool {
    url.host_str()
        .is_some_and(|host| host.ends_with(".atlassian.net") || host == "api.atlassian.com")
}

/// Returns the list `field` of a response. The request has no side effects, so its outcome is never unknown.
async fn lookup(request: RequestBuilder, field: &str) -> Result<Vec<Value>, Outcome> {
    let response = match call(request).await.and_then(HttpResponse::ensure_success) {
        Err(Outcome::Unknown(reason)) => return Err(Outcome::NotSent(reason, None)),
        response => response?,
    };
    ensure_authenticated(&response)?;
    response.json()[field].as_array().cloned().ok_or_else(|| {
        let summary = response.summary();
        Outcome::Refused(format!("the response has no `{field}`; check `api_url`: {summary}"))
    })
}

/// Jira treats a request with an expired token as anonymous, so a search succeeds and finds nothing.
fn ensure_authenticated(response: &HttpResponse) -> SendResult {
    let values = response.headers.get_all(LOGIN_REASON).iter();
    let mut reasons = values.filter_map(|value| value.to_str().ok());
    if reasons.any(|reason| LOGIN_FAILURES.iter().any(|failure| reason.contains(failure))) {
        let reason = "Jira rejected the credentials; check that the token has not expired";
        return Err(Outcome::Refused(reason.to_owned()));
    }
    Ok(())
}

fn jql(message: &RenderedMessage) -> String {
    // JQL has the escapes of JSON.
    let quote = |text: &str| json!(text.trim()).to_string();
    let mut clauses = vec![
        format!("project = {}", quote(message.text("project"))),
        format!("labels = {}", quote(&content::group_label(message))),
    ];
    let minutes = message.text("reopen_duration").parse().map_or(0, |span: Millis| span.0 / 60_000);
    let may_reopen =
        message.is_firing() && minutes > 0 && !message.text("reopen_transition").trim().is_empty();
    clauses.push(if may_reopen {
        format!(
            "(statusCategory != Done or resolutiondate is EMPTY or resolutiondate >= -{minutes}m)"
        )
    } else {
        "statusCategory != Done".to_owned()
    });
    let wont_fix = message.text("wont_fix_resolution");
    if !wont_fix.trim().is_empty() {
        // `!=` never matches an empty field, and an open issue has no resolution.
        clauses.push(format!("(resolution is EMPTY or resolution != {})", quote(wont_fix)));
    }
    format!("{} order by created DESC", clauses.join(" and "))
}
