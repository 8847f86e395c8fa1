//! Warning and info annotations of a result. They use Prometheus's wording, because users search for it.

use std::{cell::RefCell, collections::BTreeSet, fmt};

use series::Labels;

/// Maximum number of annotations of each kind that are returned.
const MAX_RETURNED: usize = 10;
/// Maximum number of annotations of each kind that are counted.
const MAX_COUNTED: usize = 1_000;

#[derive(Debug, Default)]
pub(crate) struct Annotations {
    warnings: RefCell<BTreeSet<String>>,
    infos: RefCell<BTreeSet<String>>,
}

fn add(annotations: &RefCell<BTreeSet<String>>, kind: &str, text: impl fmt::Display) {
    let mut annotations = annotations.borrow_mut();
    if annotations.len() < MAX_COUNTED {
        annotations.insert(format!("PromQL {kind}: {text}"));
    }
}

impl Annotations {
    pub(crate) fn warn(&self, text: impl fmt::Display) {
        add(&self.warnings, "warning", text);
    }

    pub(crate) fn info(&self, text: impl fmt::Display) {
        add(&self.infos, "info", text);
    }

    pub(crate) fn mixed_kinds(&self, of: &Labels) {
        self.warn(format_args!(
            "encountered a mix of histograms and floats for metric name {:?}",
            of.name()
        ));
    }

    pub(crate) fn mixed_schemas(&self, of: &Labels) {
        self.warn(format_args!(
            "vector contains a mix of histograms with exponential and custom buckets schemas for metric name {:?}",
            of.name()
        ));
    }

    /// Warns that a histogram is not the `counter` or `gauge` that a function expects.
    pub(crate) fn wrong_type(&self, kind: &str, of: &Labels) {
        self.warn(format_args!("this native histogram metric is not a {kind}: {:?}", of.name()));
    }

    pub(crate) fn check_quantile(&self, quantile: f64) {
        if !(0.0..=1.0).contains(&quantile) {
            self.warn(format_args!(
                "quantile value should be between 0 and 1, got {}",
                crate::format_value(quantile)
            ));
        }
    }

    /// Returns the warnings and the infos.
    pub(crate) fn into_lists(self) -> [Vec<String>; 2] {
        [(self.warnings, "warning"), (self.infos, "info")].map(|(annotations, kind)| {
            let annotations = annotations.into_inner();
            let more = (annotations.len() > MAX_RETURNED).then(|| {
                format!("{} more {kind} annotations omitted", annotations.len() - MAX_RETURNED)
            });
            annotations.into_iter().take(MAX_RETURNED).chain(more).collect()
        })
    }
}
