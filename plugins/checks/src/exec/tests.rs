//! Tests with programs that succeed, fail or hang. A shell script acts as the plugin.

mod plugins;

use std::{path::Path, time::Duration};

use kit::{Probes, Shared};
use model::{CheckSpec, Severity, check::RunsOn, spec::Origin};
use rustix::process::{Pid, getpid, getuid, set_child_subreaper, test_kill_process};
use serde_json::{Map, json};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use super::*;
use crate::testing::{miss, shared, spec};

const TEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Builds a probe on a node whose only command, `program`, is `entry`.
fn probe_of(command: &str, entry: Value, args: &[&str]) -> Arc<dyn Probe> {
    let commands = Map::from_iter([("program".to_owned(), entry)]);
    let shared = Shared { sections: [("commands", commands)].into(), ..shared() };
    let document = json!({"command": command, "args": args});
    let mut spec = spec(&json!({"push": {"ttl": "1m"}}));
    spec.check = CheckSpec::new("exec", &document, RunsOn::Anywhere);
    Probes::new(shared, &[KIND]).build(&spec, Origin::Api)
}

fn probe(entry: Value, args: &[&str]) -> Arc<dyn Probe> {
    probe_of("program", entry, args)
}

async fn run(entry: Value, args: &[&str], time: Duration) -> ProbeResult {
    probe(entry, args).run(Instant::now() + time).await
}

/// Runs a shell script as the plugin and returns the probe result.
async fn sh(script: &str, time: Duration) -> ProbeResult {
    run(json!({"path": "/bin/sh"}), &["-c", script], time).await
}

