//! A notification with its templates rendered, ready to be sent.

use std::{collections::BTreeMap, sync::Arc};

use alerts::{
    Alert, HEALTH, Labels, Letter, NAME, Outcome, human_duration,
    template::{self, Surroundings, fields, moment, pairs},
};
use model::WallTime;
use reqwest::{Method, RequestBuilder};
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use crate::{
    Integration,
    http::{Answer, call},
    setting::{BLANK, Setting},
};

type Requests = Box<dyn Fn(Method, &str) -> RequestBuilder + Send + Sync>;

/// A rendered notification for one integration.
pub struct Post {
    pub(crate) letter: Letter,
    pub(crate) integration: Arc<Integration>,
    pub(crate) external_url: String,
    /// Acknowledgement URL; empty if no alert is firing.
    pub(crate) link: String,
    pub(crate) now: WallTime,
    /// Template errors, by key.
    pub faults: BTreeMap<&'static str, String>,
    values: BTreeMap<&'static str, Value>,
    requests: Requests,
}

/// Returns the labels or annotations shared by all alerts of a notification.
pub(crate) fn common(letter: &Letter, of: impl Fn(&Alert) -> &Labels) -> Labels {
    let mut all = letter.alerts.iter().map(|(_, alert)| of(alert));
    let mut shared = all.next().cloned().unwrap_or_default();
    all.for_each(|other| shared.retain(|name, value| other.get(name) == Some(value)));
    shared
}

pub(crate) fn status(is_firing: bool) -> &'static str {
    if is_firing { "firing" } else { "resolved" }
}

/// Truncates to at most `most` bytes, ending with an ellipsis if shortened.
pub(crate) fn cut(text: &str, most: usize) -> String {
    if text.len() <= most {
        text.to_owned()
    } else {
        format!("{}…", &text[..text.floor_char_boundary(most - "…".len())])
    }
}

impl Post {
    /// Renders the templates and reads the secrets. Blocks, and needs a large stack.
    ///
    /// # Errors
    ///
    /// Fails if a file is unusable. The error names the file.
    pub fn new(
        integration: Arc<Integration>,
        letter: Letter,
        external_url: &str,
        now: WallTime,
    ) -> Result<Self, String> {
        let (requests, external_url) =
            (Box::new(integration.http.open()?), external_url.to_owned());
        let mut post = Self {
            letter,
            integration,
            external_url,
            link: String::new(),
            now,
            faults: BTreeMap::new(),
            values: BTreeMap::new(),
            requests,
        };
        if post.is_firing() && !post.letter.secret.is_empty() {
            post.link = format!(
                "{}/acknowledge/{}?key={}",
                post.external_url, post.letter.group_id, post.letter.secret
            );
        }
        let has_templates = post
            .integration
            .settings
            .values()
            .any(|setting| !matches!(setting, Setting::Plain(_) | Setting::File(_)));
        let (data, mut around) = (
            if has_templates { post.data() } else { template::Value::Nil },
            Surroundings::new(now, &post.external_url),
        );
        for (key, setting) in &post.integration.settings {
            let mut faults = Vec::new();
            post.values.insert(key, setting.value(&data, &mut around, &mut faults)?);
            post.faults.extend(faults.pop().map(|why| (*key, why)));
        }
        Ok(post)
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
        let mut alerts = self.letter.alerts.iter().map(|(_, alert)| alert);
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
        self.letter.alerts.iter().all(|(_, alert)| alert.is_removed)
    }

    /// Returns a title for health alerts, whose shared name is uninformative; empty for other alerts.
    fn headline(&self) -> String {
        let part = |is_firing: bool| {
            let all = self.letter.alerts.iter().map(|(_, alert)| alert);
            let mut all = all.filter(|alert| alert.is_firing() == is_firing);
            let summary = all.next().filter(|first| first.label(NAME) == HEALTH)?.summary();
            Some(match all.count() {
                0 => summary.to_owned(),
                more => format!("{summary} (and {more} more)"),
            })
        };
        [true, false].into_iter().filter_map(part).collect::<Vec<_>>().join("; ")
    }

