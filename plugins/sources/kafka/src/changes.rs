//! Folds messages into their net effect, so that infrastructure that came and went is never declared.
//!
//! Invariant: only `created` declares a resource, and its id is always `infrastructure:SOURCE:UUID`.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
};

use config::message_templates::Renderer;
use kit::source::{ReportedChange, ResourceLookup, max_resources};
use model::{
    Kinds, Labels, ResourceId, ResourceSpec,
    decode::display_key,
    infrastructure,
    lifecycle::{LifecycleAction, ReceivedMessage},
};
use serde_json::{Map, Value};

use crate::message::Message;

/// The maximum number of resources of one source.
const MAX_RESOURCES: usize = 10_000;

/// The templates of a source, by the `type` of message.
pub(crate) struct Templates {
    source: String,
    pub(crate) by_type: Map<String, Value>,
    renderer: Renderer,
    max_resources: usize,
}

impl Templates {
    pub(crate) fn new(source: &ResourceSpec, by_type: Map<String, Value>, kinds: Kinds) -> Self {
        Self {
            source: source.name.clone(),
            by_type,
            renderer: Renderer::new(source, kinds),
            max_resources: max_resources(source).unwrap_or(MAX_RESOURCES).min(MAX_RESOURCES),
        }
    }

    fn id(&self, message: &Message) -> ResourceId {
        infrastructure::root_id(&self.source, message.lifecycle.infrastructure_id)
    }

    fn render(&self, id: &ResourceId, message: &Message) -> Result<ResourceSpec, String> {
        let name = message.field("type").ok_or("it has no `type`")?;
        let shown = display_key(&name);
        let template =
            self.by_type.get(&name).ok_or_else(|| format!("its type `{shown}` has no template"))?;
        let uuid = message.lifecycle.infrastructure_id.to_string();
        let labels =
            [(infrastructure::ID_LABEL, uuid.into()), (infrastructure::TYPE_LABEL, name.into())];
        let labels: Labels = labels.into_iter().collect();
        let rounded = Cell::new(None);
        let rendered = self.renderer.render(template, (id, &labels), &|path| {
            if message.is_rounded(path) {
                rounded.set(Some(format!(
                    "its number `{}` is too large; send it as a string",
                    display_key(path)
                )));
            }
            message.field(path)
        });
        rounded.take().map_or(Ok(()), Err)?;
        rendered.map_err(|all| {
            let all = all.iter().map(|one| format!("{}: {}", one.pointer, one.detail));
            format!("the template `{shown}` fails at {}", all.collect::<Vec<_>>().join("; "))
        })
    }
}

/// The net effect of some messages.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    pub(crate) resources: BTreeMap<ResourceId, ResourceLookup>,
    /// True pauses a resource, and false resumes it.
    pub(crate) pauses: BTreeMap<ResourceId, bool>,
    /// One change for each message, in order.
    pub(crate) reported: Vec<ReportedChange>,
    /// The resources that did not exist before, and so have nothing to undo.
    new: BTreeSet<ResourceId>,
}

impl Changes {
    /// Adds a message, and updates the ids of the `existing` resources. An error changes nothing.
    pub(crate) fn add(
        &mut self,
        bytes: &[u8],
        topic: &str,
        position: &str,
        templates: &Templates,
        existing: &mut BTreeSet<ResourceId>,
    ) -> Result<(), String> {
        let message = Message::parse(bytes, client::clock::now())?;
        let id = templates.id(&message);
        let resource_id = id.clone();
        let labels_before = self.declared_labels(&id);
        match (message.lifecycle.action, existing.contains(&id)) {
            (LifecycleAction::Created, false) if existing.len() >= templates.max_resources => {
                return Err(format!(
                    "the source has at most {} resources",
                    templates.max_resources
                ));
            }
            (LifecycleAction::Created, _) => {
                self.declare(templates.render(&id, &message)?, existing);
            }
            (LifecycleAction::Stopped, true) if message.lifecycle.is_planned_stop() => {
                self.pauses.insert(id, true);
            }
            (LifecycleAction::Started, true) => self.resume(id),
            (LifecycleAction::Deleted, true) => self.remove(id, existing),
            // After a crash or an operation, the resource's check decides whether it is up.
            _ => {}
        }
        self.reported.push(ReportedChange {
            key: message.key(position),
            labels: self.declared_labels(&resource_id).or(labels_before),
            resource_id,
            change: message.change(),
            received: ReceivedMessage { topic: topic.to_owned(), message: message.lifecycle },
        });
        Ok(())
    }

    fn declared_labels(&self, id: &ResourceId) -> Option<Labels> {
        let ResourceLookup::Checked(spec) = self.resources.get(id)? else { return None };
        Some(spec.labels.clone())
    }

    fn declare(&mut self, spec: ResourceSpec, existing: &mut BTreeSet<ResourceId>) {
        let id = spec.id.clone();
        if existing.insert(id.clone()) && !self.resources.contains_key(&id) {
            self.new.insert(id.clone());
        }
        self.resources.insert(id, ResourceLookup::Checked(Box::new(spec)));
    }

    fn resume(&mut self, id: ResourceId) {
        if self.new.contains(&id) {
            self.pauses.remove(&id);
        } else {
            self.pauses.insert(id, false);
        }
    }

    fn remove(&mut self, id: ResourceId, existing: &mut BTreeSet<ResourceId>) {
        existing.remove(&id);
        self.resume(id.clone());
        if self.new.remove(&id) {
            self.resources.remove(&id);
        } else {
            self.resources.insert(id, ResourceLookup::Gone);
        }
    }
}
