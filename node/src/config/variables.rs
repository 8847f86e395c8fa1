//! The environment variables of a node.

use config::overrides::{Kind, Overridable};

/// Every key that a variable can override, as `SECTION__KEY`.
pub(super) const KNOWN: &[Overridable] = &[
    ("cluster__name", Kind::Text),
    ("cluster__shards", Kind::Number),
    ("node__name", Kind::Text),
    ("node__region", Kind::Text),
    ("node__zone", Kind::Text),
    ("node__data_dir", Kind::Path),
    ("node__disk_reserve", Kind::Size),
    ("node__memory_limit", Kind::Size),
    ("listen__http", Kind::Text),
    ("listen__grpc", Kind::Text),
    ("listen__peer", Kind::Text),
    ("listen__advertise", Kind::Text),
    ("tls__ca_file", Kind::Text),
    ("tls__cert_file", Kind::Text),
    ("tls__key_file", Kind::Text),
    ("defaults__interval", Kind::Text),
    ("defaults__timeout", Kind::Text),
    ("defaults__failures", Kind::Number),
    ("defaults__successes", Kind::Number),
];
