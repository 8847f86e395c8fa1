//! The health rules of a container.
//!
//! Invariant: a container that was stopped on purpose is in MAINTENANCE; any other exit with an error is CRITICAL.

use std::collections::BTreeMap;

use model::{
    HealthStatus, Millis, WallTime,
    facts::RunState,
    observation::{Fault, SourceObservation},
};

use crate::{
    container::{Container, History, MAX_RESTARTS, StatsFailure},
    inherited::{LastState, NOT_BACK},
    network,
    runs::Runs,
    wire::Status,
};

const fn minutes(minutes: u64) -> Millis {
    Millis::from_secs(60 * minutes)
}

const AT_ONCE: Millis = Millis(0);
/// The delay before an exit counts. The `stop` or `destroy` event that explains it comes after the exit.
const EXIT_DELAY: Millis = Millis::from_secs(5);
/// The number of restarts within a window for WARNING.
const FEW_RESTARTS: (usize, Millis) = (3, minutes(10));
/// The same for CRITICAL. Docker's backoff allows about one restart per minute.
const MANY_RESTARTS: (usize, Millis) = (MAX_RESTARTS, CRASH_WINDOW);
/// The time for which a crash is retained.
pub(crate) const CRASH_WINDOW: Millis = minutes(15);
/// The time that a watchdog may take to start an unhealthy container that it has stopped.
const RESTART_DELAY: Millis = Millis::from_secs(30);
/// The reason of a container that was stopped on purpose.
const STOPPED: &str = "stopped";
const OUT_OF_MEMORY_WINDOW: Millis = minutes(60);
/// The share of the memory limit, and the time above it, for WARNING.
const HIGH_MEMORY: (f64, Millis) = (90.0, minutes(1));
/// The share of throttled CPU periods, and the time above it, for WARNING.
const THROTTLED: (f64, Millis) = (25.0, minutes(15));
/// The share of the limit of processes and threads, and the time above it, for WARNING.
const MANY_PIDS: (f64, Millis) = (90.0, Millis::from_secs(30));
/// Maximum characters quoted from a health check.
const MAX_OUTPUT_CHARS: usize = 200;
/// The exit codes after SIGINT, SIGKILL and SIGTERM.
const INTERRUPTED: i64 = 130;
const KILLED: i64 = 137;
const TERMINATED: i64 = 143;
/// The time without statistics for WARNING.
const NO_STATS_DELAY: Millis = minutes(5);

/// The inputs of the rules.
pub(crate) struct Rules<'a> {
    pub(crate) container: &'a Container,
    /// All containers of the daemon, by id.
    pub(crate) all: &'a BTreeMap<String, Container>,
    pub(crate) history: History,
    pub(crate) runs: Option<&'a Runs>,
    /// Its state before the last gap in the watch, and the time of that state.
    pub(crate) inherited: Option<(WallTime, LastState)>,
    /// The time since which no event has been missed, if events are available.
    pub(crate) subscribed_at: Option<WallTime>,
    pub(crate) is_podman: bool,
    pub(crate) now: WallTime,
}

