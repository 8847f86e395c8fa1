//! Configuration of a `docker` source.

use std::{collections::BTreeMap, path::PathBuf};

use model::{
    check::RunsOn,
    kind::{Check, FileContent, Key, KeyProblems, Metric, ValueType},
};
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::{inherited::NOT_BACK, network};

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub(crate) struct Declaration {
    pub(crate) socket: PathBuf,
    pub(crate) node: Option<String>,
    #[serde(flatten)]
    pub(crate) policy: Policy,
}

/// The user's choice of containers that must run, and of health rules.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Policy {
    pub(crate) required: Vec<String>,
    pub(crate) optional: Vec<String>,
    /// The switches, by the name of the rule's fault.
    rules: BTreeMap<String, bool>,
}

impl Policy {
    pub(crate) fn is_required(&self, name: &str) -> bool {
        self.required.iter().any(|required| required == name)
    }

    pub(crate) fn is_enabled(&self, rule: &str) -> bool {
        self.rules.get(rule) != Some(&false)
    }
}

const NAMES: ValueType = ValueType::List(200, &ValueType::Text(200));
const RULES: &[Key] = &[
    Key::new(NOT_BACK, ValueType::Bool, "A container has not come back after a reboot."),
    Key::new(network::RULE, ValueType::Bool, "A running container has lost its network."),
    Key::new("pids_usage_percent", ValueType::Bool, "A container is near its limit of processes."),
    Key::new("statistics", ValueType::Bool, "The statistics of one container cannot be read."),
];

impl Check for Declaration {
    const NAME: &'static str = "docker";
    const ABOUT: &'static str =
        "Discovers the containers of Docker or Podman and reports their health and usage.";
    const EXAMPLE: &'static str = "\
sources:
  - docker: { name: local, socket: /var/run/docker.sock }
";
    const KEYS: &'static [Key] = &[
        // The default is written into the declaration, so that an agent's list of sockets applies to it.
        Key::new(
            "socket",
            ValueType::File(FileContent::Runtime),
            "Unix socket of the API. Podman's is /run/podman/podman.sock.",
        )
        .defaults_to("/var/run/docker.sock"),
        kit::local::NODE,
        Key::new("required", NAMES, "Names of containers that are WARNING unless they run."),
        Key::new("optional", NAMES, "Names of containers that need not come back after a reboot."),
        Key::new("rules", ValueType::Object(RULES), "Health rules; `false` turns one off."),
        kit::source::MAX_RESOURCES,
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("containers", "", "Containers in any state."),
        Metric::new("containers_running", "", "Running containers."),
    ]);
    const IS_SOURCE: bool = true;
    const INHERITS_ON_AGENTS: bool = true;

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        // A value in the style of `DOCKER_HOST` would pass as a relative path.
        if document.get("socket").and_then(Value::as_str).is_some_and(|path| path.contains("://")) {
            let advice = "expected the path of a Unix socket, not a URL; \
                          for a daemon on another machine, run an agent there";
            found.add("socket", advice);
        }
    }

    fn runs(&self) -> RunsOn {
        self.node.clone().map_or(RunsOn::Anywhere, RunsOn::On)
    }
}
