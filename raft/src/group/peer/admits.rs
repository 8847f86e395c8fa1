//! What another node may propose here.
//!
//! What it sends came from its API or its configuration and was looked at there. A faulty node may send anything,
//! and what is in the log every replica applies, again after each start: it is refused before.

use model::{Millis, ResourceSpec};

use super::MOST_BYTES;
use crate::{
    command::{Applied, Command, Envelope},
    group::Group,
    state::State,
};

/// An entry crosses to other nodes as a whole, and with more beside it than the call that brought the command.
const MOST: usize = MOST_BYTES - (1 << 20);
/// The longest name under which an outcome is kept.
const LONGEST_REQUEST: usize = 4_096;
/// The most parts of a configuration.
const MOST_PARTS: u32 = 1 << 16;
/// No declaration has a longer span.
const LONGEST: Millis = model::spec::MAX_TTL;

impl Group {
    /// Looks at a command that came with a call of `size` bytes.
    ///
    /// # Errors
    /// Says what no sound node proposes.
    pub(super) async fn admits(
        &self,
        envelope: &Envelope,
        size: usize,
        meta: &Self,
    ) -> Result<(), String> {
        if size > MOST {
            return Err(format!("a command has at most {MOST} bytes, this one has {size}"));
        }
        if envelope.request.as_ref().is_some_and(|id| id.len() > LONGEST_REQUEST) {
            return Err(format!("the name of a request has at most {LONGEST_REQUEST} bytes"));
        }
        match &envelope.command {
            Command::Found(_)
            | Command::TermStarted
            | Command::Tick
            | Command::RaiseRules(_)
            | Command::SinkCursor(_) => Err("only the leader itself proposes this".to_owned()),
            Command::Register(registration) => timed(&registration.spec),
            Command::StageConfig { version, part, specs } => {
                specs.iter().try_for_each(timed)?;
                has_config(meta, *version, part.saturating_add(1)).await
            }
            Command::AdoptConfig { version, parts } => has_config(meta, *version, *parts).await,
            Command::Applied(step) => match &**step {
                Applied::Document { .. } => Ok(()),
                Applied::Stage { version, part, specs } => {
                    specs.iter().try_for_each(timed)?;
                    has_applied(meta, *version, part.saturating_add(1)).await
                }
                Applied::Adopt { version, parts } => has_applied(meta, *version, *parts).await,
            },
            Command::AdoptMaintenance { version, .. } | Command::AdoptWithin { version, .. } => {
                let has = |state: &State| state.applied >= *version;
                let given = knows(meta, has).await;
                given.then_some(()).ok_or_else(|| format!("no window has version {version} yet"))
            }
            _ => Ok(()),
        }
    }
}

fn timed(spec: &ResourceSpec) -> Result<(), String> {
    let spans = [spec.slot_interval(), spec.timeout, spec.policy.stale_after];
    let sound = spans[0] > Millis(0) && spans.iter().all(|span| *span <= LONGEST);
    sound.then_some(()).ok_or_else(|| format!("the times of {} cannot be", spec.id))
}

async fn has_config(meta: &Group, version: u64, parts: u32) -> Result<(), String> {
    if parts > MOST_PARTS {
        return Err(format!("a configuration has at most {MOST_PARTS} parts"));
    }
    let has = |state: &State| state.config.as_ref().is_some_and(|held| held.version >= version);
    let given = knows(meta, has).await;
    given.then_some(()).ok_or_else(|| format!("no configuration has version {version} yet"))
}

/// The same of one that was applied: nobody puts resources in the place of those that a file declares.
async fn has_applied(meta: &Group, version: u64, parts: u32) -> Result<(), String> {
    has_config(meta, version, parts).await?;
    let state = meta.replica.state.read();
    let held = state.config.as_ref();
    if held.is_some_and(|held| held.version == version && held.applied_by.is_none()) {
        Err(format!("version {version} is that of a file"))
    } else {
        Ok(())
    }
}

/// Whether `meta` has something: it was there before anybody could propose what follows from it.
async fn knows(meta: &Group, has: impl Fn(&State) -> bool) -> bool {
    let known = has(&meta.replica.state.read());
    if known || meta.barrier().await.is_err() {
        return known;
    }
    let state = meta.replica.state.read();
    has(&state)
}
