//! The invariants that must hold at the end of a schedule.

use super::{
    Offset,
    schedule::{Run, SinkFaults},
};

pub(super) fn check(run: &Run) -> Result<(), String> {
    if let Some(violation) = &run.violation {
        return Err(violation.clone());
    }
    everything_was_seen(run)?;
    nothing_else_was_seen(run)?;
    if run.scenario.faults == SinkFaults::Usual {
        everything_came_in_order(run)?;
    }
    everything_after_the_reset_was_sent(run)
}

fn everything_was_seen(run: &Run) -> Result<(), String> {
    for offset in (1..=run.shard.head().0).map(Offset) {
        if !run.consumer.has(offset) && !run.skipped.contains(&offset) {
            return Err(format!("event {offset} was never seen"));
        }
        let (committed, saw) = (run.shard.payload(offset), run.consumer.saw(offset));
        if saw.is_some() && saw != committed {
            return Err(format!("event {offset} was received with a different payload"));
        }
    }
    Ok(())
}

fn nothing_else_was_seen(run: &Run) -> Result<(), String> {
    let last = run.consumer.last();
    if last > run.shard.head() {
        return Err(format!("event {last} was seen and never decided"));
    }
    match run.consumer.false_gap {
        Some(offset) => Err(format!("a gap covered {offset}, which is still retained")),
        None => Ok(()),
    }
}

fn everything_came_in_order(run: &Run) -> Result<(), String> {
    let mut late = run.consumer.late.iter().filter(|offset| !run.may_be_late.contains(offset));
    match late.next() {
        Some(offset) => Err(format!("event {offset} came after a later one")),
        None => Ok(()),
    }
}

fn everything_after_the_reset_was_sent(run: &Run) -> Result<(), String> {
    let mut due = (run.reset_to.0 + 1..=run.shard.head().0).map(Offset);
    let epoch = run.shard.cursor.epoch;
    match due.find(|offset| !run.sink.was_received(epoch, *offset)) {
        Some(offset) => Err(format!("event {offset} was not sent again after the reset")),
        None => Ok(()),
    }
}
