//! Validates converted checks with the configuration's own decoder, and writes them as YAML.
//!
//! Invariant: a check that `bellwether check config` would reject appears only as a comment.

mod sections;

use std::collections::{HashMap, HashSet};

use config::{
    Document, Scope,
    yaml::{plain_or_quoted, to_yaml},
};
use model::{Kinds, terminal::is_control};
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::draft::{Conversion, Draft, Role, display_target, merge, quoted};
use sections::Section;

/// The size limit of the section `secrets`.
const MAX_SECRETS: usize = 1_000;
/// Leaves room for suffixes in the name of a secret.
const MAX_SLUG: usize = 60;
/// Stays well below the size limit of a configuration.
const MAX_OUTPUT_BYTES: usize = 32 << 20;

/// Stores a secret, given its name and value. Returns the absolute path of its file, or why it is not stored.
pub type StoreSecret<'a> = &'a dyn Fn(&str, &str) -> Result<String, String>;

/// The result of an import.
#[derive(Debug, Serialize)]
pub struct Report {
    /// The configuration, as YAML.
    pub configuration: String,
    /// One item for each check of the input.
    pub checks: Vec<Item>,
    /// Unconverted settings that belong to no single check.
    pub not_converted: Vec<String>,
    /// One item for each source that replaces checks of the input.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<Item>,
    /// One item for each notification of the input.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub receivers: Vec<Item>,
    /// One item for each status page of the input.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub status_pages: Vec<Item>,
}

/// The result for one check or other object of the input.
#[derive(Debug, Serialize)]
pub struct Item {
    /// The name of the resource in its id, or of the template.
    pub name: String,
    /// True for a module without a target, which checks nothing yet.
    pub is_template: bool,
    /// The extent of the conversion.
    pub outcome: Outcome,
    /// The differences from the original.
    pub messages: Vec<String>,
}

/// The extent to which a check was converted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// All conditions are enforced.
    Converted,
    /// The check runs, but without some of its settings or conditions.
    Partial,
    /// The check does not run.
    Skipped,
}

#[derive(Default)]
struct Writer {
    /// The names in use, each with the last number that was appended to it.
    names: HashMap<String, usize>,
    secrets: Map<String, Value>,
    /// The `domain` resources so far. Many endpoints share one.
    domains: HashSet<Value>,
    templates: String,
    resources: String,
    /// The resource id of each check so far, or `None` if it was skipped.
    ids: Vec<Option<String>>,
    sources: Section,
    receivers: Section,
    pages: Section,
}

impl Conversion {
    /// Validates the checks and writes the configuration.
    ///
    /// # Errors
    /// The configuration would be too large to load.
    pub fn finish(self, kinds: Kinds, store: StoreSecret<'_>) -> Result<Report, String> {
        let (mut writer, mut checks) = (Writer::default(), Vec::new());
        for draft in self.drafts {
            checks.push(writer.add(draft, kinds, store));
            writer.check_size()?;
        }
        for mut draft in self.sources {
            draft.name = writer.unique(&draft.name, None);
            writer.sources.add_source(draft, kinds);
            writer.check_size()?;
        }
        for draft in self.receivers {
            writer.receivers.add_receiver(draft, store);
            writer.check_size()?;
        }
        for page in self.pages {
            writer.pages.add_page(page, &writer.ids);
            writer.check_size()?;
        }
        let not_converted: Vec<String> = self.lost.iter().map(|text| one_line(text)).collect();
        let mut configuration = prefixed("# not converted: ", &not_converted.join("\n"));
        if !writer.secrets.is_empty() {
            configuration += &to_yaml(&json!({"secrets": writer.secrets}));
        }
        if !writer.templates.is_empty() {
            configuration += &format!("templates:{}\n", writer.templates);
        }
        configuration += &format!("resources:{}\n", writer.resources.trim_end());
        configuration += &writer.sources.yaml("sources:");
        configuration += &writer.receivers.yaml("alerts:\n  receivers:");
        configuration += &writer.pages.yaml("status_pages:");
        Ok(Report {
            configuration,
            checks,
            not_converted,
            sources: writer.sources.items,
            receivers: writer.receivers.items,
            status_pages: writer.pages.items,
        })
    }
}