/// Waits for a program to write a PID to `file`, and returns the PID.
async fn process(file: &Path) -> Pid {
    let written = async {
        loop {
            let id = std::fs::read_to_string(file).unwrap_or_default();
            if let Some(id) = id.strip_suffix('\n') {
                return Pid::from_raw(id.parse().unwrap()).unwrap();
            }
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TEST_TIMEOUT, written).await.expect("the program starts")
}

/// Waits until a process has exited and been reaped.
async fn gone(process: Pid) {
    let gone = async {
        while test_kill_process(process).is_ok() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TEST_TIMEOUT, gone).await.expect("the process is reaped");
}

/// Makes this process a subreaper, like PID 1 in a container.
fn become_subreaper() -> TempDir {
    set_child_subreaper(Some(getpid())).unwrap();
    tempfile::tempdir().unwrap()
}

#[tokio::test]
async fn semantics_4_only_warning_and_critical_are_the_targets_failures() {
    let failed = |severity, reason: &str| Outcome::Failed { severity, reason: reason.to_owned() };
    for (script, expected) in [
        ("echo 'OK - all is well | a=1'", Outcome::Passed { message: "all is well".to_owned() }),
        ("true", Outcome::passed()),
        ("echo 'DISK WARNING - full'; exit 1", failed(Severity::Warning, "DISK WARNING - full")),
        ("echo 'CRITICAL: no answer'; exit 2", failed(Severity::Critical, "no answer")),
        ("echo 'no route' >&2; exit 2", failed(Severity::Critical, "no route")),
        ("exit 2", failed(Severity::Critical, "the plugin printed no output")),
    ] {
        let ProbeResult::Concluded { outcome, metrics } = sh(script, TEST_TIMEOUT).await else {
            panic!("{script}")
        };
        assert_eq!(outcome, expected);
        assert!(metrics.get("duration_ms").is_some());
        assert_eq!(metrics.get("a"), script.contains("a=1").then_some(1.0));
    }
    for (script, expected) in [
        ("echo 'UNKNOWN - no such option'; exit 3", "sh returned UNKNOWN: no such option"),
        ("echo lost; exit 127", "sh terminated (exit status: 127): lost"),
        ("echo half; kill -9 $$", "sh terminated (signal: 9 (SIGKILL)): half"),
    ] {
        assert_eq!(miss(sh(script, TEST_TIMEOUT).await), (Miss::Crashed, expected.to_owned()));
    }
}

#[tokio::test]
async fn only_a_plugin_that_fails_has_faults_for_its_labels() {
    for (status, expected) in [(0, &[][..]), (2, &[Some("/"), Some("/srv")][..])] {
        let script = format!("echo 'DISK | /=97%;80;90 /srv=91%;80;90'; exit {status}");
        let result = sh(&script, TEST_TIMEOUT).await;
        let faults = &result.measured().unwrap().1.facts().faults;
        let subjects: Vec<_> = faults.iter().map(model::observation::Fault::subject).collect();
        assert_eq!(subjects, expected);
    }
}

#[tokio::test]
async fn program_and_its_children_are_killed_at_the_deadline() {
    let dir = become_subreaper();
    let [parent, child, apart] = ["parent", "child", "apart"].map(|name| dir.path().join(name));
    // The last one leaves the group.
    let script = format!(
        "sleep 60 & echo $! >{}; setsid sleep 60 & echo $! >{}; echo $$ >{}; wait",
        child.display(),
        apart.display(),
        parent.display()
    );
    let (reason, detail) = miss(sh(&script, Duration::from_secs(2)).await);
    assert!(reason == Miss::Crashed && detail.starts_with("sh did not finish in time"), "{detail}");
    for process in [parent, child, apart] {
        gone(self::process(&process).await).await;
    }
}

#[tokio::test]
async fn cancelled_check_leaves_no_processes() {
    let dir = become_subreaper();
    let file = dir.path().join("child");
    let script = format!("sleep 60 & echo $! >{}; wait", file.display());
    let probe = probe(json!({"path": "/bin/sh"}), &["-c", &script]);
    let child = tokio::select! {
        found = probe.run(Instant::now() + TEST_TIMEOUT) => panic!("{found:?}"),
        child = process(&file) => child,
    };
    gone(child).await;
    let next = probe.run(Instant::now() + Duration::from_secs(1)).await;
    assert!(miss(next).1.contains("did not finish in time"), "it can run again");
}

#[tokio::test]
async fn child_that_keeps_stdout_open_does_not_delay_the_check() {
    let dir = become_subreaper();
    let file = dir.path().join("child");
    let script = format!("sleep 60 & echo $! >{}; echo well", file.display());
    let found = timeout(TEST_TIMEOUT, sh(&script, TEST_TIMEOUT * 2)).await.expect("it ends");
    assert!(
        matches!(found, ProbeResult::Concluded { outcome: Outcome::Passed { message }, .. } if message == "well")
    );
    gone(process(&file).await).await;
}

#[tokio::test]
async fn program_with_endless_output_is_killed() {
    for script in ["yes", "yes >&2"] {
        let found = timeout(TEST_TIMEOUT, sh(script, TEST_TIMEOUT * 2))
            .await
            .expect("it is killed before the deadline");
        let (reason, detail) = miss(found);
        assert!(reason == Miss::Crashed && detail.contains("256 KiB"), "{detail}");
    }
}

#[tokio::test]
async fn program_gets_verbatim_arguments_and_a_minimal_environment() {
    let words = ["-c", "cat; printf '%s\n' \"$0\"", "$(id) 'a  b' ; *"];
    let ProbeResult::Concluded { outcome, .. } =
        run(json!({"path": "sh"}), &words, TEST_TIMEOUT).await
    else {
        panic!()
    };
    assert_eq!(outcome, Outcome::Passed { message: "$(id) 'a  b' ; *".to_owned() });
    let ProbeResult::Concluded { outcome, .. } =
        run(json!({"path": "env"}), &[], TEST_TIMEOUT).await
    else {
        panic!()
    };
    let Outcome::Passed { message } = outcome else { panic!() };
    let mut names: Vec<_> =
        message.split("; ").map(|line| line.split('=').next().unwrap()).collect();
    names.sort_unstable();
    assert_eq!(names, ["HOME", "LC_ALL", "PATH"]);
}

#[tokio::test]
async fn running_as_another_user_requires_root() {
    let user = if getuid().is_root() { "nobody" } else { "root" };
    let entry = json!({"path": "/bin/sh", "user": user});
    let found = run(entry, &["-c", "id -un; id -G | wc -w; echo $HOME"], TEST_TIMEOUT).await;
    if let ProbeResult::Concluded { outcome: Outcome::Passed { message }, .. } = &found {
        assert!(message.starts_with("nobody; 1; /"), "{message}");
    } else {
        assert!(!getuid().is_root());
        assert_eq!(miss(found).0, Miss::Permission);
    }
}

#[tokio::test]
async fn program_that_cannot_be_run_is_a_miss_with_a_reason() {
    for (entry, reason, word) in [
        (json!({"path": "check_nothing"}), Miss::NoProber, "there is no check_nothing"),
        (json!({"path": "/no/such/check"}), Miss::NoProber, "there is no /no/such/check"),
        (json!({"path": "/bin/sh", "user": "no such user"}), Miss::NoProber, "has no user"),
        (json!({"path": "/etc/passwd"}), Miss::Permission, "/etc/passwd"),
    ] {
        let (found, detail) = miss(run(entry, &[], TEST_TIMEOUT).await);
        assert!(found == reason && detail.contains(word), "{found}: {detail}");
    }
    let probe = probe_of("another", json!({"path": "/bin/sh"}), &[]);
    let (found, detail) = miss(probe.run(Instant::now() + TEST_TIMEOUT).await);
    assert_eq!(found, Miss::NoProber);
    assert_eq!(detail, "the `commands:` map of this node has no `another`");
}
