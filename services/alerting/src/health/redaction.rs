//! Removes the resources of other teams from an alert, for a reader or receiver that has a scope.

use std::{collections::BTreeSet, sync::Arc};

use alerts::{
    Alert, HEALTH_ALERT_NAME, HIDDEN_RESOURCE, NAME, Reader, Related, Scope, Suppression,
    replace_words,
};
use model::{Resource, ResourceId};

use crate::{Pager, display};

/// The annotations of a health alert that can name other resources.
const RELATED_ANNOTATIONS: [&str; 4] = ["summary", "reason", "cause", "affected"];

impl Pager {
    /// Returns an alert without the ids, names and reasons of resources outside the scope.
    #[must_use]
    pub fn redacted(&self, alert: &Alert, scope: &Scope) -> Alert {
        let mut alert = alert.clone();
        redact(&mut alert, scope, &|id| self.0.shards.local_resource(id));
        alert
    }

    /// Returns an alert as a receiver gets it that is limited to all of these scopes.
    #[must_use]
    pub fn as_sent(&self, alert: &Alert, scopes: &[&Scope]) -> Alert {
        let lookup = |id: &ResourceId| self.0.shards.local_resource(id);
        let mut alert = alert.clone();
        let Some((last, others)) = scopes.split_last() else { return alert };
        // Names come last, because redaction finds resources by their ids.
        for scope in others.iter().filter(|scope| *scope != last) {
            redact(&mut alert, scope, &lookup);
        }
        prepare_for_receiver(&mut alert, last, &lookup);
        alert
    }
}

/// Redacts an alert for a receiver with this scope, and names the resources that remain.
pub(crate) fn prepare_for_receiver(
    alert: &mut Alert,
    scope: &Scope,
    lookup: &dyn Fn(&ResourceId) -> Option<Arc<Resource>>,
) {
    redact(alert, scope, lookup);
    if alert.label(NAME) != HEALTH_ALERT_NAME {
        return;
    }
    let visible = |id: &ResourceId| lookup(id).filter(|row| may_name(scope, row));
    for key in RELATED_ANNOTATIONS {
        if let Some(text) = alert.annotations.get_mut(key) {
            display::replace_ids(text, &visible);
        }
    }
}

/// A receiver with a scope such as `team!=shop` gets alerts by their own labels, so it must see those resources.
fn may_name(scope: &Scope, row: &Resource) -> bool {
    scope.selector().contains(&row.spec) || scope.selector().matches(&row.spec.labels)
}

fn redact(alert: &mut Alert, scope: &Scope, lookup: &dyn Fn(&ResourceId) -> Option<Arc<Resource>>) {
    // The team wrote these texts itself, and could otherwise test which ids exist.
    if scope.contains(&alert.scope) {
        return;
    }
    let is_visible = |id: &str| lookup(&id.parse().ok()?).map(|row| may_name(scope, &row));
    // A related resource may have been deleted since, and its labels are then unknown.
    let is_hidden = |id: &str| is_visible(id) != Some(true);
    let mut listed: BTreeSet<String> = BTreeSet::new();
    if alert.label(NAME) == HEALTH_ALERT_NAME {
        let related = alert.related().into_owned();
        redact_cause(alert, &related, is_hidden);
        if let Some(affected) = alert.annotations.get_mut("affected") {
            *affected = related.render_affected(is_hidden);
        }
        listed.extend(related.affected.into_iter().filter(|id| is_hidden(id)));
    }
    // Any other id without a colon cannot be told from a word or a host name.
    let is_hidden_word =
        |word: &str| listed.contains(word) || word.contains(':') && is_visible(word) == Some(false);
    for text in alert.annotations.values_mut() {
        replace_words(text, |_, word, _| is_hidden_word(word).then_some(HIDDEN_RESOURCE));
    }
}

fn redact_cause(alert: &mut Alert, related: &Related, is_hidden: impl Fn(&str) -> bool) {
    let replacement = match alert.cause_receivers.as_str() {
        "" => format!("{HIDDEN_RESOURCE}; no one has been notified about it"),
        receivers => format!("{HIDDEN_RESOURCE}; notified about it: {receivers}"),
    };
    if let Some(cause) = alert.annotations.get_mut("cause")
        && related.cause.as_deref().is_none_or(&is_hidden)
    {
        cause.clone_from(&replacement);
    }
    if let Some(Suppression::CausedBy(id) | Suppression::ReportedBy(id)) = alert.suppression()
        && is_hidden(&id)
    {
        let text = Suppression::CausedBy(replacement).render(Reader::UNRESTRICTED);
        alert.suppress(Some(Suppression::Other(text)));
    }
}
