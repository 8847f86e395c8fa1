//! Public status pages, with their feeds and badges.
//!
//! Invariant: everything public is rendered from [`view::PageView`], which has no field for the id, address, labels or
//! reason of a resource, or for the name or reason of a maintenance window.

mod atom;
mod badge;
mod cache;
mod collect;
mod html;
pub(crate) mod manage;
pub(crate) mod public;
mod settings;
mod store;
mod view;

pub use cache::StatusPages;
pub use public::serve_status;
pub use settings::StatusPage;
