//! A node's side of the agents: enrolment, connections, remote checks and backlogs.

mod actions;
mod assignments;
mod directory;
mod findings;
mod handshake;
mod hub;
mod ingest;
mod liveness;
mod metrics;
mod mirror;
mod peers;
mod permits;
mod probe;
mod registry;
mod relay;
mod route;
mod sanitize;
mod scrapes;
mod session;

pub use directory::Connection;
pub use hub::Hub;
pub use ingest::{Ingest, IngestError, Ingester};
pub use liveness::KIND;
pub use metrics::Metrics;
pub use registry::{EnrolledAgent, EnrolmentToken, Registry, RegistryError, Rejected};
