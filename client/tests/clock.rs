//! The clock is a setting of the whole process, so its test has a binary of its own.

use std::time::{Duration, UNIX_EPOCH};

use bellwether_client::clock;
use model::WallTime;

#[test]
fn the_time_of_the_cluster_replaces_all_but_the_local_one() {
    let cluster = WallTime(5_000);
    assert_ne!(clock::now(), cluster);
    clock::follow(move || cluster);
    assert_eq!(clock::now(), cluster);
    assert_eq!(clock::precise_now(), UNIX_EPOCH + Duration::from_secs(5));
    assert_ne!(clock::local_now(), cluster);
}