    /// Returns Alertmanager's template data, plus our own fields.
    fn data(&self) -> template::Value {
        let alerts = self.letter.alerts.iter().map(|(fingerprint, alert)| {
            fields([
                ("Status", status(alert.is_firing()).into()),
                ("Labels", pairs(&alert.labels)),
                ("Annotations", pairs(&alert.annotations)),
                ("StartsAt", moment(Some(alert.times().0))),
                ("EndsAt", moment(alert.times().1)),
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
            ("Receiver", (*self.letter.receiver).into()),
            ("Status", status(self.is_firing()).into()),
            ("Alerts", alerts.collect::<Vec<_>>().into()),
            ("GroupLabels", pairs(&self.letter.group_labels)),
            ("CommonLabels", pairs(&common(&self.letter, |alert| &alert.labels))),
            ("CommonAnnotations", pairs(&common(&self.letter, |alert| &alert.annotations))),
            ("ExternalURL", (*self.external_url).into()),
            ("AcknowledgeURL", (*self.link).into()),
            ("DashboardURL", self.dashboard_url().into()),
            ("Headline", self.headline().into()),
            ("Removed", template::Value::Bool(self.is_removal())),
        ])
    }

    /// Sends the notification, giving up at `deadline`.
    pub async fn send(&self, deadline: Instant) -> Outcome {
        if Instant::now() >= deadline {
            return Outcome::NotSent("the timeout expired before the request could be sent".to_owned(), None);
        }
        match timeout_at(deadline, (self.integration.kind.send)(self)).await {
            Ok(outcome) => outcome.err().unwrap_or(Outcome::Sent),
            Err(_) => {
                Outcome::Unknown(format!("no response within {}", self.integration.channel.timeout))
            }
        }
    }

    pub(crate) fn is_firing(&self) -> bool {
        self.letter.alerts.iter().any(|(_, alert)| alert.is_firing())
    }

    /// Returns the highest standard severity among the alerts, or `error` if there is none.
    pub(crate) fn severity(&self) -> &'static str {
        let counts = |alert: &Alert| alert.is_firing() == self.is_firing();
        let has = |wanted: &&str| {
            self.letter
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
        matches!(self.integration.settings.get(key), Some(Setting::Template(_)))
            || self.has_failed(key)
    }

    /// True if the integration sets the key itself instead of inheriting it from `global`.
    pub(crate) fn is_own(&self, key: &str) -> bool {
        self.integration.own.contains(&key)
    }

    pub(crate) fn has_failed(&self, key: &str) -> bool {
        self.faults.contains_key(key)
    }

    /// Returns notices to prepend to the text, one per line. `keeps_key` omits the repeat notice for services that
    /// deduplicate by our key.
    pub(crate) fn remarks(&self, keeps_key: bool) -> String {
        let remarks = [
            (self.letter.is_late, "This began and ended before you could be reached.\n"),
            (self.letter.may_repeat && !keeps_key, "This may be a repeat.\n"),
            (
                self.faults.values().any(|why| why != BLANK),
                "A template failed; see the log for the error. This is the default text.\n",
            ),
        ];
        remarks.into_iter().filter(|(holds, _)| *holds).map(|(_, remark)| remark).collect()
    }

    /// Copies the values of these keys into an object, skipping unset ones.
    pub(crate) fn copy(&self, keys: &[&str], into: &mut Value) {
        for key in keys.iter().filter(|key| !self.value(key).is_null() && self.value(key) != "") {
            into[*key] = self.value(key).clone();
        }
    }

    pub(crate) fn request(&self, method: Method, url: &str) -> RequestBuilder {
        (self.requests)(method, url)
    }

    /// Posts JSON to the URL in the setting `key`.
    pub(crate) async fn post(&self, key: &str, body: &Value) -> Result<Answer, Outcome> {
        call(self.request(Method::POST, self.text(key)).json(body)).await
    }

    /// Appends `path` to the URL in the setting `key`.
    pub(crate) fn below(&self, key: &str, path: &str) -> String {
        format!("{}/{path}", self.text(key).trim_end_matches('/'))
    }
}
