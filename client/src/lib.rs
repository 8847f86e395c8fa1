//! Outbound connections for checks, sources, sinks, receivers, scraping and sign-in.
