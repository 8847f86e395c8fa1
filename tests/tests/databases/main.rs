//! End-to-end tests of the database checks, against real servers.

mod details;
mod failover;
mod mysql;
mod postgres;
mod redis;
