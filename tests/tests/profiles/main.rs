//! The shipped profiles against real servers: no page while healthy or under load, and one page for each fault.

mod brokers;
mod monitor;
mod scenario;
mod servers;