impl Rules<'_> {
    pub(crate) fn evaluate(&self) -> SourceObservation {
        let mut observation = self.observe();
        observation.metrics.facts_mut().run_state = self.run_state();
        observation
    }

    fn run_state(&self) -> Option<RunState> {
        match self.status() {
            Status::Unknown => None,
            Status::Running => Some(RunState::Running),
            Status::Exited if self.awaits_restart() => Some(RunState::NotReady),
            Status::Restarting | Status::Paused => Some(RunState::NotReady),
            Status::Created
            | Status::Stopping
            | Status::Exited
            | Status::Removing
            | Status::Dead => Some(RunState::Stopped),
        }
    }

    fn observe(&self) -> SourceObservation {
        let container = self.container;
        let mut observation = match (self.status(), &container.error) {
            (_, Some(error)) if container.removed_at.is_none() => {
                return unknown(&format!("cannot inspect the container: {error}"));
            }
            (Status::Unknown, _) => return unknown("the daemon reports an unknown state"),
            (Status::Removing, _) => return inactive("removed"),
            (Status::Paused, _) => return inactive("paused"),
            (Status::Stopping, _) => return inactive(STOPPED),
            (Status::Exited, _) if self.awaits_restart() => {
                SourceObservation::healthy("restarting")
            }
            (Status::Exited | Status::Created, _) if self.is_not_back() => warning(
                NOT_BACK,
                "not running since its machine, daemon or monitor was down; start or remove it",
            ),
            (Status::Exited, _) if self.was_stopped() => return inactive(STOPPED),
            (Status::Created, _) => match container.inspected.state.error.as_str() {
                "" => return inactive("created, but not started"),
                error => failed("start", format!("failed to start: {error}")),
            },
            (Status::Dead, _) => failed("exit", "dead: the daemon could not remove it".to_owned()),
            (Status::Exited, _) => self.exited(),
            (Status::Restarting, _) => SourceObservation::healthy("restarting"),
            (Status::Running, _) => self.running(),
        };
        observation.faults.extend(self.crash_loop().into_iter().chain(self.out_of_memory()));
        if self.out_of_memory().is_some() {
            observation.metrics.set("oom_killed", 1.0);
        }
        #[expect(clippy::cast_precision_loss, reason = "the count is far below 2^53")]
        observation.metrics.set("restarts", container.inspected.restart_count as f64);
        observation
    }

    /// Returns true if it has exited by itself without an error.
    pub(crate) fn has_completed(&self) -> bool {
        self.status() == Status::Exited
            && self.exit_code() == 0
            && !self.was_stopped()
            && !self.is_not_back()
    }

    /// Returns true if it was running before a gap in the watch, and neither an event nor an error explains its exit.
    pub(crate) fn is_not_back(&self) -> bool {
        let state = &self.container.inspected.state;
        // A restart policy is no evidence of a stop on purpose: daemons do fail to start such containers at boot.
        let is_shutdown = self.always_restarts()
            || matches!(state.exit_code, 0 | INTERRUPTED | KILLED | TERMINATED);
        match self.last_state() {
            _ if state.oom_killed || !state.error.is_empty() => false,
            Some(LastState::NotBack) => true,
            // No person can stop it while the daemon is down, but Docker does when it starts after a crash.
            Some(LastState::Running) if self.is_in_last_run(self.history.stopped_at) => {
                self.history.is_cut_off
            }
            Some(LastState::Running) => is_shutdown && self.exit_event().is_none(),
            Some(LastState::Stopped | LastState::Crashed) | None => false,
        }
    }

    fn last_state(&self) -> Option<LastState> {
        self.inherited.filter(|(at, _)| self.is_in_last_run(Some(*at))).map(|(_, state)| state)
    }

    fn always_restarts(&self) -> bool {
        matches!(self.container.restart_policy(), Some("always" | "unless-stopped"))
    }

    /// Returns true if its last run has crashed or became unhealthy. `rm --force` also ends a run with a signal.
    pub(crate) fn has_failed(&self) -> bool {
        let has_crashed = match self.exit_code() {
            0 => false,
            KILLED | TERMINATED => self.is_in_last_run(self.history.out_of_memory_at),
            _ => true,
        };
        has_crashed && !self.was_stopped() || self.was_unhealthy()
    }

    fn was_unhealthy(&self) -> bool {
        self.history.unhealthy.is_some_and(|(at, is_so)| is_so && self.is_in_last_run(Some(at)))
    }

    /// MAINTENANCE between two runs would resolve the alert of the crash loop.
    fn awaits_restart(&self) -> bool {
        let finished_at = self.container.inspected.state.finished_at;
        finished_at.is_some_and(|at| self.now.since(at) < RESTART_DELAY)
            && self.was_unhealthy()
            && self.crash_loop().is_some()
    }

    /// With `--rm`, a removal is only the consequence of an exit.
    fn status(&self) -> Status {
        let container = self.container;
        let is_removed = container.removed_at.is_some() || container.status() == Status::Removing;
        match (is_removed, container.inspected.host_config.auto_remove) {
            (false, _) => container.status(),
            (true, true) if self.exit_code() != 0 => Status::Exited,
            (true, _) => Status::Removing,
        }
    }

    fn is_in_last_run(&self, event: Option<WallTime>) -> bool {
        event.is_some() && event >= self.container.inspected.state.started_at
    }

    fn exit_event(&self) -> Option<i64> {
        self.history.exit.filter(|(at, _)| self.is_in_last_run(Some(*at))).map(|(_, code)| code)
    }

    fn exit_code(&self) -> i64 {
        let inspected = self.container.inspected.state.exit_code;
        if inspected == 0 { self.exit_event().unwrap_or(0) } else { inspected }
    }

    /// A stop and a kill can give the same exit code, so only events tell them apart.
    fn was_stopped(&self) -> bool {
        let (state, code) = (&self.container.inspected.state, self.exit_code());
        if self.is_in_last_run(self.history.stopped_at) || code == INTERRUPTED {
            return true;
        }
        let was_killed = state.oom_killed || self.is_in_last_run(self.history.killed_at);
        let is_unobserved = self.exit_event().is_none()
            && state.finished_at.is_some_and(|end| self.subscribed_at.is_none_or(|at| end < at));
        // The daemon would have restarted such a container after any other exit.
        let always_restarts = self.always_restarts();
        match self.last_state() {
            Some(LastState::Stopped) if is_unobserved => return true,
            Some(LastState::Crashed) if is_unobserved => return false,
            _ if is_unobserved && always_restarts => return state.error.is_empty(),
            _ => {}
        }
        // Podman 4 often omits the `stop` event.
        let is_unreported = self.is_podman && (code == TERMINATED || always_restarts);
        matches!(code, KILLED | TERMINATED) && !was_killed && (is_unobserved || is_unreported)
    }

    fn exited(&self) -> SourceObservation {
        let state = &self.container.inspected.state;
        let cause = match self.exit_code() {
            0 if state.error.is_empty() => return SourceObservation::healthy("exited with code 0"),
            _ if state.oom_killed => ": out of memory".to_owned(),
            _ if !state.error.is_empty() => format!(": {}", state.error),
            KILLED => " (SIGKILL)".to_owned(),
            TERMINATED => " (SIGTERM)".to_owned(),
            _ => String::new(),
        };
        let mut observation =
            failed("exit", format!("exited with code {}{cause}", self.exit_code()));
        // It would otherwise recover, and the container would be HEALTHY until the exit counts.
        let unhealthy = || Fault::new("unhealthy", "the health check failed").unmeasured();
        observation.faults.extend(self.was_unhealthy().then(unhealthy));
        observation
    }

    fn running(&self) -> SourceObservation {
        let health = &self.container.inspected.state.health;
        let mut observation = SourceObservation::healthy(match health.status.as_str() {
            "starting" => "running; the health check has not passed yet",
            _ => "running",
        });
        // After a pause, Docker reports `unhealthy` until the next check, although none has failed.
        if health.status == "unhealthy" && health.failing_streak > 0 {
            let output =
                health.log.last().map_or_else(String::new, |run| match run.output.trim() {
                    "" => format!(" with code {}", run.exit_code),
                    text => {
                        format!(": {}", text.chars().take(MAX_OUTPUT_CHARS).collect::<String>())
                    }
                });
            let reason = format!("the health check failed{output}");
            observation.faults.push(Fault::new("unhealthy", reason).critical(AT_ONCE));
        }
        if let Some(usage) = &self.container.usage {
            observation.metrics = usage.metrics.clone();
        }
        // The page cache alone fills any limit, so the rule needs a usage without it.
        let cache = self.container.usage.as_ref().and_then(|usage| usage.stats.inactive_cache());
        let has_limit = self.container.inspected.host_config.memory > 0.0 && cache.is_some();
        let above = |metric, (limit, hold): (f64, Millis), what: &str| {
            let value = observation.metrics.get(metric).filter(|value| *value >= limit)?;
            let fault = Fault::new(metric, format!("{limit} % or more of {what}")).warning(hold);
            Some(fault.measuring(value, Some(limit)))
        };
        let memory = above("memory_usage_percent", HIGH_MEMORY, "the memory limit is in use");
        let cpu = above("cpu_throttled_percent", THROTTLED, "CPU periods are throttled");
        let pids = above("pids_usage_percent", MANY_PIDS, "the process limit is in use");
        observation.faults.extend(memory.filter(|_| has_limit).into_iter().chain(cpu).chain(pids));
        // Podman lists no networks for its rootless modes.
        if !self.is_podman {
            observation.faults.extend(network::fault(self.container, self.all));
        }
        observation.faults.extend(self.unmeasured());
        observation
    }

    /// Names the usage that the daemon does not report.
    fn unmeasured(&self) -> Vec<Fault> {
        let container = self.container;
        let mut faults = Vec::new();
        if container.stats_failure == Some(StatsFailure::Container) {
            let reason = "the daemon returns statistics for other containers, but not for this one";
            faults.push(Fault::new("statistics", reason).warning(NO_STATS_DELAY));
        }
        if container.stats_failure.is_some() {
            faults.push(Fault::not_monitored("usage: the daemon returns no statistics"));
        }
        let Some(usage) = &container.usage else { return faults };
        if usage.stats.cpu_seconds().is_none() {
            faults.push(Fault::not_monitored("CPU: the daemon reports no usage"));
        }
        if usage.stats.working_set().is_none() {
            faults.push(Fault::not_monitored("memory: the daemon reports no usage"));
        } else if container.inspected.host_config.memory > 0.0
            && usage.stats.inactive_cache().is_none()
        {
            faults.push(Fault::not_monitored("memory limit: the usage includes the page cache"));
        }
        faults
    }

    /// A container in a crash loop is often seen running, so the rule counts restarts.
    pub(crate) fn crash_loop(&self) -> Option<Fault> {
        let reached = |(count, window): (usize, Millis), status| {
            let external = self.runs.into_iter().flat_map(|runs| &runs.restarts);
            let all = self.container.restarts.iter().chain(external);
            let recent = all.filter(|at| self.now.since(**at) < window);
            let code = self.history.exit.map(|(_, code)| format!("; last exit code {code}"));
            let reason = format!("crash loop: {count} or more restarts in {window}");
            let fault = Fault::new("restarts", reason + &code.unwrap_or_default());
            (recent.count() >= count).then(|| fault.then(AT_ONCE, status))
        };
        reached(MANY_RESTARTS, HealthStatus::Critical)
            .or_else(|| reached(FEW_RESTARTS, HealthStatus::Warning))
    }

    /// The container continues to run if the kernel kills a process other than its first.
    fn out_of_memory(&self) -> Option<Fault> {
        let is_recent = self.now.since(self.history.out_of_memory_at?) < OUT_OF_MEMORY_WINDOW;
        let reason = "a process was killed in the last hour: out of memory";
        is_recent.then(|| Fault::new("oom", reason).warning(AT_ONCE))
    }
}

fn failed(name: &str, reason: String) -> SourceObservation {
    SourceObservation::healthy(&reason).with(Fault::new(name, reason).critical(EXIT_DELAY))
}

pub(crate) fn warning(name: &str, reason: &str) -> SourceObservation {
    SourceObservation::healthy(reason).with(Fault::new(name, reason).warning(EXIT_DELAY))
}

fn inactive(reason: &str) -> SourceObservation {
    let fault = Fault::new("inactive", reason).then(AT_ONCE, HealthStatus::Maintenance);
    SourceObservation::default().with(fault)
}

fn unknown(reason: &str) -> SourceObservation {
    let fault = Fault::new("unknown", reason).then(AT_ONCE, HealthStatus::Unknown);
    SourceObservation::default().with(fault)
}
