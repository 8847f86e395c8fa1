//! The values of a recommendation that a run applies.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Call;

const MIB: u64 = 1 << 20;

/// A change of CPU in millicores, or of memory in bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resize {
    /// The container's name in a Kubernetes workload; otherwise empty.
    pub container: String,
    /// The setting, such as `requests.cpu` or `limits.memory`.
    pub field: String,
    /// The value for which the recommendation was made; `None` if there was none.
    pub from: Option<u64>,
    /// The new value.
    pub to: u64,
}

impl Resize {
    /// Returns false for memory.
    #[must_use]
    pub fn is_cpu(&self) -> bool {
        self.field.ends_with(".cpu")
    }

    /// Formats a value of this setting exactly, in Kubernetes' notation.
    #[must_use]
    pub fn quantity(&self, value: u64) -> String {
        match value {
            _ if self.is_cpu() => format!("{value}m"),
            _ if value.is_multiple_of(MIB) => format!("{}Mi", value / MIB),
            _ => value.to_string(),
        }
    }

    /// Converts cores or bytes to the unit of this setting.
    #[must_use]
    pub fn amount(&self, value: f64) -> u64 {
        (if self.is_cpu() { value * 1_000.0 } else { value }).round() as u64
    }

    /// Checks the value that the target has now.
    ///
    /// # Errors
    ///
    /// It is not the one for which the recommendation was made.
    pub fn check_current(&self, current: Option<u64>) -> Result<(), String> {
        // The kernel rounds a memory limit down to whole pages.
        let unit = if self.is_cpu() { 1 } else { MIB };
        if current.map(|value| value / unit) == self.from.map(|value| value / unit) {
            return Ok(());
        }
        Err(format!(
            "cannot change {self}, because it is now {}; request a new run once the recommendation shows that",
            self.optional(current)
        ))
    }

    fn optional(&self, value: Option<u64>) -> String {
        value.map_or_else(|| "unset".to_owned(), |value| self.quantity(value))
    }
}

impl fmt::Display for Resize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.container.is_empty() {
            write!(f, "{} ", self.container)?;
        }
        write!(f, "{} from {} to {}", self.field, self.optional(self.from), self.quantity(self.to))
    }
}

impl Call {
    /// Returns the end of the plan's summary, which shows [`Self::changes`] to the approver. Empty without changes.
    #[must_use]
    pub fn summary_of_changes(&self) -> String {
        let all: Vec<_> = self.changes.iter().map(Resize::to_string).collect();
        if all.is_empty() { String::new() } else { format!(": {}", all.join(", ")) }
    }
}
