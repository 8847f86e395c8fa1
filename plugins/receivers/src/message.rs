//! A notification with its templates rendered, ready to be sent.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use alerts::{
    Alert, HEALTH_ALERT_NAME, Labels, NAME, Notification, Outcome, Purpose, human_duration,
    template::{self, RenderContext, fields, pairs, time_value},
};
use client::scrub::{self, Redactor};
use endpoint::Token;
use model::WallTime;
use reqwest::{Method, RequestBuilder};
use serde_json::Value;
use tokio::time::{Instant, timeout_at};
use url::Url;

use crate::{
    Delivery, Integration, Policy, TEST_ALERT_NAME,
    http::{HttpResponse, call},
    markup::{MENTION_KINDS, escape_markdown, sanitize_annotations},
    oauth2::TokenSource,
    setting::{BLANK, Param, Setting},
};

/// A title of this many bytes is shown in full. Discord has the lowest limit: 256, after escaping.
const MAX_COMPLETE_TITLE: usize = 200;

type RequestFactory = Box<dyn Fn(Method, &str) -> RequestBuilder + Send + Sync>;

/// A rendered notification for one integration.
pub struct RenderedMessage {
    pub(crate) notification: Notification,
    pub(crate) integration: Arc<Integration>,
    pub(crate) external_url: String,
    /// Acknowledgement URL; empty if no alert is firing.
    pub(crate) acknowledge_url: String,
    pub(crate) now: WallTime,
    /// Template errors, by key.
    pub template_errors: BTreeMap<&'static str, String>,
    values: BTreeMap<&'static str, Value>,
    requests: RequestFactory,
    pub(crate) policy: Option<Policy>,
    /// The reason why `policy` has rejected a request.
    rejection: OnceLock<String>,
    /// The token of `http_config.oauth2`, which [`Self::send`] gets first.
    token: OnceLock<Token>,
}

/// Returns the labels or annotations shared by all alerts of a notification.
pub(crate) fn common(notification: &Notification, of: impl Fn(&Alert) -> &Labels) -> Labels {
    let mut all = notification.alerts.iter().map(|(_, alert)| of(alert));
    let mut shared = all.next().cloned().unwrap_or_default();
    all.for_each(|other| shared.retain(|name, value| other.get(name) == Some(value)));
    shared
}

pub(crate) fn status(is_firing: bool) -> &'static str {
    if is_firing { "firing" } else { "resolved" }
}

/// Truncates to at most `max` bytes, ending with an ellipsis if shortened.
pub(crate) fn truncate(text: &str, max: usize) -> String {
    if text.len() <= max {
        text.to_owned()
    } else {
        format!("{}…", &text[..text.floor_char_boundary(max - "…".len())])
    }
}

/// Truncates `text` so that it fits into `max` bytes together with `link`. Omits a link that takes more than half.
pub(crate) fn truncate_before(text: &str, link: &str, max: usize) -> String {
    let link = if link.len() > max / 2 { "" } else { link };
    truncate(text.trim_end(), max - link.len()) + link
}

impl RenderedMessage {
    /// Renders the templates and reads the secrets. Blocks, and needs a large stack.
    ///
    /// # Errors
    ///
    /// Fails if a file is unusable. The error names the file.
    pub fn new(
        integration: Arc<Integration>,
        mut notification: Notification,
        external_url: &str,
        now: WallTime,
    ) -> Result<Self, String> {
        if MENTION_KINDS.contains(&integration.kind.key) {
            sanitize_annotations(&mut notification);
        }
        let (requests, external_url) =
            (Box::new(integration.http.request_factory()?), external_url.to_owned());
        let mut rendered_message = Self {
            notification,
            integration,
            external_url,
            acknowledge_url: String::new(),
            now,
            template_errors: BTreeMap::new(),
            values: BTreeMap::new(),
            requests,
            policy: None,
            rejection: OnceLock::new(),
            token: OnceLock::new(),
        };
        if rendered_message.is_firing() && !rendered_message.notification.secret.is_empty() {
            rendered_message.acknowledge_url = format!(
                "{}/acknowledge/{}?key={}",
                rendered_message.external_url,
                rendered_message.notification.group_id,
                rendered_message.notification.secret
            );
        }
        let has_templates = rendered_message.integration.settings.values().any(|setting| {
            !matches!(setting, Setting::Plain(_) | Setting::Secret(_) | Setting::File(_))
        });
        let mut context = RenderContext::new(now, &rendered_message.external_url);
        rendered_message.render_route_labels(&mut context);
        let data = if has_templates {
            rendered_message.data(rendered_message.title_has_summary(&mut context))
        } else {
            template::Value::Nil
        };
        for (key, setting) in &rendered_message.integration.settings {
            let mut errors = Vec::new();
            rendered_message.values.insert(key, setting.value(&data, &mut context, &mut errors)?);
            rendered_message.template_errors.extend(errors.pop().map(|reason| (*key, reason)));
        }
        Ok(rendered_message)
    }

