//! End-to-end tests of Kubernetes discovery, on a real control plane with simulated nodes.

mod annotated;
mod machines;
mod plane;
mod reports;
mod rights;
mod scene;
mod scraped;
mod support;
mod table;
mod troubles;
