//! A replica that writes behind, and crashes, equals one that writes every entry at once.

use std::sync::Arc;

use super::*;
use crate::{
    fixture::{Stored, stored},
    group::machine::Replica,
    store::{
        disk::{Disk, MemoryDisk, Space},
        keys::Kind,
    },
};

fn start(disk: Arc<dyn Disk>) -> Arc<Replica> {
    let replica = Replica::load(1, disk, Arc::new(|_| {})).unwrap();
    replica.state.write().journal_enabled = true;
    replica
}

/// Applies the entries that a replica is missing.
fn catch_up(replica: &Replica, log: &Harness) -> std::io::Result<()> {
    let missing = log.entries.iter().filter(|entry| entry.log_id.index > replica.revision().0);
    replica.apply_chunk(missing.cloned().collect()).map(drop)
}

/// Returns the records that are read from the store at run time.
fn records(view: &dyn View) -> Stored {
    let in_memory = [Kind::Applied, Kind::Head, Kind::State].map(|kind| kind as u8);
    let mut all = stored(view, Space::State, Keys::new(1));
    all.retain(|(key, _)| !in_memory.contains(&key[8]));
    all
}

fn journal(view: &dyn View) -> Stored {
    let group = u64::from_be_bytes(*Keys::journal(1, 0).first_chunk().unwrap());
    stored(view, Space::State, Keys::new(group))
}

#[derive(Debug, Clone, Copy)]
enum Event {
    Lag,
    Apply,
    WriteBack,
    Flush,
    Crash,
}

fn any_events() -> impl Strategy<Value = Vec<Event>> {
    let all = vec![Event::Lag, Event::Apply, Event::WriteBack, Event::Flush, Event::Crash];
    prop::collection::vec(prop::sample::select(all), 1..30)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn write_backs_and_crashes_change_no_stored_byte(script in any_script(), events in any_events()) {
        let mut plain = Harness::bootstrapped();
        plain.state.journal_enabled = true;
        let disk = Arc::new(MemoryDisk::new());
        let mut replica = start(disk.clone());
        for (step, event) in script.steps().iter().zip(events.iter().cycle()) {
            plain.step(step);
            match event {
                Event::Lag => continue,
                Event::Apply => {}
                Event::WriteBack => drop(replica.write_back().unwrap()),
                Event::Flush => disk.flush_applied().unwrap(),
                Event::Crash => {
                    disk.crash();
                    replica = start(disk.clone());
                }
            }
            catch_up(&replica, &plain).unwrap();
            prop_assert_eq!(&replica.state.read().resources, &plain.state.resources);
            prop_assert_eq!(records(&replica.store), records(&plain.disk));
        }
        catch_up(&replica, &plain).unwrap();
        drop(replica.write_back().unwrap());
        let mut written = stored(disk.as_ref(), Space::State, plain.keys);
        written.retain(|(key, _)| key[8] != Kind::Applied as u8);
        prop_assert_eq!(written, plain.bytes());
        prop_assert_eq!(journal(disk.as_ref()), journal(&plain.disk));
        let restarted = start(disk);
        prop_assert_eq!(&restarted.state.read().resources, &plain.state.resources);
    }
}

#[test]
fn unchanged_results_are_written_back_rarely_but_bound_the_replay() {
    let mut log = Harness::bootstrapped();
    log.declare("a");
    let disk = Arc::new(MemoryDisk::new());
    let replica = start(disk.clone());
    for (seconds, is_written) in [(1..1_000, false), (1_000..1_100, true)] {
        for second in seconds {
            log.at(second * 1_000).result("a", Outcome::passed());
        }
        catch_up(&replica, &log).unwrap();
        assert_eq!(start(disk.clone()).last().is_some(), is_written);
    }
}

#[test]
fn a_partly_applied_entry_is_never_written_back() {
    let mut log = Harness::bootstrapped();
    log.declare("a");
    let disk = Arc::new(MemoryDisk::new());
    let replica = start(disk.clone());
    catch_up(&replica, &log).unwrap();
    drop(replica.write_back().unwrap());
    let (change, _) =
        log.bytes().into_iter().find(|(key, _)| key[8] == Kind::Change as u8).unwrap();
    assert!(disk.flip_bit(Space::State, &change, 9));
    // The second tick runs retention, which reads the damaged record.
    for _ in 0..2 {
        log.at(7_200_000).apply(Command::Tick);
    }
    let before = stored(disk.as_ref(), Space::State, log.keys);
    assert!(catch_up(&replica, &log).is_err());
    assert!(replica.write_back().is_err());
    assert_eq!(stored(disk.as_ref(), Space::State, log.keys), before);
}
