//! Reads a state file, such as `terraform.tfstate` or the output of `tofu state pull`.

use serde::{Deserialize, de::IgnoredAny};
use serde_json::Value;

use super::state::Resource;

/// The version that OpenTofu writes, and Terraform since 0.12.
const VERSION: u32 = 4;
/// Deeper than any compared field. A longer path marks everything below this depth.
const MAX_DEPTH: usize = 8;

#[derive(Deserialize)]
struct StateFile {
    /// An encrypted file has none.
    version: Option<u32>,
    /// Only `.terraform/terraform.tfstate` has it, which says where the state is.
    backend: Option<IgnoredAny>,
    #[serde(default)]
    resources: Vec<Block>,
}

#[derive(Deserialize)]
struct Block {
    module: Option<String>,
    mode: String,
    r#type: String,
    name: String,
    #[serde(default)]
    instances: Vec<Instance>,
}

#[derive(Deserialize)]
struct Instance {
    index_key: Option<Value>,
    deposed: Option<String>,
    #[serde(default)]
    attributes: Value,
    sensitive_attributes: Option<Vec<Vec<Step>>>,
}

/// A step of a path: the name of an attribute, or an object whose `value` is a key or an index.
#[derive(Deserialize)]
struct Step {
    value: Value,
}

/// Returns the resources as `tofu show -json` presents them.
pub(super) fn resources(text: &str) -> Result<Vec<Resource>, String> {
    let file: StateFile = super::parse(text)?;
    if file.backend.is_some() {
        let advice = "import the output of `tofu show -json`";
        return Err(format!("it has only the settings of a backend; {advice}"));
    }
    if file.version != Some(VERSION) {
        return Err(format!(
            "the state file is encrypted or not of version {VERSION}; convert it with `tofu show -json`"
        ));
    }
    let mut all = Vec::new();
    for block in file.resources {
        for instance in block.instances {
            let mut sensitive_values = Value::Null;
            for path in instance.sensitive_attributes.iter().flatten() {
                mark(&mut sensitive_values, path);
            }
            let resource = Resource {
                address: format!("{}.{}", block.r#type, block.name),
                index: instance.index_key,
                mode: block.mode.clone(),
                r#type: block.r#type.clone(),
                deposed_key: instance.deposed,
                values: instance.attributes,
                sensitive_values,
            };
            all.push(resource.with_full_address(block.module.as_deref()));
        }
    }
    Ok(all)
}

/// Sets the end of a path to `true`. A path into a list marks the entire list, because a set has no stable index.
fn mark(mut marks: &mut Value, path: &[Step]) {
    for Step { value } in path.iter().take(MAX_DEPTH) {
        let key = value.as_str().or_else(|| value["value"].as_str());
        let Some(key) = key.filter(|_| !marks.is_boolean()) else { break };
        marks = &mut marks[key];
    }
    *marks = Value::Bool(true);
}