    fn render_route_labels(&mut self, context: &mut RenderContext) {
        let sources = std::mem::take(&mut self.notification.route_labels);
        if sources.is_empty() {
            return;
        }
        let library = &self.integration.library;
        let (rendered, failure) = library.render_route_labels(&sources, &self.data(false), context);
        self.notification.route_labels = rendered;
        self.template_errors.extend(failure.map(|reason| ("route.labels", reason)));
    }

    /// Applies an address policy to every connection, except to the mail server of `global`.
    #[must_use]
    pub fn with_policy(self, policy: Policy) -> Self {
        Self { policy: Some(policy), ..self }
    }

    /// Returns the dashboard URL of the alert's incident; empty if it has none.
    pub(crate) fn incident_url(&self, alert: &Alert) -> String {
        match alert.incident {
            0 => String::new(),
            number => format!("{}/ui/incidents/{number}", self.external_url),
        }
    }

    /// Returns the dashboard URL of the incident, or of the alert list if there are several incidents.
    pub(crate) fn dashboard_url(&self) -> String {
        let mut alerts = self.notification.alerts.iter().map(|(_, alert)| alert);
        let only = alerts.next().filter(|first| {
            first.incident > 0 && alerts.all(|other| other.incident == first.incident)
        });
        only.map_or_else(
            || format!("{}/ui/alerts", self.external_url),
            |alert| self.incident_url(alert),
        )
    }

    /// True if all of its alerts ended by removal, which must not look like a recovery.
    pub(crate) fn is_removal(&self) -> bool {
        self.notification.alerts.iter().all(|(_, alert)| alert.is_removed)
    }

    /// Returns a title for health alerts, whose shared name is uninformative, and for rules without a summary.
    fn headline(&self) -> String {
        let part = |is_firing: bool| {
            let all = self.notification.alerts.iter().map(|(_, alert)| alert);
            let mut all = all.filter(|alert| alert.is_firing() == is_firing);
            let first = all.next()?;
            let summary = if first.label(NAME) == HEALTH_ALERT_NAME {
                first.summary()
            } else {
                first.default_summary.lines().next()?
            };
            Some(match all.count() {
                0 => summary.to_owned(),
                more => format!("{summary} (and {more} more)"),
            })
        };
        [true, false].into_iter().filter_map(part).collect::<Vec<_>>().join("; ")
    }

    /// True if there is one alert, and the title shows its complete summary. The title may be the user's own template.
    fn title_has_summary(&self, context: &mut RenderContext) -> bool {
        let [(_, alert)] = &self.notification.alerts[..] else { return false };
        // A text that the user has changed, even in a part such as the list of alerts, stays complete.
        if !self.is_plain("text") && !self.is_plain("message") {
            return false;
        }
        let summary = alert.annotations.get("summary").unwrap_or(&alert.default_summary);
        // Only the text says that a rule was removed.
        if alert.is_removed || summary.is_empty() {
            return false;
        }
        let Some(title) = self.integration.settings.get("title") else {
            // The first line of the built-in message is `__subject`: the headline, or else the summary.
            let headline = self.headline();
            return headline.is_empty() || headline.contains(summary.as_str());
        };
        let title = title.value(&self.data(false), context, &mut Vec::new()).unwrap_or_default();
        title.as_str().is_some_and(|title| {
            title.len() <= MAX_COMPLETE_TITLE && title.contains(summary.as_str())
        })
    }

    /// Returns Alertmanager's template data, plus our own fields.
    fn data(&self, title_has_summary: bool) -> template::Value {
        let alerts = self.notification.alerts.iter().map(|(fingerprint, alert)| {
            fields([
                ("Status", status(alert.is_firing()).into()),
                ("Labels", pairs(&alert.labels)),
                ("Annotations", pairs(&alert.annotations)),
                ("DefaultSummary", (*alert.default_summary).into()),
                ("StartsAt", time_value(Some(alert.times().0))),
                ("EndsAt", time_value(alert.times().1)),
                ("GeneratorURL", (*alert.link).into()),
                ("Fingerprint", fingerprint.to_string().into()),
                ("Incident", template::Value::Int(alert.incident.cast_signed())),
                ("IncidentURL", self.incident_url(alert).into()),
                (
                    "Duration",
                    human_duration(alert.times().1.unwrap_or(self.now).since(alert.times().0))
                        .into(),
                ),
                ("Removed", template::Value::Bool(alert.is_removed)),
            ])
        });
        fields([
            ("Receiver", (*self.notification.receiver).into()),
            ("Status", status(self.is_firing()).into()),
            ("Alerts", alerts.collect::<Vec<_>>().into()),
            ("GroupLabels", pairs(&self.notification.group_labels)),
            ("RouteLabels", pairs(&self.notification.route_labels)),
            ("CommonLabels", pairs(&common(&self.notification, |alert| &alert.labels))),
            ("CommonAnnotations", pairs(&common(&self.notification, |alert| &alert.annotations))),
            ("ExternalURL", (*self.external_url).into()),
            ("AcknowledgeURL", (*self.acknowledge_url).into()),
            ("AcknowledgedBy", self.acknowledged_by().into()),
            ("DashboardURL", self.dashboard_url().into()),
            ("Headline", self.headline().into()),
            ("Severity", self.severity().into()),
            ("TitleHasSummary", template::Value::Bool(title_has_summary)),
            ("Removed", template::Value::Bool(self.is_removal())),
        ])
    }

