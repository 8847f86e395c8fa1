//! Configuration keys and metrics of `systemd` checks.

use model::{
    check::RunsOn,
    decode::text,
    kind::{Absent, Check, CustomType, Key, Metric, ValueType},
};
use serde::Deserialize;
use serde_json::json;

use crate::machine::runs_on;

/// systemd's limit for the name of a unit, in bytes.
const MAX_UNIT_BYTES: usize = 255;

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub(super) struct SystemdCheck {
    pub(super) unit: String,
    pub(super) user: Option<String>,
    #[serde(default)]
    pub(super) allow_stopped: bool,
    pub(super) node: Option<String>,
}

impl Check for SystemdCheck {
    const NAME: &'static str = "systemd";
    const ABOUT: &'static str = "A systemd unit on the host of a node or agent.";
    const EXAMPLE: &'static str = "\
resources:
  - type: SERVICE
    name: nginx
    check: { systemd: { unit: nginx.service } }
";
    const KEYS: &'static [Key] = &[
        Key::new("unit", ValueType::Custom(&UNIT), "The unit. A name without a dot is a service.")
            .required(),
        Key::new(
            "user",
            ValueType::Text(100),
            "The user whose service manager has the unit; defaults to the system's manager.",
        ),
        Key::new(
            "allow_stopped",
            ValueType::Bool,
            "Pass a stopped unit, even if nothing will start it.",
        )
        .or(Absent::Implied("false")),
        Key::new("node", ValueType::Text(100), "The node whose host has the unit.")
            .or(Absent::ThisNode),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("restarts", "", "Automatic restarts in the last 10 minutes."),
        Metric::new(
            "memory_used_bytes",
            "bytes",
            "Memory of the unit, if systemd accounts for it.",
        ),
        Metric::new("tasks", "", "Processes and threads of the unit."),
    ]);

    fn runs(&self) -> RunsOn {
        runs_on(self.node.as_deref())
    }

    fn is_repeatable(&self) -> bool {
        true
    }
}

/// Accepts the characters of systemd.unit(5), which exclude paths and patterns.
pub(super) fn validate_unit(unit: &str) -> Result<(), String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || ":_.@\\-".contains(c);
    let message = "expected the name of one unit, such as `nginx.service`";
    unit.chars().all(is_allowed).then_some(()).ok_or_else(|| message.to_owned())
}

const UNIT: CustomType = CustomType {
    read: |value| {
        let unit = text(MAX_UNIT_BYTES)(value)?;
        validate_unit(&unit).map(|()| unit.into())
    },
    schema: || json!({"type": "string", "pattern": r"^[A-Za-z0-9:_.@\\-]+$", "maxLength": MAX_UNIT_BYTES}),
};
