//! End-to-end tests of Kubernetes discovery, on a real control plane with simulated nodes.

mod actions;
mod analysis;
mod annotated;
mod cloud_instances;
mod control_plane;
mod cost;
mod custom_resources;
mod failures;
mod findings;
mod fixture;
mod rbac;
mod reports;
mod scraped;
mod series;
mod support;
mod table;