    /// Sends the notification, giving up at `deadline`.
    pub async fn send(&self, deadline: Instant) -> Delivery {
        if Instant::now() >= deadline {
            let reason = "the timeout expired before the request could be sent".to_owned();
            return Delivery::without_response(Outcome::NotSent(reason, None));
        }
        let tokens = self.token_source();
        if let Some(tokens) = &tokens {
            // The other half is for the request, whose outcome a timeout would leave unknown.
            let limit = deadline.saturating_duration_since(Instant::now()) / 2;
            match tokens.token(limit).await {
                Ok(token) => drop(self.token.set(token)),
                Err(outcome) => return Delivery::without_response(outcome),
            }
        }
        let sending = scrub::scope(async {
            scrub::record(|sent| self.add_credentials(sent));
            self.exchange().await
        });
        Delivery::without_response(match timeout_at(deadline, sending).await {
            Ok(Ok(delivery)) => return delivery,
            Ok(Err(outcome)) => match (self.rejection.get(), tokens.as_ref().zip(self.token.get()))
            {
                (Some(reason), _) => Outcome::Refused(reason.clone()),
                (None, Some((tokens, token))) => tokens.after_failure(token, outcome),
                (None, None) => outcome,
            },
            Err(_) => {
                Outcome::Unknown(format!("no response within {}", self.integration.channel.timeout))
            }
        })
    }

    /// Email inherits `http_config` from `global` like any kind, but sends no HTTP request.
    fn token_source(&self) -> Option<TokenSource> {
        let is_http = self.integration.kind.key != "email_configs";
        let oauth2 = self.integration.http.oauth2.clone().filter(|_| is_http)?;
        Some(TokenSource { oauth2, policy: self.policy.clone() })
    }

    /// Calls the kind's function for the notification's purpose.
    async fn exchange(&self) -> Result<Delivery, Outcome> {
        let kind = self.integration.kind;
        let unsupported = || Outcome::Refused(format!("`{}` does not support this", kind.key));
        let mut delivery = Delivery::without_response(Outcome::Sent);
        match self.notification.purpose {
            Purpose::Alerts => delivery.service_id = (kind.send)(self).await?.into_id(),
            Purpose::Acknowledgement(_) => {
                let send = kind.acknowledge.ok_or_else(unsupported)?.send;
                delivery.service_id = send(self).await?.into_id();
            }
            Purpose::Poll => {
                let read = kind.poll.ok_or_else(unsupported)?.read;
                delivery.progress = Some(read(self).await?);
            }
        }
        Ok(delivery)
    }

    /// Adds the credentials among the settings, which some kinds send in the body. [`call`] adds those of a URL.
    fn add_credentials(&self, sent: &mut Redactor) {
        let credentials = self.integration.kind.params().filter(Param::is_credential);
        let texts = credentials.map(|param| self.text(param.key.name));
        texts.filter(|text| !text.contains("://")).for_each(|text| sent.add(text));
        // A team reads the errors of a person's contact method, whose address is private.
        if let Some(carrier) = self.integration.contact {
            sent.add(self.text(carrier.key));
        }
        sent.add_free_text(&self.value("payload").to_string());
    }

    pub(crate) fn is_firing(&self) -> bool {
        self.notification.alerts.iter().any(|(_, alert)| alert.is_firing())
    }

    /// Returns the service's id of the last firing notification, if it is safe as a part of a URL.
    pub(crate) fn service_id_in_path(&self) -> Option<&str> {
        let is_safe = |one: char| one.is_alphanumeric() || matches!(one, '-' | '_');
        self.notification.service.id.as_deref().filter(|id| id.chars().all(is_safe))
    }

    pub(crate) fn is_test(&self) -> bool {
        self.notification.alerts.iter().all(|(_, alert)| alert.label(NAME) == TEST_ALERT_NAME)
    }

