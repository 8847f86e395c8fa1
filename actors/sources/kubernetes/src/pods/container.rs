//! A container of a pod, with the history of its terminations.

use model::{Millis, WallTime};

use crate::{
    times::{hours, minutes},
    usage::Amount,
};

/// This many restarts within `WINDOW` are a crash loop.
pub(super) const RESTARTS: u32 = 3;
const WINDOW: Millis = minutes(15);
/// A container that has run this long has recovered. The kubelet resets its back-off after the same time.
const UP: Millis = minutes(10);
/// Number of terminations retained: those of three restarts, plus one that has not been followed by a restart yet.
const MOST_ENDS: usize = 4;
/// A second OOM kill within this time raises a fault, which lasts for the same time.
const STARVING: Millis = hours(1);

/// Status and history of a container.
#[derive(Debug, Clone)]
pub(super) struct Container {
    pub(super) name: Box<str>,
    pub(super) role: Role,
    pub(super) is_ready: bool,
    pub(super) restarts: u32,
    pub(super) state: State,
    /// Its resource limits.
    pub(super) limits: Amount,
    /// Its last terminations, newest first.
    pub(super) ends: Box<[End]>,
    /// True if it was in a crash loop at the last update.
    pub(super) is_looping: bool,
}

/// The type of a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// An app container.
    Main,
    /// A sidecar: an init container with `restartPolicy: Always`.
    Sidecar,
    /// An init container.
    Init,
}

/// The state of a container.
#[derive(Debug, Clone)]
pub(super) enum State {
    /// Running since this time.
    Runs(Option<WallTime>),
    /// Completed successfully.
    Done,
    /// Terminated in any other way.
    Ended,
    /// Waiting to start or restart.
    Waits(Box<Wait>),
}

/// Details of a waiting container.
#[derive(Debug, Clone, Default)]
pub(super) struct Wait {
    /// The kubelet's reason, such as `ContainerCreating`.
    pub(super) reason: Box<str>,
    /// The error message.
    pub(super) why: Box<str>,
    /// The image, if it cannot be pulled.
    pub(super) image: Box<str>,
}

/// A termination of a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct End {
    pub(super) began: Option<WallTime>,
    pub(super) at: WallTime,
    pub(super) exit: i32,
    /// The error, if the container could not be started.
    pub(super) why: Option<Box<str>>,
    /// True if the reason is `OOMKilled`.
    pub(super) is_starved: bool,
}

impl Wait {
    pub(super) fn is_for_image(&self) -> bool {
        let reasons = [
            "ErrImagePull",
            "ImagePullBackOff",
            "ErrImageNeverPull",
            "InvalidImageName",
            "ImageInspectError",
            "RegistryUnavailable",
            "SignatureValidationFailed",
        ];
        reasons.contains(&&*self.reason)
    }
}

impl End {
    /// Formats the termination for messages, such as `exit code 1`.
    pub(super) fn text(&self) -> String {
        self.why.as_ref().map_or_else(|| format!("exit code {}", self.exit), ToString::to_string)
    }
}

impl Container {
    /// Carries over the history of the previous version.
    pub(super) fn remember(&mut self, former: &Self) {
        let is_new = |end: &&End| self.ends.iter().all(|own| own.at != end.at);
        let older = former.ends.iter().filter(is_new);
        self.ends = self.ends.iter().chain(older).take(MOST_ENDS).cloned().collect();
        let loops = self.is_looping || former.is_looping || self.restarts_often();
        self.is_looping = loops && !self.was_up();
        if let (State::Waits(wait), State::Waits(before)) = (&mut self.state, &former.state)
            && wait.is_for_image()
            && wait.why.is_empty()
        {
            // Older kubelets report the cause only briefly after a pull attempt.
            wait.why.clone_from(&before.why);
        }
    }

    /// Returns the last termination, if the container is down because of it.
    pub(super) fn crash(&self) -> Option<&End> {
        let is_crash = match &self.state {
            State::Ended => true,
            State::Waits(wait) => &*wait.reason == "CrashLoopBackOff",
            State::Runs(_) | State::Done => false,
        };
        self.ends.first().filter(|_| is_crash)
    }

    pub(super) fn is_up(&self) -> bool {
        matches!(self.state, State::Runs(_))
    }

    /// Returns true if the last terminated run was long enough to count as recovered.
    pub(super) fn was_up(&self) -> bool {
        let lasted = |end: &End| end.began.map_or(Millis(0), |began| end.at.since(began));
        self.ends.first().is_some_and(|end| lasted(end) >= UP)
    }

    /// Returns true if the last three restarts were within [`WINDOW`].
    fn restarts_often(&self) -> bool {
        // If the container is down, its last termination has not been followed by a restart.
        let followed = self.ends.get(usize::from(!self.is_up())..).unwrap_or_default();
        matches!(followed, [last, _, third, ..] if last.at.since(third.at) <= WINDOW)
    }

    /// Returns true if the container is in a crash loop. Between crashes it runs and may even be ready.
    pub(super) fn loops(&self, now: WallTime) -> bool {
        let has_recovered = self.recovers_at().is_some_and(|at| at <= now);
        self.is_looping && !matches!(self.state, State::Done) && !has_recovered
    }

    /// Returns when the crash loop will count as over if the container keeps running.
    pub(super) fn recovers_at(&self) -> Option<WallTime> {
        match self.state {
            State::Runs(since) if self.is_looping => since.map(|since| since.plus(UP)),
            _ => None,
        }
    }

    /// Returns when the fault for repeated OOM kills expires.
    pub(super) fn starves_until(&self) -> Option<WallTime> {
        let mut starved = self.ends.iter().filter(|end| end.is_starved);
        let last = starved.next()?;
        let runs = self.restarts + u32::from(!self.is_up());
        let before = match starved.next() {
            Some(before) => Some(before.at),
            // This watcher has not seen the previous termination; most likely it was an OOM kill, too.
            None if self.ends.len() == 1 && runs >= 2 => last.began,
            None => None,
        };
        let is_second = before.is_some_and(|before| last.at.since(before) <= STARVING);
        is_second.then(|| last.at.plus(STARVING))
    }
}