impl Writer {
    fn check_size(&self) -> Result<(), String> {
        let sections = self.sources.bytes() + self.receivers.bytes() + self.pages.bytes();
        if self.templates.len() + self.resources.len() + sections > MAX_OUTPUT_BYTES {
            return Err("the result is larger than 32 MiB; import fewer checks at once".to_owned());
        }
        Ok(())
    }

    fn add(&mut self, mut draft: Draft, kinds: Kinds, store: StoreSecret<'_>) -> Item {
        // Ids are ASCII, so a name in another script gets its id from the target.
        let target =
            draft.address().filter(|_| !draft.name.contains(|c: char| c.is_ascii_alphanumeric()));
        let base = target.map_or(draft.name.as_str(), display_target);
        let name = self.unique(base, draft.resource["labels"]["group"].as_str());
        let secrets = self.store_secrets(&mut draft, &name, store);
        let resources = self.resources_of(&draft, &name);
        if draft.blockers.is_empty() {
            draft.blockers =
                problems(&to_yaml(&json!({"secrets": secrets, "resources": resources})), kinds);
        }
        let item = summarize(&draft, name);
        let is_skipped = item.outcome == Outcome::Skipped;
        let id = format!("{}:{}", id_prefix(&draft.resource, draft.kind), item.name);
        self.ids.push((!is_skipped).then_some(id));
        if !is_skipped {
            self.secrets.extend(secrets);
            self.domains.extend(draft.domain.take());
        }
        let text = match (resources.first(), draft.role) {
            (None, _) => format!("- name: {}\n", plain_or_quoted(&draft.name)),
            (Some(first), Role::Template(key)) => {
                template(&item.name, first.clone(), draft.kind, key)
            }
            (Some(_), _) => resources.into_iter().map(list_item).collect(),
        };
        let section = if item.is_template { &mut self.templates } else { &mut self.resources };
        section.push('\n');
        section.push_str(&prefixed("  # ", &item.messages.join("\n")));
        section.push_str(&prefixed(if is_skipped { "  # " } else { "  " }, &text));
        item
    }

    /// Returns an unused name for ids and files. A repeated name gets its group, or else a number.
    fn unique(&mut self, name: &str, group: Option<&str>) -> String {
        let mut base = slug(name);
        if let Some(group) = group.filter(|_| self.names.contains_key(&base)) {
            base = slug(&format!("{group} {name}"));
        }
        let mut name = base.clone();
        while self.names.contains_key(&name) {
            let number = self.names.entry(base.clone()).or_default();
            *number += 1;
            name = format!("{base}-{number}");
        }
        self.names.insert(name.clone(), 1);
        name
    }

    fn store_secrets(
        &self,
        draft: &mut Draft,
        name: &str,
        store: StoreSecret<'_>,
    ) -> Map<String, Value> {
        let mut stored = Map::new();
        if self.secrets.len() + draft.secrets.len() > MAX_SECRETS {
            draft.blockers.push(format!("a configuration may have at most {MAX_SECRETS} secrets"));
        }
        for (index, (pointer, value)) in draft.secrets.iter().enumerate() {
            let name = format!("{name}-secret{}", index + 1);
            if let Some(reference) = draft.check.pointer_mut(pointer) {
                *reference = name.as_str().into();
            }
            if draft.blockers.is_empty() {
                match store(&name, value) {
                    Ok(file) => stored.extend([(name, json!({"file": file}))]),
                    Err(reason) => draft.blockers.push(reason),
                }
            }
        }
        stored
    }

    /// Returns the resources that together enforce the conditions of a draft.
    fn resources_of(&mut self, draft: &Draft, id: &str) -> Vec<Value> {
        let mut all = Vec::new();
        if !draft.kind.is_empty() {
            let mut resource = draft.resource.clone();
            resource["check"] = json!({draft.kind: draft.check});
            all.push(identify(resource, draft, &draft.name, id));
        }
        if let Some(resource) = draft.domain.clone().filter(|one| !self.domains.contains(one)) {
            let name = self.unique(&format!("{id}-domain"), None);
            all.push(identify(resource, draft, &name, &name));
        }
        all
    }
}

