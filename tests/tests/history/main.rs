//! The history: the real binary, beside a real Prometheus.

mod agreement;
mod door;
mod onward;
mod replicas;
mod resources;
mod scraping;
mod support;
