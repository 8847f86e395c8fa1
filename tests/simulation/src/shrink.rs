//! Reduces a failing history to a few steps.

use crate::{
    operation::Operation,
    run::History,
    world::{Routes, TICK},
};

/// Returns a history that still fails, and that no single simplification leaves failing.
pub(crate) fn shrink(mut history: History, fails: impl Fn(&History) -> bool) -> History {
    while let Some(simpler) = simplifications(&history).into_iter().find(&fails) {
        history = simpler;
    }
    history
}

/// Returns simpler histories, the much simpler ones first.
fn simplifications(history: &History) -> Vec<History> {
    let operations = &history.operations;
    let with = |operations| History { operations, ..*history };
    let mut all = Vec::new();
    let mut length = operations.len() / 2;
    while length > 0 {
        for start in (0..operations.len()).step_by(length) {
            let end = operations.len().min(start + length);
            all.push(with([&operations[..start], &operations[end..]].concat()));
        }
        length /= 2;
    }
    for (index, operation) in operations.iter().enumerate() {
        if let Operation::Wait(seconds) = *operation
            && seconds > TICK
        {
            let mut shorter = operations.clone();
            shorter[index] = Operation::Wait(seconds / 2 / TICK * TICK);
            all.push(with(shorter));
        }
    }
    all.push(History { is_upgraded: true, ..history.clone() });
    all.push(History { routes: Routes::default(), ..history.clone() });
    all.retain(|simpler| simpler != history);
    all
}

#[test]
fn only_the_steps_that_matter_remain() {
    let mut history = crate::generate::troubled(1);
    history.operations.insert(9, Operation::Upgrade);
    history.operations.push(Operation::Crash);
    let needed = [Operation::Upgrade, Operation::Crash];
    let shrunk = shrink(history, |one| needed.iter().all(|step| one.operations.contains(step)));
    assert_eq!(shrunk.operations.len(), 2);
    assert_eq!(shrunk.routes, Routes::default());
}
