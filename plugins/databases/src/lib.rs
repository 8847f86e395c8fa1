//! Checks of database servers: PostgreSQL, MySQL and MariaDB, Redis and Valkey.
//!
//! Each kind has a directory that implements `Driver`. The other modules are shared: they own the connection, evaluate
//! the rules, follow the replication topology and write the series.
//!
//! Invariant: each check logs in as a new client, runs one query at a time, and logs out. An open session would say
//! nothing about new ones, and would delay a graceful shutdown of the server.

#[doc(hidden)]
pub mod fuzzing;
pub mod mysql;
pub mod postgres;
pub mod redis;

mod collection;
mod driver;
mod literals;
mod probe;
mod queries;
mod replicas;
mod rows;
mod rules;
mod settings;
mod statements;
mod target;
mod topology;
