//! Identifies the object of an action, from its target or its template.

use std::fmt;

use kit::action::{Call, Target};
use serde_json::Value;

use super::declared::Operation;
use crate::{
    ApiResource, Kind,
    claims::Claim,
    nodes::Node,
    pods::Pod,
    services::Service,
    workloads::{CronJob, DaemonSet, Deployment, Job, StatefulSet},
};

/// The kind, name and UID of an object.
pub(super) struct Reference {
    pub(super) resource: ApiResource,
    pub(super) namespace: Option<String>,
    pub(super) name: String,
    /// Empty for an object that is yet to be created.
    pub(super) uid: String,
}

impl Reference {
    pub(super) fn of_target(target: &Target, operation: Operation) -> Result<Self, String> {
        let prefix = target.id.as_str().split(':').next();
        let kind = operation.kinds().into_iter().find(|(known, _)| Some(*known) == prefix);
        let ((_, resource), uid) = kind.zip(target.object.clone()).ok_or_else(|| {
            format!(
                "this operation does not apply to {}; select one of: {}",
                target.id,
                operation.kind_names()
            )
        })?;
        Self { resource, namespace: target.namespace.clone(), name: target.name.clone(), uid }
            .validated()
    }

    pub(super) fn of_template(template: &Value, call: &Call) -> Result<Self, String> {
        let mut kinds = Operation::Create.kinds().into_iter().map(|(_, resource)| resource);
        let resource = kinds.find(|known| template["kind"] == known.kind).ok_or_else(|| {
            format!(
                "expected a manifest whose `kind` is one of: {}",
                Operation::Create.kind_names()
            )
        })?;
        let text = |key: &str| template["metadata"][key].as_str().map(str::to_owned);
        let namespace = text("namespace").ok_or("`metadata.namespace` is missing")?;
        // A name that the API server generates could not be looked up after a lost response.
        let name = text("name").or_else(|| Some(call.object_name(&text("generateName")?)));
        let name = name.ok_or("set `metadata.name` or `metadata.generateName`")?;
        Self { resource, namespace: Some(namespace), name, uid: String::new() }.validated()
    }

    /// Names become part of request paths.
    fn validated(self) -> Result<Self, String> {
        let is_valid = |name: &str| {
            name.starts_with(|c: char| c.is_ascii_alphanumeric())
                && name.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-' | '.'))
        };
        if is_valid(&self.name) && self.namespace.as_deref().is_none_or(is_valid) {
            return Ok(self);
        }
        Err(format!("{self} has an invalid name; use lower-case letters, digits, `-` and `.`"))
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(f, "{} {namespace}/{}", self.resource.kind, self.name),
            None => write!(f, "{} {}", self.resource.kind, self.name),
        }
    }
}

impl Operation {
    /// Returns the kinds that it applies to, each with the prefix of its resource ids.
    fn kinds(self) -> Vec<(&'static str, ApiResource)> {
        fn of<K: Kind>() -> (&'static str, ApiResource) {
            (K::PREFIX, K::API_RESOURCE)
        }
        match self {
            Self::Restart => vec![of::<Deployment>(), of::<StatefulSet>(), of::<DaemonSet>()],
            Self::Scale => vec![of::<Deployment>(), of::<StatefulSet>()],
            Self::Resize => [Self::Restart.kinds(), vec![of::<CronJob>()]].concat(),
            Self::Cordon => vec![of::<Node>()],
            Self::Evict => vec![of::<Pod>()],
            Self::Create | Self::Delete => {
                let others =
                    vec![of::<Job>(), of::<CronJob>(), of::<Pod>(), of::<Service>(), of::<Claim>()];
                [Self::Restart.kinds(), others].concat()
            }
        }
    }

    fn kind_names(self) -> String {
        self.kinds().iter().map(|(_, resource)| resource.kind).collect::<Vec<_>>().join(", ")
    }
}
