//! Checks of a real file at given times. Each run has a new probe, as after a restart or a change of leader.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::Write,
    time::Duration,
};

use kit::{ProbeResult, descriptions};
use model::{
    Kinds, Metrics, Outcome,
    decode::Problems,
    kind::{Key, Kind, Table},
    spec::{Defaults, Origin, SpecDecoder},
};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::*;
use crate::probe::Reader;

const DESCRIPTIONS: [Kind; 1] = descriptions(&[KIND]);

pub(crate) fn allow(section: &Value) -> Allow {
    const KEYS: &[Key] = &[FILES, JOURNAL, JOURNAL_DIRECTORY, SYSLOG];
    let problems = Problems::default();
    let allow = Allow::decode(&Table::new(KEYS, section, "", &problems).unwrap());
    assert!(problems.into_vec().is_empty());
    allow
}

fn decode(keys: &Value) -> Result<ResourceSpec, String> {
    let decoder = SpecDecoder {
        kinds: Kinds::new(&DESCRIPTIONS),
        defaults: &Defaults::default(),
        origin: Origin::Config,
        node: "n1",
        region: None,
        secrets: &BTreeSet::new(),
    };
    let resource = json!({"type": "SERVICE", "name": "a", "interval": "1m", "failures": 2, "check": {"log": keys}});
    let problems = Problems::default();
    decoder
        .decode(&resource, "", None, &problems)
        .ok_or_else(|| format!("{:?}", problems.into_vec()))
}

/// A check that the node's own file declares, after its first run.
struct Fixture {
    directory: TempDir,
    logs: Arc<Logs>,
    keys: Value,
    minute: u64,
    metrics: Metrics,
}

impl Fixture {
    fn new(mut keys: Value) -> Self {
        let directory = tempfile::tempdir().unwrap();
        keys["files"] = json!([directory.path().join("a.log")]);
        let logs = Logs::open(directory.path());
        logs.configure(Allow::default(), OwnChecks::of(&[decode(&keys).unwrap()], "n1"));
        let mut fixture = Self { directory, logs, keys, minute: 0, metrics: Metrics::default() };
        fixture.expect("ERROR old\n", "Healthy");
        assert_eq!(fixture.metrics.get("matches_total"), Some(0.0));
        fixture
    }

    /// Appends lines, and returns the health and reason of a run one minute after the previous one.
    fn run(&mut self, lines: &str, purpose: Purpose) -> String {
        let path = self.directory.path().join("a.log");
        let mut file = File::options().create(true).append(true).open(path).unwrap();
        file.write_all(lines.as_bytes()).unwrap();
        self.minute += 1;
        let spec = decode(&self.keys).unwrap();
        let reader = Reader::new(Arc::clone(&self.logs), open(&spec.check).unwrap(), spec).unwrap();
        match reader.run(purpose, self.minute * 60_000, Duration::from_secs(3_600)) {
            ProbeResult::Missed { detail, .. } => format!("Unknown: {detail}"),
            ProbeResult::Concluded { outcome, metrics }
            | ProbeResult::Diagnosed { outcome, metrics, .. } => {
                self.metrics = metrics;
                match outcome {
                    Outcome::Passed { message } => format!("Healthy: {message}"),
                    Outcome::Failed { severity, reason } => format!("{severity:?}: {reason}"),
                }
            }
        }
    }

    #[track_caller]
    fn expect(&mut self, lines: &str, start: &str) -> String {
        let result = self.run(lines, Purpose::Health);
        assert!(result.starts_with(start), "minute {}: {result}", self.minute);
        result
    }
}

#[test]
fn enough_matches_fail_the_check_until_they_leave_the_window() {
    let mut check =
        Fixture::new(json!({"match": "ERROR", "ignore": "404", "min_matches": 2, "window": "5m"}));
    check.expect("ERROR a\nERROR 404\n", "Healthy");
    for lines in ["ERROR b\n", "", "", ""] {
        assert!(
            !check.expect(lines, "Critical: 2 matching lines in the last 5m").contains("ERROR")
        );
    }
    check.expect("", "Healthy");
    let counts = ["matches", "matches_total", "lines_total"].map(|name| check.metrics.get(name));
    assert_eq!(counts, [1.0, 2.0, 3.0].map(Some));
}

