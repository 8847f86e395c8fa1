//! Gives dependencies the same features, whichever crate is built or tested. Only the manifest matters.
//!
//! cargo enables only the features that the selected crates need, so `cargo test -p NAME` would compile its own copy of
//! tokio and of everything above it. This crate is a default member, and a dev-dependency of all others.
//!
//! Invariant: it is never a normal dependency, so packages and `cargo install` get none of its features.
