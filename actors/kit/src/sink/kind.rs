//! What a kind of sink brings: how it is declared, and how it is opened.

use std::{fmt, sync::Arc};

use client::Client;
use futures_util::future::{BoxFuture, FutureExt, ready};
use model::{
    decode::Problems,
    event::ClusterIdentity,
    kind::{Context, Findings, Key, Refuse, document, schema::of_keys},
};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::{EventSink, SinkError};

/// The declaration of one kind of sink, as its document says it.
pub trait DeclaredSink: DeserializeOwned + Send + 'static {
    /// The key that names the kind.
    const NAME: &'static str;
    /// What it is, in a sentence.
    const ABOUT: &'static str;
    /// The keys of its document.
    const KEYS: &'static [Key];

    /// Refuses keys that cannot be used together. A key with a value that was refused itself is `null`.
    fn refuse(document: &Map<String, Value>, found: &mut Findings) {
        let _ = (document, found);
    }

    /// The key in which two sinks would be in each other's way, and why.
    fn clash(&self, other: &Self) -> Option<(&'static str, &'static str)>;

    /// Opens the sink.
    fn open(self, opening: Opening) -> BoxFuture<'static, Result<Arc<dyn EventSink>, SinkError>>;
}

/// What a sink is opened for.
#[derive(Clone)]
pub struct Opening {
    /// Its name.
    pub name: String,
    /// Whose events it gets.
    pub cluster: ClusterIdentity,
    /// How many shards there are.
    pub shards: u32,
    /// Resolver, dialer, TLS and secrets, shared with the checks.
    pub client: Arc<Client>,
}

type Opened = BoxFuture<'static, Result<Arc<dyn EventSink>, SinkError>>;

/// A kind, for the list of those that a build has.
#[derive(Clone, Copy)]
pub struct SinkKind {
    /// The key that names it.
    pub name: &'static str,
    /// What it is, in a sentence.
    pub about: &'static str,
    /// The keys of its document.
    pub keys: &'static [Key],
    refuse: Refuse,
    clash: fn(&Value, &Value) -> Option<(&'static str, &'static str)>,
    open: fn(&Value, Opening) -> Opened,
}

impl SinkKind {
    /// That of these declarations.
    #[must_use]
    pub const fn of<S: DeclaredSink>() -> Self {
        Self {
            name: S::NAME,
            about: S::ABOUT,
            keys: S::KEYS,
            refuse: S::refuse,
            clash: |one, other| typed::<S>(one).ok()?.clash(&typed(other).ok()?),
            open: |document, opening| match typed::<S>(document) {
                Ok(declared) => declared.open(opening),
                Err(error) => {
                    let (place, problem) = (opening.name, error.to_string());
                    let remedy = "run the version that wrote the configuration";
                    ready(Err(SinkError::Unfit { place, problem, remedy })).boxed()
                }
            },
        }
    }

    /// Reads the document of a sink that stands at a pointer, and reports every problem.
    #[must_use]
    pub fn read(
        &self,
        context: &Context<'_>,
        at: (&Value, &str),
        problems: &Problems,
    ) -> Option<Value> {
        document(self.keys, self.refuse, context, at, problems)
    }

    /// The JSON Schema of its document.
    #[must_use]
    pub fn schema(&self) -> Value {
        of_keys(self.about, self.keys)
    }

    /// The key in which two sinks of this kind would be in each other's way, and why.
    #[must_use]
    pub fn clash(&self, one: &Value, other: &Value) -> Option<(&'static str, &'static str)> {
        (self.clash)(one, other)
    }

    /// Opens the sink of a document that was read.
    ///
    /// # Errors
    /// It cannot be opened.
    pub async fn open(
        &self,
        document: &Value,
        opening: Opening,
    ) -> Result<Arc<dyn EventSink>, SinkError> {
        (self.open)(document, opening).await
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
