//! Counts the pages of an incident for each fault and rule that raised its alerts.

use std::{borrow::Cow, collections::BTreeSet};

use serde::{Deserialize, Serialize};

use super::Incident;
use crate::{Alert, Labels, NAME, labels::value};

/// Maximum number of sources that an incident stores. The pages of further ones count only in its total.
const MAX_SOURCES: usize = 40;

/// The fault or rule that raised an alert, which is what a person changes to get fewer pages.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AlertSource {
    /// A fault of a resource.
    Fault {
        /// Id of the resource.
        resource: String,
        /// Code of the fault.
        code: String,
        /// The affected part, such as a mount.
        subject: Option<String>,
    },
    /// An alerting rule, whichever resources it fired for.
    Rule {
        /// Name of its group.
        group: String,
        /// Name of its alerts.
        name: String,
    },
    /// The id of a resource whose faults are not known, as in an incident of version 0.4.0.
    Resource(String),
    /// The name of any other alert, such as a posted one.
    Alert(String),
}

impl AlertSource {
    /// Returns the sources of an alert: the worst open faults of a resource, or else one source.
    pub(crate) fn of(alert: &Alert) -> BTreeSet<Self> {
        let fault = |(code, subject): (&str, Option<&str>)| Self::Fault {
            resource: alert.label("resource_id").to_owned(),
            code: code.to_owned(),
            subject: subject.map(str::to_owned),
        };
        let mut sources: BTreeSet<Self> = alert.worst_faults().into_iter().map(fault).collect();
        if sources.is_empty() {
            sources.insert(Self::without_faults(&alert.origin, &alert.labels, alert.is_outage()));
        }
        sources
    }

    fn without_faults(origin: &str, labels: &Labels, is_outage: bool) -> Self {
        let name = value(labels, NAME).to_owned();
        // See `Rule::origin`. Its last part changes with the rule's labels, so it does not identify a rule for people.
        let separator = format!("/{name}/");
        match origin.strip_prefix("rule/").and_then(|rest| rest.rsplit_once(separator.as_str())) {
            Some((group, _)) => Self::Rule { group: group.to_owned(), name },
            None if is_outage => Self::Resource(value(labels, "resource_id").to_owned()),
            None => Self::Alert(name),
        }
    }
}

impl Incident {
    /// Adds `pages` to each of these sources.
    pub(crate) fn count_for_sources(&mut self, sources: BTreeSet<AlertSource>, pages: u64) {
        if self.sources.is_empty() {
            self.sources = self.known_sources().into_owned();
        }
        for source in sources {
            if let Some((_, count)) = self.sources.iter_mut().find(|(known, _)| *known == source) {
                *count += pages;
            } else if self.sources.len() < MAX_SOURCES {
                self.sources.push((source, pages));
            }
        }
    }

    /// Returns `sources`. For an incident of version 0.4.0, all pages count for its rule, or else for its first alert.
    pub(super) fn known_sources(&self) -> Cow<'_, [(AlertSource, u64)]> {
        if !self.sources.is_empty() {
            return Cow::Borrowed(&self.sources);
        }
        let origin = self.rule.as_deref().unwrap_or_default();
        let all = self.alerts.iter().map(|alert| {
            let is_outage = alert.labels.contains_key("health_status");
            AlertSource::without_faults(origin, &alert.labels, is_outage)
        });
        let source = all.min_by_key(|source| !matches!(source, AlertSource::Rule { .. }));
        let pages: u64 = self.known_pages().iter().map(|(_, count)| count).sum();
        Cow::Owned(source.map(|source| (source, pages)).into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use model::WallTime;

    use super::*;
    use crate::{Fingerprint, IncidentAlert, labels};

    fn rule_alert(origin: &str) -> Alert {
        let labels = labels([(NAME, "Slow"), ("resource_id", "service:search")]);
        Alert { origin: origin.to_owned(), ..Alert::draft(labels) }
    }

    fn slow() -> AlertSource {
        AlertSource::Rule { group: "shop/web".to_owned(), name: "Slow".to_owned() }
    }

    #[test]
    fn a_rule_is_one_source_whatever_its_resource_and_labels() {
        for origin in ["rule/shop/web/Slow/01", "rule/shop/web/Slow/02/ab+"] {
            assert_eq!(AlertSource::of(&rule_alert(origin)), BTreeSet::from([slow()]));
        }
        let posted = AlertSource::Alert("Slow".to_owned());
        assert_eq!(AlertSource::of(&rule_alert("posted")), BTreeSet::from([posted]));
    }

    #[test]
    fn an_incident_of_0_4_0_retains_its_earlier_pages() {
        let labels = rule_alert("").labels;
        let fingerprint = Fingerprint::of(&labels);
        let mut incident = Incident {
            rule: Some("rule/shop/web/Slow/01".to_owned()),
            alerts: vec![IncidentAlert { fingerprint, labels, fired: WallTime(0) }],
            pages: vec![(WallTime(0), 3)],
            ..Incident::default()
        };
        incident.count_for_sources(BTreeSet::from([slow()]), 1);
        assert_eq!(incident.sources, [(slow(), 4)]);
    }

    #[test]
    fn the_sources_of_an_incident_are_bounded() {
        let mut incident = Incident::default();
        let many = (0..100).map(|number| AlertSource::Alert(format!("Alert{number}")));
        incident.count_for_sources(many.collect(), 1);
        assert_eq!(incident.sources.len(), MAX_SOURCES);
    }
}