    /// Returns the highest standard severity among the alerts, or `error` if there is none.
    pub(crate) fn severity(&self) -> &'static str {
        let counts = |alert: &Alert| alert.is_firing() == self.is_firing();
        let has = |wanted: &&str| {
            self.notification
                .alerts
                .iter()
                .any(|(_, alert)| counts(alert) && alert.label("severity") == *wanted)
        };
        ["critical", "error", "warning", "info"].into_iter().find(has).unwrap_or("error")
    }

    pub(crate) fn value(&self, key: &str) -> &Value {
        self.values.get(key).unwrap_or(&Value::Null)
    }

    /// Returns a string setting; empty if unset.
    pub(crate) fn text(&self, key: &str) -> &str {
        self.value(key).as_str().unwrap_or_default()
    }

    /// Returns the items of a list setting; empty if unset.
    pub(crate) fn items(&self, key: &str) -> impl Iterator<Item = &Value> {
        self.value(key).as_array().into_iter().flatten()
    }

    /// True if the text comes from a built-in template without markup, so it must be escaped.
    pub(crate) fn is_plain(&self, key: &str) -> bool {
        let setting = match self.integration.settings.get(key) {
            // Jira's texts are mappings.
            Some(Setting::Object(fields)) => {
                fields.iter().find(|(name, _)| name == "template").map(|(_, text)| text)
            }
            other => other,
        };
        matches!(setting, Some(Setting::Template(_))) || self.has_failed(key)
    }

    /// Returns a text as Markdown: a built-in text is escaped, and a custom one keeps its markup.
    pub(crate) fn markdown(&self, key: &str) -> String {
        if self.is_plain(key) { escape_markdown(self.text(key)) } else { self.text(key).to_owned() }
    }

    /// Formats the acknowledgement URL; empty if there is none.
    pub(crate) fn acknowledge_link(&self, format: fn(&str) -> String) -> String {
        if self.acknowledge_url.is_empty() { String::new() } else { format(&self.acknowledge_url) }
    }

    /// True if the integration sets the key itself instead of inheriting it from `global`.
    pub(crate) fn is_own(&self, key: &str) -> bool {
        self.integration.own_keys.contains(&key)
    }

    pub(crate) fn has_failed(&self, key: &str) -> bool {
        self.template_errors.contains_key(key)
    }

    /// Returns notices to prepend to the text, one per line. `keeps_key` omits the repeat notice for services that
    /// deduplicate by our key.
    pub(crate) fn notices(&self, keeps_key: bool) -> String {
        let notices = [
            (self.notification.is_late, "This began and ended before you could be reached.\n"),
            (self.notification.may_repeat && !keeps_key, "This may be a repeat.\n"),
            (
                self.template_errors.values().any(|reason| reason != BLANK),
                "A template failed; see the log for the error. This is the default text.\n",
            ),
        ];
        notices.into_iter().filter(|(holds, _)| *holds).map(|(_, note)| note).collect()
    }

    /// Copies the values of these keys into an object, skipping unset ones.
    pub(crate) fn copy_settings(&self, keys: &[&str], into: &mut Value) {
        for key in keys.iter().filter(|key| !self.value(key).is_null() && self.value(key) != "") {
            into[*key] = self.value(key).clone();
        }
    }

    pub(crate) fn request(&self, method: Method, url: &str) -> RequestBuilder {
        let mut request = (self.requests)(method.clone(), url);
        if let Some(token) = self.token.get() {
            request = request.bearer_auth(token.value.expose());
        }
        let Some(policy) = &self.policy else { return request };
        policy.apply(&self.integration, request).unwrap_or_else(|reason| {
            let _ = self.rejection.set(reason);
            // A request without a URL fails before it connects, and `send` then reports the reason.
            (self.requests)(method, "")
        })
    }

    /// Posts JSON to the URL in the setting `key`.
    pub(crate) async fn post(&self, key: &str, body: &Value) -> Result<HttpResponse, Outcome> {
        call(self.request(Method::POST, self.text(key)).json(body)).await
    }

    /// Parses the URL in the setting `key`, which may come from a file.
    pub(crate) fn parse_url(&self, key: &str) -> Result<Url, Outcome> {
        crate::url(self.value(key)).map_err(|reason| Outcome::Refused(format!("`{key}`: {reason}")))
    }

    /// Sets query parameters of the URL in the setting `key`, and keeps its others.
    pub(crate) fn url_with_query(&self, key: &str, query: &[(&str, &str)]) -> Result<Url, Outcome> {
        let mut url = self.parse_url(key)?;
        let mut others: Vec<_> = url.query_pairs().into_owned().collect();
        others.retain(|(name, _)| query.iter().all(|(replaced, _)| name != replaced));
        url.query_pairs_mut().clear().extend_pairs(others).extend_pairs(query);
        Ok(url)
    }

    /// Appends `path` to the URL in the setting `key`.
    pub(crate) fn url_with_path(&self, key: &str, path: &str) -> String {
        format!("{}/{path}", self.text(key).trim_end_matches('/'))
    }
}
