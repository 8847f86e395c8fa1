//! Configuration of a `gpu` source.

use std::path::PathBuf;

use model::{
    Millis,
    check::RunsOn,
    kind::{Absent, Check, FileContent, Key, Metric, ValueType},
};
use serde::Deserialize;

/// Maximum number of GPUs per source.
pub(crate) const MAX_GPUS: u32 = 64;

/// See [`Check::ABOUT`].
#[derive(Default, Deserialize)]
pub(crate) struct Declaration {
    pub(crate) count: Option<usize>,
    pub(crate) library: Option<PathBuf>,
    pub(crate) driver_timeout: Option<Millis>,
    pub(crate) keep_open: Option<bool>,
    #[serde(default)]
    pub(crate) ignore_xids: Vec<u64>,
    pub(crate) node: Option<String>,
}

impl Check for Declaration {
    const NAME: &'static str = "gpu";
    const ABOUT: &'static str = "Discovers NVIDIA GPUs and reports their health and usage.";
    const EXAMPLE: &'static str = "\
sources:
  - gpu: { name: trainer, count: 8 }
";
    const KEYS: &'static [Key] = &[
        Key::new(
            "count",
            ValueType::Integer(1, MAX_GPUS as u64),
            "Expected number of GPUs. With fewer, the source is CRITICAL.",
        ),
        kit::source::MAX_RESOURCES,
        Key::new(
            "library",
            ValueType::File(FileContent::Runtime),
            "Path of NVML, if the dynamic linker does not find libnvidia-ml.so.1.",
        ),
        Key::new(
            "driver_timeout",
            ValueType::Duration(Millis::from_secs(1), Millis::from_secs(600)),
            "Time limit for reading all GPUs. After it, the source is CRITICAL.",
        )
        .or(Absent::Implied("\"1m\"")),
        Key::new(
            "keep_open",
            ValueType::Bool,
            "Keep the GPUs open between readings. Without this, Xid errors are not seen.",
        )
        .or(Absent::Implied("true")),
        Key::new(
            "ignore_xids",
            ValueType::List(256, &ValueType::Integer(1, 999)),
            "Xid errors that do not change the status.",
        )
        .or(Absent::Implied("[]")),
        kit::local::NODE,
    ];
    const METRICS: Option<&'static [Metric]> =
        Some(&[Metric::new("gpus", "", "GPUs that respond.")]);
    const IS_SOURCE: bool = true;

    fn runs(&self) -> RunsOn {
        self.node.clone().map_or(RunsOn::Anywhere, RunsOn::On)
    }
}
