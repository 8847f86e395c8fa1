//! End-to-end tests of the metrics history, compared with a real Prometheus.

mod agreement;
mod caching;
mod forwarding;
mod ingestion;
mod pushing;
mod recovery;
mod replicas;
mod resources;
mod scraping;
mod support;
mod victoria;
