//! Configuration of a `kubernetes` action.

use std::path::PathBuf;

use kit::action::{
    ActionContext, Call, DeclaredAction, Effect, Executor, ownership::validate_template,
};
use model::kind::{CustomType, FileContent, Key, KeyProblems, ValueType};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::{
    reference::Reference,
    scale::{self, REPLICAS, STEP, Scale},
};

/// See [`DeclaredAction::ABOUT`].
#[derive(Deserialize)]
pub(super) struct Action {
    pub(super) operation: Operation,
    pub(super) kubeconfig_file: PathBuf,
    pub(super) context: Option<String>,
    #[serde(flatten)]
    pub(super) scale: Scale,
    #[serde(default)]
    pub(super) template: Value,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Operation {
    Restart,
    Scale,
    Resize,
    Cordon,
    Evict,
    Create,
    Delete,
}

impl DeclaredAction for Action {
    const NAME: &'static str = "kubernetes";
    const ABOUT: &'static str = "Changes, creates or deletes a Kubernetes object.";
    const KEYS: &'static [Key] = &[
        Key::new(
            "operation",
            ValueType::OneOf(
                "operation",
                &["restart", "scale", "resize", "cordon", "evict", "create", "delete"],
            ),
            "The operation to perform.",
        )
        .required(),
        Key::new(
            "kubeconfig_file",
            ValueType::File(FileContent::Anything),
            "Path of a kubeconfig with the action's own credentials.",
        )
        .required(),
        Key::new(
            "context",
            ValueType::Text(253),
            "Context in the kubeconfig. Default: its current context.",
        ),
        Key::new("by", STEP, "Replicas that `scale` adds, or removes if negative."),
        Key::new("to", REPLICAS, "Replicas that `scale` sets, instead of `by`."),
        Key::new("min", REPLICAS, "Minimum number of replicas. Required for `scale`."),
        Key::new("max", REPLICAS, "Maximum number of replicas. Required for `scale`."),
        Key::new(
            "template",
            ValueType::Custom(&MANIFEST),
            "The manifest for `create`, with a `namespace`, and a `name` or `generateName`.",
        ),
    ];

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        validate_template(document, found);
        scale::validate(document, found);
    }

    fn effect(&self) -> Effect {
        match self.operation {
            Operation::Restart | Operation::Resize => Effect::Repair,
            Operation::Create => Effect::Create,
            _ => Effect::Change,
        }
    }

    fn executor(self, _: &ActionContext) -> Box<dyn Executor> {
        Box::new(self)
    }
}

const MANIFEST: CustomType = CustomType {
    read: |value| {
        Reference::of_template(value, &Call::default())?;
        match value["metadata"]["labels"] {
            Value::Null | Value::Object(_) => Ok(value.clone()),
            _ => Err("`metadata.labels` must be a map".to_owned()),
        }
    },
    schema: || json!({"type": "object"}),
};
