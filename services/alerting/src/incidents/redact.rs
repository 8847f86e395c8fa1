//! Removes from incidents and explanations what is outside a reader's scope: resources, alerts, silences and receivers.
//! Timelines store only the finished text, so the quotations are found by their introductions.

use alerts::{DispatchConfig, Dispatcher, HIDDEN_RESOURCE, Incident, replace_words};
use model::ResourceId;
use series::Scope;

use crate::Shared;

const HIDDEN_RECEIVER: &str = "a receiver of another team";
/// A longer chain of causes counts as a cycle.
const MAX_CHAIN: usize = 100;
/// Timeline entries that quote the incident's own alerts.
const SUMMARIES: [&str; 5] = ["fired", "resolved", "got worse", "improved", "labels changed"];
/// Timeline entries that quote its responders.
const COMMENTS: [&str; 4] = ["acknowledged by ", "assigned to ", "opened by ", "closed by "];
/// Phrases that precede the name of a receiver.
const BEFORE_RECEIVER: [&str; 7] =
    ["sent to ", "sending to ", "escalated to ", "routed to ", "go to ", "receiver ", "given up: "];
/// Phrases that follow the name of a receiver at the start of a text.
const AFTER_RECEIVER: [&str; 3] = ["/", " will be ", " is being "];
/// Phrases of actions that are followed by counts of all resources.
const BEFORE_COUNTS: [&str; 2] = ["mass failure", "it would exceed `max_share`"];

/// A scope, and the state that decides what is in it.
pub(super) struct Reader<'a> {
    pub(super) scope: &'a Scope,
    pub(super) shared: &'a Shared,
    pub(super) dispatcher: &'a Dispatcher,
    pub(super) config: &'a DispatchConfig,
}

impl Reader<'_> {
    pub(super) fn redact_incident(&self, mut incident: Incident) -> Incident {
        if self.scope.is_all() {
            return incident;
        }
        incident.affected.retain(|id| self.is_resource_visible(id) == Some(true));
        // The teams of the unlisted resources are not recorded.
        incident.impact = incident.affected.len();
        incident.notified.retain(|receiver| !self.is_other_teams(receiver));
        self.redact_summary(&mut incident.title);
        for entry in &mut incident.timeline {
            let text = &mut entry.text;
            if SUMMARIES.iter().any(|start| text.starts_with(start)) {
                self.redact_summary(text);
            } else if !COMMENTS.iter().any(|start| text.starts_with(start)) {
                self.redact_status(text);
            }
        }
        incident
    }

    /// Redacts a text about the muting, routing or delivery of an alert.
    pub(super) fn redact_status(&self, text: &mut String) {
        if self.scope.is_all() {
            return;
        }
        let is_silence_visible = |id: &str| self.dispatcher.is_silence_within(id, self.scope);
        cut_mutes(text, |id| self.is_alert_visible(id), is_silence_visible);
        cut_route(text);
        for phrase in BEFORE_COUNTS {
            if let Some(at) = text.find(phrase) {
                text.truncate(at + phrase.len());
            }
        }
        self.cut_delivery_error(text);
        replace_words(text, |before, word, after| {
            if names_receiver(before, after) && self.is_other_teams(word) {
                Some(HIDDEN_RECEIVER)
            } else if before.ends_with("caused by ") {
                (self.is_resource_visible(word) != Some(true)).then_some(HIDDEN_RESOURCE)
            } else {
                self.hide_resource(word)
            }
        });
    }

    /// Says that the root cause of a resource in the scope is outside it, and who was notified of that.
    pub(super) fn outside_cause(&self, id: &ResourceId) -> Option<String> {
        if self.scope.is_all() || self.is_resource_visible(id.as_str()) != Some(true) {
            return None;
        }
        let cause_of = |id: &ResourceId| {
            let resource = self.shared.shards.local_resource(id)?;
            resource.state.suppressed_by.as_ref().map(|(cause, _)| cause.clone())
        };
        let hidden: Vec<_> = std::iter::successors(cause_of(id), cause_of)
            .take(MAX_CHAIN)
            .filter(|cause| self.is_resource_visible(cause.as_str()) == Some(false))
            .collect();
        if hidden.is_empty() {
            return None;
        }
        let outages = hidden.iter().filter_map(|cause| {
            self.dispatcher.firing_about(alerts::resource_subject(cause.as_str(), true))
        });
        let mut notified: Vec<&str> = outages
            .filter_map(|(_, alert)| self.dispatcher.incidents().get(&alert.incident))
            .flat_map(|incident| incident.notified.iter().map(String::as_str))
            .collect();
        notified.sort_unstable();
        notified.dedup();
        let who =
            if notified.is_empty() { "no one so far".to_owned() } else { notified.join(", ") };
        Some(format!("the root cause is {HIDDEN_RESOURCE}; notified about it: {who}"))
    }

    fn redact_summary(&self, text: &mut String) {
        // A health alert ends with the number of affected resources of all teams.
        if let Some(at) = text.rfind(" more affected").and_then(|at| text[..at].rfind(" (")) {
            text.truncate(at);
        }
        replace_words(text, |_, word, _| self.hide_resource(word));
    }

    /// The error of a delivery can quote the receiver's address, so only those who see the receiver get it.
    fn cut_delivery_error(&self, text: &mut String) {
        let is_failure = ["not sent to ", "may have been sent to ", "sending to "]
            .iter()
            .any(|start| text.starts_with(start))
            || text.contains(" is being retried ");
        if !is_failure || text.contains(": muted by the time interval ") {
            return;
        }
        let name = text.split_once(" to ").filter(|_| !text.contains(" is being retried "));
        let name = name.map_or(text.as_str(), |(_, rest)| rest);
        let name = name.split(['/', ' ', ':']).next().unwrap_or_default();
        if !self.scope.contains(self.config.scope_of(name)) {
            let end = text.find(" (failed attempts").or_else(|| text.find(": "));
            text.truncate(end.unwrap_or(text.len()));
        }
    }

    /// An id without a colon cannot be told from a word or a host name.
    fn hide_resource(&self, word: &str) -> Option<&'static str> {
        (word.contains(':') && self.is_resource_visible(word) == Some(false))
            .then_some(HIDDEN_RESOURCE)
    }

    /// Returns `None` if the resource does not exist.
    fn is_resource_visible(&self, id: &str) -> Option<bool> {
        let resource = self.shared.shards.local_resource(&ResourceId::new(id).ok()?)?;
        Some(self.scope.selector().matches(&resource.spec.labels))
    }

    fn is_alert_visible(&self, id: &str) -> bool {
        let alert = id.parse().ok().and_then(|id| self.dispatcher.alert(id));
        alert.is_some_and(|alert| alerts::is_within(self.scope, &alert.labels))
    }

    /// A receiver without a scope serves all teams, so its name is not hidden.
    fn is_other_teams(&self, receiver: &str) -> bool {
        let theirs = self.config.scope_of(receiver);
        !self.scope.contains(theirs) && !theirs.contains(self.scope)
    }
}

