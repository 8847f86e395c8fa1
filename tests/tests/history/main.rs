//! End-to-end tests of the metrics history, compared with a real Prometheus.

mod agreement;
mod door;
mod onward;
mod replicas;
mod resources;
mod scraping;
mod support;