#[test]
fn colours_do_not_hide_a_match_and_a_repeated_message_counts_each_time() {
    let mut check = Fixture::new(json!({"match": r"\bERROR db"}));
    check.expect("\x1b[31mERROR\x1b[0m db\n", "Critical: 1 matching line ");
    check.expect("shop: message repeated 30 times: [ ERROR db]\n", "Critical: 31 matching");
}

#[test]
fn a_recovery_line_ends_only_the_matches_before_it() {
    let mut check = Fixture::new(json!({"match": "down", "recover": "up", "severity": "warning"}));
    check.expect("down\nup\ndown\n", "Warning: 1 matching line ");
    check.expect("up\n", "Healthy");
}

#[test]
fn a_missing_line_fails_the_check_after_one_window() {
    let mut check = Fixture::new(json!({"expect": "done", "window": "2m"}));
    check.expect("", "Healthy: waiting");
    check.expect("other\n", "Critical: the expected line has not appeared");
    check.expect("done\n", "Healthy");
    check.expect("", "Healthy");
    check.expect("", "Critical");
}

#[test]
fn matches_during_a_disconnection_fail_enough_later_results_to_alert() {
    let mut check = Fixture::new(json!({"match": "ERROR", "window": "1m"}));
    for lines in ["ERROR a\n", "", "ERROR b\n", "", "", "", ""] {
        check.run(lines, Purpose::Unattended);
    }
    for _ in 0..3 {
        check.expect("", "Critical: 2 matching lines before the last 1m");
    }
    check.expect("", "Healthy");
}

#[test]
fn a_quote_is_redacted_also_by_a_later_pattern_and_a_later_ignore_ends_the_alarm() {
    let mut check = Fixture::new(json!({"match": "ERROR", "quote": true, "following_lines": 1}));
    let reason = check.expect("ERROR ann token=abc\n  at main\n  at start\n", "Critical");
    assert!(reason.ends_with("a.log: ERROR ann token=*** | at main"), "{reason}");
    check.keys["redact"] = json!("ann");
    assert!(check.expect("", "Critical").contains("ERROR *** token"));
    check.keys["ignore"] = json!("ann");
    check.expect("", "Healthy");
}

#[test]
fn a_test_needs_an_allow_entry_and_consumes_nothing() {
    let mut check = Fixture::new(json!({"match": "ERROR"}));
    assert!(
        check.run("ERROR new\n", Purpose::Test).starts_with("Unknown: the node does not allow")
    );
    check.logs.configure(allow(&json!({"files": [check.directory.path()]})), OwnChecks::default());
    assert!(check.run("", Purpose::Test).starts_with("Healthy: 2 matching lines among the last 2"));
    check.expect("", "Critical: 1 matching line ");
}

#[test]
fn a_declared_resource_may_read_only_its_declared_input() {
    let mut check = Fixture::new(json!({"match": "ERROR"}));
    check.keys["files"] = json!([check.directory.path().join("*")]);
    check.expect("ERROR\n", "Unknown: the node does not allow");
}

#[test]
fn a_damaged_or_unwritable_state_is_never_healthy() {
    let mut check = Fixture::new(json!({"match": "ERROR"}));
    let state = fs::read_dir(&check.logs.store.directory).unwrap().next().unwrap().unwrap().path();
    fs::write(&state, "{").unwrap();
    check.expect("", "Warning: the stored position was damaged");
    fs::create_dir(state.with_extension("tmp")).unwrap();
    check.expect("fine\n", "Unknown: cannot store");
    check.expect("ERROR\n", "Critical: 1 matching line ");
    check.expect("", "Critical: 1 matching line ");
}

#[test]
fn mistakes_in_a_declaration_are_explained() {
    for (keys, expected) in [
        (json!({"match": "a"}), "exactly one of"),
        (json!({"files": ["/a"]}), "set `match` or `expect`"),
        (json!({"files": ["/a/../b"], "match": "a"}), "absolute path"),
        (json!({"files": ["/a"], "match": "("}), "unclosed group"),
        (json!({"files": ["/a"], "match": "a", "ignore": "b|"}), "matches every line"),
        (json!({"journal": ["kernel", "a"], "match": "a"}), "cannot be combined"),
        (json!({"syslog": ["192.0.2.300"], "match": "a"}), "expected an IP address"),
    ] {
        let problems = decode(&keys).unwrap_err();
        assert!(problems.contains(expected), "{problems}");
    }
}
