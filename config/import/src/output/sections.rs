//! Validates and writes the sections besides `resources`: sources, receivers and status pages.

use std::path::Path;

use alerts::template::Library;
use config::yaml::to_yaml;
use model::{Kinds, decode::Problems, kind::Table};
use receivers::{RECEIVER, ReceiverDecoder};
use serde_json::{Value, json};

use super::{Item, Outcome, StoreSecret, list_item, prefixed, problems, summarize};
use crate::draft::{Draft, Page};

/// A list of objects, as YAML and for the report.
#[derive(Default)]
pub(super) struct Section {
    text: String,
    pub(super) items: Vec<Item>,
}

impl Section {
    pub(super) fn add_source(&mut self, mut draft: Draft, kinds: Kinds) {
        draft.check["name"] = draft.name.as_str().into();
        draft.resource[draft.kind] = draft.check.take();
        draft.blockers.extend(problems(&to_yaml(&json!({"sources": [draft.resource]})), kinds));
        self.add(draft);
    }

    pub(super) fn add_receiver(&mut self, mut draft: Draft, store: StoreSecret<'_>) {
        for (index, (pointer, value)) in draft.secrets.iter().enumerate() {
            if let Some(path) =
                draft.check.pointer_mut(pointer).filter(|_| draft.blockers.is_empty())
            {
                match store(&format!("{}-receiver{}", draft.name, index + 1), value) {
                    Ok(file) => *path = file.into(),
                    Err(reason) => draft.blockers.push(reason),
                }
            }
        }
        draft.resource["name"] = draft.name.as_str().into();
        if !draft.kind.is_empty() {
            draft.resource[draft.kind] = json!([draft.check]);
        }
        if draft.blockers.is_empty() {
            draft.blockers = receiver_problems(&draft.resource);
        }
        self.add(draft);
    }

    /// `ids` has the resource id of each check, or `None` if it was skipped.
    pub(super) fn add_page(&mut self, page: Page, ids: &[Option<String>]) {
        let mut draft = page.draft;
        let mut components = Vec::new();
        for component in page.components {
            let name = component.name;
            let resources: Vec<&String> =
                component.checks.iter().filter_map(|index| ids[(*index)?].as_ref()).collect();
            if resources.is_empty() {
                draft.lost.push(format!("the component `{name}`, which has no check"));
                continue;
            }
            if resources.len() < component.checks.len() {
                draft.lost.push(format!("the monitors in `{name}` that have no check"));
            }
            components.push(json!({"name": name, "resources": resources}));
        }
        if components.is_empty() && draft.blockers.is_empty() {
            draft.blockers.push("none of its monitors has a check".to_owned());
        }
        draft.resource["name"] = draft.name.as_str().into();
        draft.resource["components"] = components.into();
        self.add(draft);
    }

    fn add(&mut self, draft: Draft) {
        let item = summarize(&draft, draft.name.clone());
        let prefix = if item.outcome == Outcome::Skipped { "  # " } else { "  " };
        self.text += &prefixed("  # ", &item.messages.join("\n"));
        self.text += &prefixed(prefix, &list_item(draft.resource));
        self.items.push(item);
    }

    pub(super) fn bytes(&self) -> usize {
        self.text.len()
    }

    /// Returns the YAML below its keys. They are comments if all objects are, so that another file can have them.
    pub(super) fn yaml(&self, keys: &str) -> String {
        if self.items.is_empty() {
            return String::new();
        }
        let is_unused = self.items.iter().all(|item| item.outcome == Outcome::Skipped);
        format!("\n{}{}", prefixed(if is_unused { "# " } else { "" }, keys), self.text)
    }
}

/// Warnings count too, because each means that sending would fail.
fn receiver_problems(receiver: &Value) -> Vec<String> {
    let library = Library::default();
    let found = Problems::default();
    if let Some(table) = Table::new(&RECEIVER, receiver, "", &found) {
        drop(ReceiverDecoder::new(Path::new(""), &library).integrations(&table, ""));
    }
    let warnings = found.take_warnings();
    let all = found.into_vec().into_iter().chain(warnings);
    all.map(|one| format!("{}: {}", one.pointer.rsplit('/').next().unwrap_or_default(), one.detail))
        .collect()
}
