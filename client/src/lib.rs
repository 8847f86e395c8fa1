//! Outbound connections for checks, sources, sinks, receivers, scraping and sign-in.

pub mod http;
pub mod retry;
