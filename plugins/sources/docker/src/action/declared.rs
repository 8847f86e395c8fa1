//! Configuration of a `docker` action.

use std::path::PathBuf;

use kit::action::{
    ActionContext, DeclaredAction, Effect, Executor, lifecycle::Operation,
    ownership::validate_template,
};
use model::kind::{Check, CustomType, FileContent, Key, KeyProblems, ValueType};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::declared::Declaration;

/// See [`DeclaredAction::ABOUT`].
#[derive(Deserialize)]
pub(super) struct Action {
    pub(super) operation: Operation,
    pub(super) socket: PathBuf,
    #[serde(default)]
    pub(super) template: Value,
}

impl DeclaredAction for Action {
    const NAME: &'static str = "docker";
    const ABOUT: &'static str =
        "Starts, stops, restarts, resizes, creates or deletes a container of Docker or Podman.";
    const KEYS: &'static [Key] = &[
        Operation::CONTAINER_KEY,
        Key::new(
            "socket",
            ValueType::File(FileContent::Runtime),
            "Unix socket of the API, such as /var/run/docker.sock.",
        )
        .required(),
        Key::new(
            "template",
            ValueType::Custom(&TEMPLATE),
            "The container for `create`, as the body of the Engine API's `POST /containers/create`.",
        ),
    ];

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        // The rules for `socket` are those of a source.
        Declaration::validate(document, found);
        validate_template(document, found);
    }

    fn effect(&self) -> Effect {
        self.operation.effect()
    }

    fn executor(self, _: &ActionContext) -> Box<dyn Executor> {
        Box::new(self)
    }
}

const TEMPLATE: CustomType = CustomType {
    read: |value| {
        // The image becomes part of a request path.
        let is_valid = |c: char| c.is_ascii_alphanumeric() || "._-/:@".contains(c);
        let image =
            value["Image"].as_str().filter(|name| !name.is_empty() && name.chars().all(is_valid));
        image.ok_or("expected a map with an `Image` such as nginx:1.29")?;
        match value["Labels"] {
            Value::Null | Value::Object(_) => Ok(value.clone()),
            _ => Err("`Labels` must be a map".to_owned()),
        }
    },
    schema: || json!({"type": "object"}),
};
