//! Renders an incident for a team, without the resources, alerts, silences and receivers of other teams.
//!
//! Invariant: deleting or renaming another team's object does not reveal it.

use std::collections::BTreeMap;

use super::{Incident, MAX_TITLE_CHARS, TimelineEvent};
use crate::{
    DispatchConfig, Dispatcher, Reader, legacy_text, reader::MAX_TEXT_CHARS, scope::words,
};

/// Maximum number of resources whose labels an incident stores. Further ones are hidden from all teams once deleted.
const MAX_LABELLED_MENTIONS: usize = 20;

impl Dispatcher {
    /// Returns an incident in the reader's scope as that reader may see it.
    #[must_use]
    pub fn redact_incident(
        &self,
        mut incident: Incident,
        reader: Reader<'_>,
        config: &DispatchConfig,
    ) -> Incident {
        if reader.sees_all() {
            return incident;
        }
        let mentioned = std::mem::take(&mut incident.mentioned);
        let sees_resource = |id: &str| {
            (reader.sees_resource)(id).or_else(|| {
                let labels = mentioned.get(id)?.as_ref();
                Some(labels.is_some_and(|labels| reader.scope.selector().matches(labels)))
            })
        };
        let reader = Reader::new(reader.scope, &sees_resource).with_dispatcher(self);

        incident.affected.retain(|id| sees_resource(id) == Some(true));
        // The teams of the unlisted resources are not recorded.
        incident.impact = incident.affected.len();
        incident.notified.retain(|receiver| reader.knows_receiver(config.scope_of(receiver)));
        incident.title = match incident.summary.take() {
            Some(summary) => format!("{:.MAX_TITLE_CHARS$}", summary.render(reader)),
            None => legacy_text::redact_summary(&incident.title, reader),
        };
        for entry in &mut incident.timeline {
            let event = entry.event.take();
            entry.text = match &event {
                Some(event) => format!("{:.MAX_TEXT_CHARS$}", event.render(reader)),
                None => legacy_text::redact_entry(&entry.text, reader, config),
            };
            if let Some(TimelineEvent::Sent { to, receiver, .. }) = &event
                && !reader.knows_receiver(&to.scope)
            {
                incident.notified.remove(receiver);
            }
        }
        incident
    }
}

impl Incident {
    /// Updates `mentioned`. `labels_of` returns `None` for a word that is not the id of a resource.
    pub(crate) fn record_mentions(&mut self, labels_of: &dyn Fn(&str) -> Option<model::Labels>) {
        // The stored texts are truncated, and a team's shorter rendering may show more of them.
        let events = self.timeline.iter().map(|entry| match &entry.event {
            Some(event) => event.render(Reader::UNRESTRICTED),
            None => entry.text.clone(),
        });
        let title = self.summary.iter().map(|summary| summary.render(Reader::UNRESTRICTED));
        let texts: Vec<String> = title.chain(events).collect();
        let ids = texts.iter().flat_map(|text| words(text)).filter(|word| word.contains(':'));

        let mut mentioned = BTreeMap::new();
        for id in ids {
            if id == self.cause || mentioned.contains_key(id) {
                continue;
            }
            if let Some(labels) = labels_of(id).map(Some).or_else(|| self.mentioned.remove(id)) {
                let has_capacity = mentioned.len() < MAX_LABELLED_MENTIONS;
                mentioned.insert(id.to_owned(), labels.filter(|_| has_capacity));
            }
        }
        self.mentioned = mentioned;
    }
}
