//! The factory through which the node passes its kinds of check to the actors.

use std::sync::Arc;

use kit::Probe;
use model::{ResourceSpec, spec::Origin};

/// Builds the probe for a resource and the origin of its declaration. It cannot fail: a probe that could not be
/// prepared reports the error on each run.
pub type BuildProbe = Arc<dyn Fn(&ResourceSpec, Origin) -> Arc<dyn Probe> + Send + Sync>;
