//! The profiles that are part of the binary. It embeds them itself, so that editing one recompiles no other crate.

use std::sync::{Arc, LazyLock, OnceLock};

use crate::{Product, Profile};

/// Lists that are decoded on first use, so that a node without profiles does not pay for them.
pub struct Shipped {
    /// The products of the profiles, in the same order. Decoding them compiles no query or template.
    pub products: LazyLock<Vec<Product>>,
    /// The complete profiles.
    pub profiles: LazyLock<Vec<Arc<Profile>>>,
}

static SHIPPED: OnceLock<&'static Shipped> = OnceLock::new();

/// Registers the profiles. Only the first call has an effect.
pub fn register(shipped: &'static Shipped) {
    SHIPPED.get_or_init(|| shipped);
}

/// Returns the registered profiles. The first call blocks while it decodes them.
#[must_use]
pub fn all() -> &'static [Arc<Profile>] {
    SHIPPED.get().copied().map(|shipped| shipped.profiles.as_slice()).unwrap_or_default()
}

pub(crate) fn products() -> &'static [Product] {
    SHIPPED.get().copied().map(|shipped| shipped.products.as_slice()).unwrap_or_default()
}
