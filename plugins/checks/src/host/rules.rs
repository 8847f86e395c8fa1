//! The faults of a host that need no threshold, and the `ignore` list that turns them off.

use model::{Millis, Severity, observation};

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rule {
    ReadOnly,
    FailedMount,
    Missing,
    Pool,
    FileSystemErrors,
    TmpfsFull,
    Temperature,
    MemoryErrors,
    KernelLimits,
}

impl Rule {
    /// Returns its name in `ignore`.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::ReadOnly => "read_only",
            Self::FailedMount => "failed_mount",
            Self::Missing => "missing",
            Self::Pool => "pool",
            Self::FileSystemErrors => "file_system_errors",
            Self::TmpfsFull => "tmpfs_full",
            Self::Temperature => "temperature",
            Self::MemoryErrors => "memory_errors",
            Self::KernelLimits => "kernel_limits",
        }
    }

    pub(super) fn warning(self, part: &str, reason: String) -> Fault {
        Fault { rule: self, part: part.to_owned(), severity: Severity::Warning, reason }
    }

    pub(super) fn critical(self, part: &str, reason: String) -> Fault {
        Fault { severity: Severity::Critical, ..self.warning(part, reason) }
    }
}

/// A violation of a rule.
#[derive(Debug, Clone)]
pub(super) struct Fault {
    pub(super) rule: Rule,
    /// The mount point, device, pool or sensor, as the reason names it.
    pub(super) part: String,
    pub(super) severity: Severity,
    /// It has no measured value, because each change of a reason is an event.
    pub(super) reason: String,
}

impl Fault {
    /// Returns the form that a result carries.
    pub(super) fn reported(&self) -> observation::Fault {
        let fault = observation::Fault::new(self.rule.name(), &self.reason).about(&self.part);
        match self.severity {
            Severity::Warning => fault.warning(Millis(0)),
            Severity::Critical => fault.critical(Millis(0)),
        }
    }
}

/// The names of the rules and parts that a check ignores. A final `*` matches any text.
#[derive(Debug, Default)]
pub(super) struct Ignored(pub(super) Vec<String>);

impl Ignored {
    pub(super) fn contains(&self, name: &str) -> bool {
        self.0.iter().any(|pattern| match pattern.strip_suffix('*') {
            Some(prefix) => name.starts_with(prefix),
            None => name == pattern,
        })
    }

    pub(super) fn covers(&self, rule: Rule, part: &str) -> bool {
        self.contains(rule.name()) || self.contains(part)
    }
}