/// Removes the details of an inhibiting alert and of silences from [`Dispatcher::describe_mute`], unless they are
/// known to be visible.
fn cut_mutes(
    text: &mut String,
    is_alert_visible: impl Fn(&str) -> bool,
    is_silence_visible: impl Fn(&str) -> bool,
) {
    if let Some(at) = text.find("silenced by ")
        && !quotes_only(&text[at..], "silence ", is_silence_visible)
    {
        text.replace_range(at.., "silenced");
    }
    if let Some(at) = text.find("inhibited by ") {
        let end = text[at..].find("; silenced").map_or(text.len(), |end| at + end);
        if !quotes_only(&text[at..end], "(alert ", is_alert_visible) {
            text.replace_range(at..end, "inhibited by another alert");
        }
    }
}

/// True if each id after `marker` is visible, and truncation has not removed the last one.
fn quotes_only(text: &str, marker: &str, is_visible: impl Fn(&str) -> bool) -> bool {
    let mut ids = text.split(marker).skip(1).map(|rest| rest.split(')').next().unwrap_or_default());
    let last = text.rsplit_once(marker).and_then(|(_, rest)| rest.strip_suffix(')'));
    last.is_some_and(&is_visible) && ids.all(is_visible)
}

/// Removes a route's matchers and the size of its group, both of which can describe other teams.
fn cut_route(text: &mut String) {
    let rest = text.strip_prefix("the route ").and_then(|rest| {
        rest.split_once(" sends it to the receiver ")?.1.split_once(" (group labels: ")
    });
    if let Some((receiver, _)) = rest {
        *text = format!("a route sends it to the receiver {receiver}");
    }
}

fn names_receiver(before: &str, after: &str) -> bool {
    BEFORE_RECEIVER.iter().any(|phrase| before.ends_with(phrase))
        || before.is_empty() && AFTER_RECEIVER.iter().any(|phrase| after.starts_with(phrase))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cut(text: &str) -> String {
        let mut text = text.to_owned();
        cut_mutes(&mut text, |id| id == "own", |id| id == "own");
        text
    }

    #[test]
    fn only_visible_silences_and_inhibitors_are_quoted() {
        let both = |alert: &str, silence: &str| {
            format!("inhibited by Leak (alert {alert}); silenced by bo (merger; silence {silence})")
        };
        assert_eq!(cut(&both("own", "own")), both("own", "own"));
        assert_eq!(cut(&both("own", "other")), "inhibited by Leak (alert own); silenced");
        assert_eq!(cut(&both("other", "other")), "inhibited by another alert; silenced");
    }

    #[test]
    fn a_silence_whose_id_was_truncated_is_not_quoted() {
        let text = "muted: silenced by al (silence own); silenced by bo (merger (secret)";
        assert_eq!(cut(text), "muted: silenced");
    }
}
