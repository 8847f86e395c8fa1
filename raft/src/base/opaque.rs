//! A shared pointer that hides its content from the compiler's proofs of `Send` and `Sync`.

use std::{borrow::Borrow, ops::Deref, sync::Arc};

/// Like `Arc<T>`, for large state that many futures hold. Each access costs one indirect call.
///
/// To prove that a future is `Send`, rustc visits every type that is reachable from it, and starts over for the next
/// future. From a node's state it reaches all of openraft. A trait object ends that search, so the proof is made once.
pub struct Opaque<T>(Arc<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Opaque<T> {
    /// Takes ownership of the value. Clones share it.
    pub fn new(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Clone for Opaque<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}