fn id_prefix(resource: &Value, kind: &str) -> String {
    let default = if kind == "push" { "service" } else { "endpoint" };
    resource["type"].as_str().unwrap_or(default).to_ascii_lowercase()
}

fn identify(mut resource: Value, draft: &Draft, name: &str, id: &str) -> Value {
    let prefix = id_prefix(&resource, draft.kind);
    merge(&mut resource, &json!({"name": name, "type": prefix.to_ascii_uppercase()}));
    if name != id {
        resource["id"] = format!("{prefix}:{id}").into();
    }
    if let Some(labels) = draft.resource.get("labels") {
        resource["labels"] = labels.clone();
    }
    if !draft.lost.is_empty() {
        resource["labels"]["import"] = "partial".into();
    }
    resource
}

fn summarize(draft: &Draft, name: String) -> Item {
    let outcome = match (draft.blockers.is_empty(), draft.lost.is_empty()) {
        (false, _) => Outcome::Skipped,
        (true, false) => Outcome::Partial,
        (true, true) => Outcome::Converted,
    };
    let mut messages = Vec::new();
    for (level, texts) in
        [("skipped", &draft.blockers), ("not converted", &draft.lost), ("note", &draft.notes)]
    {
        messages.extend(texts.iter().map(|text| one_line(&format!("{level}: {text}"))));
    }
    if !draft.unused.is_empty() {
        messages.push(one_line(&format!("not used: {}", quoted(&draft.unused))));
    }
    messages.dedup();
    Item { name, is_template: draft.role != Role::Resource, outcome, messages }
}

/// Returns the reasons why `bellwether check config` would reject a text.
pub(crate) fn problems(text: &str, kinds: Kinds) -> Vec<String> {
    let loaded = Document::parse("", text).and_then(|document| {
        document.decode(kinds, |root, context| {
            let (defaults, secrets) = (&context.defaults(root), &context.secrets(root));
            let scope =
                Scope { node: "n1", region: None, defaults, secrets, omitted: &[], lint: false };
            // `Section` validates receivers, and only the node can decode status pages.
            root.raw("alerts");
            root.raw("status_pages");
            context.resources(root, &scope)
        })
    });
    let all = loaded.map_or_else(|invalid| invalid.problems, |loaded| loaded.ineffective);
    let messages = all.iter().map(|problem| match problem.key.split_once("].") {
        Some((_, key)) => format!("{key}: {}", problem.detail),
        None => problem.detail.clone(),
    });
    messages.collect()
}

/// Writes a resource with its identity first, since `to_yaml` sorts the keys.
fn list_item(mut resource: Value) -> String {
    let first = ["name", "id", "type"].into_iter();
    let first: String =
        first.filter_map(|key| Some(to_yaml(&json!({key: remove(&mut resource, key)?})))).collect();
    prefixed("  ", &(first + &to_yaml(&resource))).replacen(' ', "-", 1)
}

fn template(name: &str, mut resource: Value, kind: &str, key: &str) -> String {
    remove(&mut resource, "name");
    remove(&mut resource, "id");
    let example = remove(&mut resource["check"][kind], key).unwrap_or_default();
    let target = match kind {
        "http" | "tcp" | "tls" | "icmp" => format!("{key}: {example}"),
        _ => format!("check: {{ {kind}: {{ {key}: {example} }} }}"),
    };
    format!(
        "# example: - {{ use: {name}, name: shop, {target} }}\n{}",
        to_yaml(&json!({name: resource}))
    )
}

fn remove(map: &mut Value, key: &str) -> Option<Value> {
    map.as_object_mut()?.remove(key)
}

pub(crate) fn slug(name: &str) -> String {
    let words = name.split(|c: char| !c.is_ascii_alphanumeric() && c != '.' && c != '_');
    let mut slug = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    slug.truncate(MAX_SLUG);
    match slug.trim_matches(['.', '-']) {
        "" => "check".to_owned(),
        slug => slug.to_ascii_lowercase(),
    }
}

fn prefixed(prefix: &str, text: &str) -> String {
    text.lines().flat_map(|line| [prefix, line, "\n"]).collect()
}

/// Keeps the input's text from ending a comment or controlling the terminal.
fn one_line(text: &str) -> String {
    text.replace(|c: char| c.is_control() || is_control(c), " ")
}
