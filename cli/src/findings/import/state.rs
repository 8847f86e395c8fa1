//! Reads the output of `tofu show -json`, and reduces a state to the fields that `state.json` names.
//!
//! Invariant: a label is left out if the state marks its value as sensitive, or if its name suggests a secret.

use std::collections::{BTreeMap, BTreeSet};

use api_types::finding_imports::{ManagedResource, NewFindingImport};
use model::{ResourceId, redact};
use serde::Deserialize;
use serde_json::Value;

use crate::output::note;

/// Labels that cloud sources set themselves, which hide tags of the same name.
const ATTRIBUTES: [&str; 7] =
    ["cloud", "account", "zone", "size", "engine", "resource_group", "provider_id"];

/// The way in which a cloud source presents some resource types.
///
/// Texts are templates. `{settings.0.tier}` is a path in a resource's values. A string counts as the list of its parts
/// between `:` and `/`, so `{arn.4}` is the account of an ARN.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Mapping {
    types: Vec<String>,
    cloud: String,
    /// The resource id, whose second part is the account.
    id: String,
    region: Option<String>,
    /// The labels other than tags.
    #[serde(default)]
    labels: BTreeMap<String, String>,
    /// JSON pointers to the tags.
    #[serde(default)]
    tags: Vec<String>,
    member_prefix: Option<String>,
}

#[derive(Deserialize)]
struct State {
    #[serde(default)]
    values: Values,
}

#[derive(Default, Deserialize)]
struct Values {
    root_module: Module,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Module {
    address: Option<String>,
    resources: Vec<Resource>,
    child_modules: Vec<Module>,
}

#[derive(Deserialize)]
pub(super) struct Resource {
    /// Before Terraform 0.13, it has neither the module nor the index.
    pub(super) address: String,
    /// The key of `count` or `for_each`.
    pub(super) index: Option<Value>,
    pub(super) mode: String,
    pub(super) r#type: String,
    /// Present on an object that has been replaced, and awaits its deletion.
    pub(super) deposed_key: Option<String>,
    #[serde(default)]
    pub(super) values: Value,
    #[serde(default)]
    pub(super) sensitive_values: Value,
}

impl Resource {
    /// Adds the module and the index to the address, unless it has them.
    pub(super) fn with_full_address(mut self, module: Option<&str>) -> Self {
        if let Some(module) = module.filter(|_| !self.address.starts_with("module.")) {
            self.address = format!("{module}.{}", self.address);
        }
        if let Some(index) = self.index.as_ref().filter(|_| !self.address.ends_with(']')) {
            self.address = format!("{}[{index}]", self.address);
        }
        self
    }
}

/// Returns the resources of all modules.
pub(super) fn resources(text: &str) -> Result<Vec<Resource>, String> {
    let mut all = Vec::new();
    let mut modules = vec![super::parse::<State>(text)?.values.root_module];
    while let Some(Module { address, resources, child_modules }) = modules.pop() {
        all.extend(resources.into_iter().map(|one| one.with_full_address(address.as_deref())));
        modules.extend(child_modules);
    }
    Ok(all)
}

pub(super) fn reduce(
    mut all: Vec<Resource>,
    name: Option<&str>,
) -> Result<NewFindingImport, String> {
    all.retain(|one| one.mode != "data" && one.deposed_key.is_none());
    if all.is_empty() {
        let advice = "check the directory and workspace, or remove a destroyed state with --delete";
        return Err(format!("the state is empty; {advice}"));
    }
    let name =
        name.ok_or("a state needs --name, such as `--name prod`; its next import replaces it")?;
    let mappings: Vec<Mapping> =
        serde_json::from_str(include_str!("state.json")).expect("tests read it");
    let mut resources = Vec::new();
    let mut other_types = BTreeSet::new();
    for one in &all {
        if let Some(mapping) = mappings.iter().find(|mapping| mapping.types.contains(&one.r#type)) {
            let incomplete = || format!("{} has no values for the id {}", one.address, mapping.id);
            resources.push(mapping.apply(one).ok_or_else(incomplete)?);
        } else {
            other_types.insert(crate::text::printable(&one.r#type));
        }
    }
    if !other_types.is_empty() {
        note(&format!("these types are not compared: {}", Vec::from_iter(other_types).join(", ")));
    }
    Ok(NewFindingImport {
        name: Some(name.to_owned()),
        valid_for: None,
        trivy: None,
        covers: Vec::new(),
        resources: Some(resources),
    })
}

impl Mapping {
    fn apply(&self, resource: &Resource) -> Option<ManagedResource> {
        let expand = |template: &str| expand(template, &resource.values);
        let mut id = expand(&self.id)?;
        if self.cloud == "azure" {
            // Its ids ignore case.
            id = id.to_lowercase();
        }
        let mut labels = self.read_tags(&resource.values);
        labels.extend(
            self.labels.iter().filter_map(|(key, value)| Some((key.clone(), expand(value)?))),
        );
        // By value, because `tags_all` repeats the sensitive values of `tags` without their marks.
        labels
            .retain(|_, value| !is_sensitive(value, &resource.values, &resource.sensitive_values));
        labels.insert("cloud".to_owned(), self.cloud.clone());
        labels.insert("account".to_owned(), id.split(':').nth(1)?.to_owned());
        Some(ManagedResource {
            address: resource.address.clone(),
            id: ResourceId::from_natural(&id).to_string(),
            region: self.region.as_deref().and_then(expand),
            labels,
            member_prefix: self.member_prefix.as_deref().and_then(expand),
        })
    }

    fn read_tags(&self, values: &Value) -> BTreeMap<String, String> {
        let mut tags = Vec::new();
        for found in self.tags.iter().filter_map(|pointer| values.pointer(pointer)) {
            let map = found.as_object().into_iter().flatten();
            tags.extend(map.map(|(key, value)| (key.as_str(), value)));
            let list = found.as_array().into_iter().flatten();
            tags.extend(list.filter_map(|tag| Some((tag["key"].as_str()?, &tag["value"]))));
        }
        tags.retain(|(key, _)| !ATTRIBUTES.contains(key) && !redact::is_secret(key));
        tags.into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value.as_str()?.to_owned())))
            .collect()
    }
}

/// Fills in a template; `None` if a value is missing.
fn expand(template: &str, values: &Value) -> Option<String> {
    let parts = template.split(['{', '}']).enumerate();
    parts.map(|(n, part)| if n % 2 == 0 { Some(part) } else { lookup(values, part) }).collect()
}

fn lookup<'a>(value: &'a Value, path: &str) -> Option<&'a str> {
    let (step, rest) = path.split_once('.').unwrap_or((path, ""));
    let found = match value {
        Value::String(text) if path.is_empty() => Some(text.as_str()),
        Value::String(text) => text.split([':', '/']).nth(step.parse().ok()?),
        Value::Array(items) => lookup(items.get(step.parse::<usize>().ok()?)?, rest),
        _ => lookup(value.get(step)?, rest),
    };
    found.filter(|text| !text.is_empty())
}

/// Returns true if `text` is among the values that `marks`, a tree of the same shape, marks with `true`.
fn is_sensitive(text: &str, value: &Value, marks: &Value) -> bool {
    let is_marked = marks.as_bool() == Some(true);
    let within =
        |child: &Value, own: &Value| is_sensitive(text, child, if is_marked { marks } else { own });
    match value {
        Value::Object(fields) => fields.iter().any(|(key, field)| within(field, &marks[key])),
        Value::Array(items) => items.iter().enumerate().any(|(n, item)| within(item, &marks[n])),
        _ => is_marked && value.as_str() == Some(text),
    }
}
