//! The interface of a sink kind: its configuration and how it is opened.

use std::{fmt, sync::Arc};

use client::Client;
use futures_util::future::{BoxFuture, FutureExt, ready};
use model::{
    Resource, ResourceId, ShardId,
    decode::Problems,
    event::ClusterIdentity,
    kind::{Context, Key, KeyProblems, ValidateFn, document, schema::of_keys},
};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::{EventSink, SinkError};

/// The configuration of one kind of sink.
pub trait DeclaredSink: DeserializeOwned + Send + 'static {
    /// The key that names the kind.
    const NAME: &'static str;
    /// A one-sentence description.
    const ABOUT: &'static str;
    /// A complete configuration file that uses the kind, in YAML.
    const EXAMPLE: &'static str = "";
    /// The configuration keys.
    const KEYS: &'static [Key];

    /// Rejects combinations of keys that conflict. A key whose own value was rejected is `null`.
    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        let _ = (document, found);
    }

    /// Returns the key and the reason if this sink conflicts with another one.
    fn conflict(&self, other: &Self) -> Option<(&'static str, &'static str)>;

    /// Opens the sink.
    fn open(
        self,
        context: SinkContext,
    ) -> BoxFuture<'static, Result<Arc<dyn EventSink>, SinkError>>;
}

/// The context in which a sink is opened.
#[derive(Clone)]
pub struct SinkContext {
    /// The sink's name.
    pub name: String,
    /// The cluster whose events the sink receives.
    pub cluster: ClusterIdentity,
    /// The number of shards.
    pub shards: u32,
    /// Resolver, dialer, TLS and secrets, shared with the checks.
    pub client: Arc<Client>,
    /// The current resources, for sinks that copy them or send their metrics.
    pub resources: Arc<dyn Resources>,
}

/// The resources of this node's replicas. They reflect at least every event that a sink has been given.
pub trait Resources: Send + Sync {
    /// Returns the resources of a shard.
    fn of_shard(&self, shard: ShardId) -> Vec<Arc<Resource>>;

    /// Returns a resource, unless it has been removed.
    fn get(&self, id: &ResourceId) -> Option<Arc<Resource>>;

    /// Returns the resources of all shards that have this label. The default finds none.
    fn with_label(&self, key: &str, value: &str) -> Vec<Arc<Resource>> {
        let _ = (key, value);
        Vec::new()
    }
}

type OpenFuture = BoxFuture<'static, Result<Arc<dyn EventSink>, SinkError>>;

/// An entry in the list of sink kinds in a build.
#[derive(Clone, Copy)]
pub struct SinkKind {
    /// The key that names the kind.
    pub name: &'static str,
    /// A one-sentence description.
    pub about: &'static str,
    /// A complete configuration file that uses the kind, in YAML.
    pub example: &'static str,
    /// The configuration keys.
    pub keys: &'static [Key],
    validate: ValidateFn,
    conflict: fn(&Value, &Value) -> Option<(&'static str, &'static str)>,
    open: fn(&Value, SinkContext) -> OpenFuture,
}

impl SinkKind {
    /// Creates the entry for a configuration type.
    #[must_use]
    pub const fn of<S: DeclaredSink>() -> Self {
        Self {
            name: S::NAME,
            about: S::ABOUT,
            example: S::EXAMPLE,
            keys: S::KEYS,
            validate: S::validate,
            conflict: |one, other| typed::<S>(one).ok()?.conflict(&typed(other).ok()?),
            open: |document, context| match typed::<S>(document) {
                Ok(declared) => declared.open(context),
                Err(error) => {
                    let (location, problem) = (context.name, error.to_string());
                    let remedy = "run the version that wrote the configuration";
                    ready(Err(SinkError::Misconfigured { location, problem, remedy })).boxed()
                }
            },
        }
    }

    /// Decodes a sink's configuration at a JSON pointer, and reports every problem.
    #[must_use]
    pub fn read(
        &self,
        context: &Context<'_>,
        at: (&Value, &str),
        problems: &Problems,
    ) -> Option<Value> {
        document(self.keys, self.validate, context, at, problems)
    }

    /// Returns the JSON Schema of the configuration.
    #[must_use]
    pub fn schema(&self) -> Value {
        of_keys(self.about, self.keys)
    }

    /// Returns the key and the reason if two sinks of this kind conflict.
    #[must_use]
    pub fn conflict(&self, one: &Value, other: &Value) -> Option<(&'static str, &'static str)> {
        (self.conflict)(one, other)
    }

    /// Opens a sink from its decoded configuration.
    ///
    /// # Errors
    ///
    /// The sink cannot be opened.
    pub async fn open(
        &self,
        document: &Value,
        context: SinkContext,
    ) -> Result<Arc<dyn EventSink>, SinkError> {
        (self.open)(document, context).await
    }
}

fn typed<S: DeclaredSink>(document: &Value) -> Result<S, serde_json::Error> {
    S::deserialize(document)
}

impl PartialEq for SinkKind {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl fmt::Debug for SinkKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}
