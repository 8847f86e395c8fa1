//! The seeded bug that is enabled on this thread. `make test` verifies that the simulation catches each one.

use std::cell::Cell;

thread_local! {
    static BUG: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// Enables a bug until it is dropped.
pub(super) struct Bug;

impl Bug {
    pub(super) fn seed(name: &'static str) -> Self {
        BUG.set(Some(name));
        Self
    }
}

impl Drop for Bug {
    fn drop(&mut self) {
        BUG.set(None);
    }
}

/// Returns true if this bug is enabled.
pub(crate) fn in_force(name: &str) -> bool {
    BUG.get() == Some(name)
}
