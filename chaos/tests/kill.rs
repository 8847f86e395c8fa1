//! A short run of the harness itself: the recorded history reproduces the verdict, and tampering with the history
//! changes it.

use bellwether_chaos::{
    history::History,
    runner::{self, Options},
    scenarios,
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs porcupine; run `make test-integration AREA=chaos`"]
async fn integration_chaos_short_run_passes_and_its_history_replays_until_tampered_with() {
    let scenario = scenarios::select(&["kill".to_owned()]).unwrap()[0];
    let options =
        Options { rounds: 2, seed: 7, verbose: false, binary: None, points: String::new() };
    let (verdict, history) = runner::run(&scenario, &options).await;
    assert!(!verdict.has_failed(), "{verdict:?}\n{}", history.log);
    assert_eq!((verdict.rounds, verdict.not_run.as_deref()), (2, None));
    assert!(history.ends.len() == 2 && history.starts.len() == 3);
    assert!(!history.state.events.is_empty() && !history.reads.is_empty());

    let recorded = serde_json::to_vec(&history).unwrap();
    let mut again: History = serde_json::from_slice(&recorded).unwrap();
    assert_eq!(runner::check_invariants(&again), verdict.invariants);

    again.state.events.pop();
    let row = again.state.rows.iter_mut().find(|row| row.id.starts_with("push:0-")).unwrap();
    row.version = Some(0);
    let broken: String = runner::check_invariants(&again)
        .into_iter()
        .filter_map(|(letter, found)| (!found.broken.is_empty()).then_some(letter))
        .collect();
    assert_eq!(broken, "AE");
}
