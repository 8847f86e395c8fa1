//! The profiles that are part of the binary. It embeds them itself, so that editing one recompiles no other crate.

use std::sync::{Arc, LazyLock, OnceLock};

use crate::Profile;

/// A list that is decoded on first use, so that a node without profiles does not pay for them.
pub type Shipped = LazyLock<Vec<Arc<Profile>>>;

static SHIPPED: OnceLock<&'static Shipped> = OnceLock::new();

/// Registers the profiles. Only the first call has an effect.
pub fn register(profiles: &'static Shipped) {
    SHIPPED.get_or_init(|| profiles);
}

/// Returns the registered profiles.
#[must_use]
pub fn all() -> &'static [Arc<Profile>] {
    SHIPPED.get().copied().map(|profiles| profiles.as_slice()).unwrap_or_default()
}
