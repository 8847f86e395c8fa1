//! Tests with programs that succeed, fail or hang. A shell script acts as the plugin.

mod plugins;

use std::{path::Path, time::Duration};

use kit::{Probes, Shared};
use model::{CheckSpec, Severity, check::Runs, spec::Origin};
use rustix::process::{Pid, getpid, getuid, set_child_subreaper, test_kill_process};
use serde_json::{Map, json};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use super::*;
use crate::testing::{miss, shared, spec};

const PATIENCE: Duration = Duration::from_secs(20);

/// Builds a probe on a node whose only command, `program`, is `entry`.
fn probe_of(command: &str, entry: Value, args: &[&str]) -> Arc<dyn Probe> {
    let commands = Map::from_iter([("program".to_owned(), entry)]);
    let shared = Shared { sections: [("commands", commands)].into(), ..shared() };
    let document = json!({"command": command, "args": args});
    let mut spec = spec(&json!({"push": {"ttl": "1m"}}));
    spec.check = CheckSpec::new("exec", &document, Runs::Anywhere);
    Probes::new(shared, &[KIND]).build(&spec, Origin::Api)
}

fn probe(entry: Value, args: &[&str]) -> Arc<dyn Probe> {
    probe_of("program", entry, args)
}

async fn run(entry: Value, args: &[&str], time: Duration) -> Finding {
    probe(entry, args).run(Instant::now() + time).await
}

/// Runs a shell script as the plugin and returns the probe result.
async fn sh(script: &str, time: Duration) -> Finding {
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
    timeout(PATIENCE, written).await.expect("the program starts")
}

/// Waits until a process has exited and been reaped.
async fn gone(process: Pid) {
    let gone = async {
        while test_kill_process(process).is_ok() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(PATIENCE, gone).await.expect("the process is reaped");
}

/// Makes this process a subreaper, like PID 1 in a container.
fn inherit() -> TempDir {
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
        let Finding::Concluded { outcome, metrics } = sh(script, PATIENCE).await else {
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
        assert_eq!(miss(sh(script, PATIENCE).await), (Miss::Crashed, expected.to_owned()));
    }
}

#[tokio::test]
async fn at_the_deadline_the_program_and_its_children_are_ended() {
    let folder = inherit();
    let [parent, child, apart] = ["parent", "child", "apart"].map(|name| folder.path().join(name));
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
async fn a_check_that_nobody_awaits_any_more_leaves_nothing_behind() {
    let folder = inherit();
    let file = folder.path().join("child");
    let script = format!("sleep 60 & echo $! >{}; wait", file.display());
    let probe = probe(json!({"path": "/bin/sh"}), &["-c", &script]);
    let child = tokio::select! {
        found = probe.run(Instant::now() + PATIENCE) => panic!("{found:?}"),
        child = process(&file) => child,
    };
    gone(child).await;
    let next = probe.run(Instant::now() + Duration::from_secs(1)).await;
    assert!(miss(next).1.contains("did not finish in time"), "it can run again");
}

#[tokio::test]
async fn a_child_that_holds_the_output_open_delays_nobody() {
    let folder = inherit();
    let file = folder.path().join("child");
    let script = format!("sleep 60 & echo $! >{}; echo well", file.display());
    let found = timeout(PATIENCE, sh(&script, PATIENCE * 2)).await.expect("it ends");
    assert!(
        matches!(found, Finding::Concluded { outcome: Outcome::Passed { message }, .. } if message == "well")
    );
    gone(process(&file).await).await;
}

#[tokio::test]
async fn endless_output_ends_a_program() {
    for script in ["yes", "yes >&2"] {
        let found = timeout(PATIENCE, sh(script, PATIENCE * 2))
            .await
            .expect("it is killed before the deadline");
        let (reason, detail) = miss(found);
        assert!(reason == Miss::Crashed && detail.contains("256 KiB"), "{detail}");
    }
}

#[tokio::test]
async fn a_program_gets_its_arguments_as_they_are_and_plain_surroundings() {
    let words = ["-c", "cat; printf '%s\n' \"$0\"", "$(id) 'a  b' ; *"];
    let Finding::Concluded { outcome, .. } = run(json!({"path": "sh"}), &words, PATIENCE).await
    else {
        panic!()
    };
    assert_eq!(outcome, Outcome::Passed { message: "$(id) 'a  b' ; *".to_owned() });
    let Finding::Concluded { outcome, .. } = run(json!({"path": "env"}), &[], PATIENCE).await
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
async fn another_user_is_for_nodes_of_root() {
    let user = if getuid().is_root() { "nobody" } else { "root" };
    let entry = json!({"path": "/bin/sh", "user": user});
    let found = run(entry, &["-c", "id -un; id -G | wc -w; echo $HOME"], PATIENCE).await;
    if let Finding::Concluded { outcome: Outcome::Passed { message }, .. } = &found {
        assert!(message.starts_with("nobody; 1; /"), "{message}");
    } else {
        assert!(!getuid().is_root());
        assert_eq!(miss(found).0, Miss::Permission);
    }
}

#[tokio::test]
async fn what_cannot_be_run_here_says_so() {
    for (entry, reason, word) in [
        (json!({"path": "check_nothing"}), Miss::NoProber, "there is no check_nothing"),
        (json!({"path": "/no/such/check"}), Miss::NoProber, "there is no /no/such/check"),
        (json!({"path": "/bin/sh", "user": "no such user"}), Miss::NoProber, "has no user"),
        (json!({"path": "/etc/passwd"}), Miss::Permission, "/etc/passwd"),
    ] {
        let (found, detail) = miss(run(entry, &[], PATIENCE).await);
        assert!(found == reason && detail.contains(word), "{found}: {detail}");
    }
    let probe = probe_of("another", json!({"path": "/bin/sh"}), &[]);
    let (found, detail) = miss(probe.run(Instant::now() + PATIENCE).await);
    assert_eq!(found, Miss::NoProber);
    assert_eq!(detail, "the `commands:` map of this node has no `another`");
}
