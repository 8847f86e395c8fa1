//! End-to-end tests of the metrics history, compared with a real Prometheus.

mod agreement;
mod caching;
mod consul;
mod external_reads;
mod external_writes;
mod forwarding;
mod import;
mod ingestion;
mod pushing;
mod recovery;
mod replicas;
mod resources;
mod scraping;
mod status;
mod stores;
mod support;
mod victoria;
