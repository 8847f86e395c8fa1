//! Configuration keys and metrics of `process` checks.

use model::{
    check::RunsOn,
    kind::{Absent, Check, Key, KeyProblems, Metric, ValueType},
};
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::machine::runs_on;

const COUNT: ValueType = ValueType::Integer(0, 1_000_000);

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub(super) struct ProcessCheck {
    pub(super) name: Option<String>,
    pub(super) executable: Option<String>,
    pub(super) user: Option<String>,
    pub(super) min: Option<usize>,
    pub(super) max: Option<usize>,
    pub(super) node: Option<String>,
}

impl Check for ProcessCheck {
    const NAME: &'static str = "process";
    const ABOUT: &'static str =
        "The number of processes of a program on the host of a node or agent.";
    const EXAMPLE: &'static str = "\
resources:
  - type: SERVICE
    name: workers
    check: { process: { name: gunicorn, user: www-data, min: 4, max: 20 } }
";
    const KEYS: &'static [Key] = &[
        Key::new(
            "name",
            ValueType::Text(255),
            "The name of the program or script, without a directory.",
        ),
        Key::new(
            "executable",
            ValueType::Text(1_000),
            "The absolute path of the program, without symbolic links. Replaces `name`.",
        ),
        Key::new("user", ValueType::Text(100), "Counts only the processes of this user."),
        Key::new("min", COUNT, "Fewer processes are critical.").or(Absent::Implied("1")),
        Key::new("max", COUNT, "More processes are a warning."),
        Key::new("node", ValueType::Text(100), "The node whose host runs the processes.")
            .or(Absent::ThisNode),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("processes", "", "Number of matching processes."),
        Metric::new("memory_used_bytes", "bytes", "Sum of their resident memory."),
        Metric::new("threads", "", "Sum of their threads."),
    ]);

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        let text = |key: &str| document.get(key).and_then(Value::as_str);
        if document.contains_key("name") == document.contains_key("executable") {
            found.add("name", "set either `name` or `executable`");
        }
        if text("name").is_some_and(|name| name.starts_with('/')) {
            found.add("name", "is a path; use `executable`");
        }
        if text("executable").is_some_and(|path| !path.starts_with('/')) {
            found.add("executable", "expected an absolute path; or use `name`");
        }
        let min = document.get("min").map_or(Some(1), Value::as_u64);
        if let (Some(min), Some(max)) = (min, document.get("max").and_then(Value::as_u64))
            && max < min
        {
            found.add("max", format!("is less than `min`, which is {min}"));
        }
    }

    fn runs(&self) -> RunsOn {
        runs_on(self.node.as_deref())
    }

    fn is_repeatable(&self) -> bool {
        true
    }
}
