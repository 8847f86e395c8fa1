//! Configuration details known only to the node that loaded it.

use api_types::config::{ConfigChanges, ConfigRefusal};

/// Configuration details that the node provides to the API.
#[derive(Debug, Clone, Default)]
pub struct ConfigFacts {
    /// Keys, such as `node.name`, that are overridden by the environment or the command line.
    pub overridden: Vec<String>,
    /// Changes made by the last load; `None` if no load has changed anything since the node started.
    pub changes: Option<ConfigChanges>,
    /// The reason why the last load was rejected; `None` if it succeeded.
    pub rejection: Option<ConfigRefusal>,
    /// The last comparison with the other nodes.
    pub drift: ConfigDrift,
}

/// A comparison of the sections that must be the same in the files of all nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConfigDrift {
    /// The number of sections compared; 0 on a single node.
    pub sections: usize,
    /// Each section that differs, with a text such as `differs between [n1, n2] and [n3]`.
    pub differences: Vec<(String, String)>,
    /// The nodes that could not be compared.
    pub skipped_nodes: Vec<String>,
}

impl ConfigDrift {
    /// Describes each difference in one line.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        self.differences.iter().map(|(section, detail)| format!("`{section}` {detail}")).collect()
    }
}
