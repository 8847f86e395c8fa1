//! What a source is: it finds resources at one API, watches them, and says how each looks.
//!
//! A source is asked, and sends nothing: whoever feeds the shards asks for a resource once it is told that it may have
//! changed, and writes only what differs from what the shards have. A storm of changes so costs one look each, and a
//! source that starts anew repeats nothing.
//!
//! Invariant: a source never says that a resource is gone unless it has seen a whole list without it.

use std::{sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use model::{Resource, ResourceId, ResourceSpec, cost, sighting::Sighting};

/// The label by which a machine of a cloud and what runs on it know each other: Kubernetes' provider id, in lower case.
pub const PROVIDER_ID: &str = "provider_id";

/// Finds and watches the resources of one API.
pub trait Source: Send + Sync + 'static {
    /// Watches for as long as it is polled, and tells what may have changed. It tries again by itself, and never ends.
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()>;

    /// How a resource looks now. Quick: it is asked often, and reads nothing but memory.
    fn look(&self, id: &ResourceId) -> Look;

    /// The feeds by which it sees, such as one for each kind of object. Each resource that it judges belongs to one.
    fn feeds(&self) -> Vec<Feed>;

    /// Takes note of what former starts have left in one shard. It is called once for each shard and start, before
    /// or while the source watches.
    fn inherit(&self, rows: &[Arc<Resource>]) {
        let _ = rows;
    }

    /// From now on it makes no call that costs money, and only says what they would cost.
    fn rehearse(&self) {}

    /// Answers a question about money, if it knows of any. It may compute for a while.
    fn cost(&self, question: &cost::Question) -> Option<cost::Answer> {
        let _ = question;
        None
    }
}

/// Whoever asks a source.
pub trait Listener: Send + Sync {
    /// A resource may be new, otherwise, or gone: it is asked for soon, once for however many changes.
    fn changed(&self, id: ResourceId);

    /// A feed sees again, or has become blind.
    fn turned(&self);
}

/// How a resource looks to its source.
#[derive(Debug, Clone, PartialEq)]
pub enum Look {
    /// It is there.
    There(Box<Found>),
    /// It is there, and a check of its own says how it is. It belongs to no feed.
    Checked(Box<ResourceSpec>),
    /// There is none: a whole list lacks it.
    Gone,
    /// Nobody can say: it stays as it is.
    Unsure,
}

/// A resource that a source has found.
#[derive(Debug, Clone, PartialEq)]
pub struct Found {
    /// What it is; see [`ResourceSpec::fed`].
    pub spec: ResourceSpec,
    /// How it is.
    pub sighting: Sighting,
    /// When it may look otherwise by time alone. Steps of its faults need no look.
    pub again: Option<Duration>,
    /// For how long it has yet to be there before it becomes a resource: what comes and goes at once is none.
    pub early: Option<Duration>,
    /// The [`PROVIDER_ID`] of the machine that it runs on. If another source has found that one, this depends on it.
    pub machine: Option<String>,
}

/// One way in which a source sees.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Feed {
    /// Its name, as [`ResourceSpec::fed`] has it.
    pub name: String,
    /// Whether it sees.
    pub sight: Sight,
}

/// Whether a feed sees its resources.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sight {
    /// It has not seen a whole list yet. Its resources stay as they are for a while.
    Opening,
    /// It knows all of its resources as they are.
    Sees,
    /// It knows nothing of them any more, for this reason: they are UNKNOWN, with what was known last.
    Blind(String),
}
