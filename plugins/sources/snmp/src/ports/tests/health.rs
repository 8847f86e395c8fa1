//! Faults.

use serde_json::json;

use super::*;

const NONE: [&str; 0] = [];

#[tokio::test(start_paused = true)]
async fn only_a_port_that_was_up_is_a_fault_when_it_is_down() {
    let quiet = ["unused", "shut", "empty", "lo", "veth1a2b3c4", "desk"];
    let mut switch = Switch::with(&[&quiet[..], &["server", "lag", "wan", "up"]].concat());
    switch.select(json!({"optional": ["desk"], "uplinks": ["wan", "empty"]}));
    [(OPER, 1, 2), (OPER, 3, 6), (OPER, 9, 2), (TYPE, 4, 24)]
        .into_iter()
        .for_each(|(c, i, v)| switch.set(c, i, v));
    switch.poll().await;
    assert_eq!(switch.faults("wan", false), ["down 0 CRITICAL"]);
    (1..=9).for_each(|index| switch.set(OPER, index, 2));
    [(ADMIN, 2, 2), (OPER, 3, 6), (OPER, 8, 7)]
        .into_iter()
        .for_each(|(c, i, v)| switch.set(c, i, v));
    switch.poll().await;
    for name in quiet {
        assert_eq!(switch.faults(name, true), NONE, "{name}");
    }
    assert_eq!(switch.faults("server", false), ["down 0 WARNING"]);
    assert_eq!(switch.faults("lag", true), ["down 0 CRITICAL"]);
}

#[tokio::test(start_paused = true)]
async fn shutting_a_port_dismisses_it_and_a_reboot_does_not() {
    let mut switch = Switch::with(&["a"]);
    switch.poll().await;
    switch.set(OPER, 1, 2);
    switch.has_restarted = true;
    switch.poll().await;
    assert_eq!(switch.faults("a", false), ["down 0 WARNING"]);
    for admin in [2, 1] {
        switch.set(ADMIN, 1, admin);
        switch.poll().await;
        assert_eq!(switch.faults("a", false), NONE);
        assert!(switch.port("a").labels(false).contains(&("seen_up", "")));
    }
}

#[tokio::test(start_paused = true)]
async fn a_pulled_transceiver_is_a_fault_until_the_port_is_shut() {
    let mut switch = Switch::with(&["a"]);
    switch.poll().await;
    switch.set(OPER, 1, 6);
    switch.poll().await;
    assert_eq!(switch.faults("a", false), ["down 0 WARNING"]);
    assert_eq!(switch.faults("a", true), ["down 0 CRITICAL"]);
    switch.set(ADMIN, 1, 2);
    switch.poll().await;
    assert_eq!(switch.faults("a", true), NONE);
}

#[tokio::test(start_paused = true)]
async fn the_loss_of_all_links_at_once_needs_a_second_poll() {
    let mut switch = Switch::with(&["a", "b", "c"]);
    for (status, is_accepted) in [(1, true), (2, false), (1, true), (2, false), (2, true)] {
        assert!(switch.ports.all().all(Port::is_up));
        (1..=3).for_each(|index| switch.set(OPER, index, status));
        assert_eq!(switch.try_poll_after(60).await.is_ok(), is_accepted);
    }
    assert_eq!(switch.faults("a", false), ["down 0 WARNING"]);
}

#[tokio::test(start_paused = true)]
async fn an_adapter_of_windows_is_one_fault_despite_its_filter_drivers() {
    let mut switch = Switch::with(&["ethernet_32768", "ethernet_0"]);
    switch.set(DESCRIPTION, 2, "Example NIC-Example Filter-0000");
    switch.poll().await;
    (1..=2).for_each(|index| switch.set(OPER, index, 2));
    switch.poll().await;
    assert_eq!(switch.faults("ethernet_32768", false), ["down 0 WARNING"]);
    assert_eq!(switch.faults("ethernet_0", false), NONE);
}

#[tokio::test(start_paused = true)]
async fn a_counter_reset_hides_the_rates_but_resolves_no_fault() {
    let mut switch = Switch::with(&["a"]);
    for octets in [0, 7_000_000_000_u64, 60] {
        switch.set(HC_OCTETS, 1, octets);
        switch.poll().await;
    }
    assert_eq!(switch.rate("a"), None);
    assert_eq!(switch.faults("a", false), ["load 15 WARNING"]);
    switch.poll().await;
    assert_eq!(switch.faults("a", false), NONE);
}

#[tokio::test(start_paused = true)]
async fn four_changes_in_ten_minutes_are_flapping_even_if_every_poll_finds_the_link_up() {
    let mut switch = Switch::with(&["a", "jitter"]);
    for minute in 0..5 {
        assert!(switch.ports.all().all(|port| !port.is_flapping));
        switch.set(LAST_CHANGE, 1, minute * 6_000);
        switch.set(LAST_CHANGE, 2, 500 + minute % 2);
        switch.poll().await;
    }
    assert_eq!(switch.faults("a", false), ["flapping 0 WARNING"]);
    assert_eq!(switch.faults("jitter", false), NONE);
    switch.poll_after(8 * 60).await;
    assert_eq!(switch.faults("a", false), NONE);
}

/// Returns the faults of a port after a minute with these counts.
async fn faults_after(octets: u64, packets: u64, errors: u64) -> Vec<String> {
    let mut switch = Switch::with(&["a"]);
    for factor in 0..2 {
        for (column, count) in [(HC_OCTETS, octets), (HC_PACKETS, packets), (ERRORS, errors)] {
            switch.set(column, 1, count * factor);
        }
        switch.poll().await;
    }
    switch.faults("a", false)
}

#[tokio::test(start_paused = true)]
async fn errors_count_as_a_share_of_enough_packets() {
    assert_eq!(faults_after(1_000_000, 10_000, 5).await, NONE);
    assert_eq!(faults_after(1_000_000, 10_000, 20).await, ["errors 5 WARNING"]);
    assert_eq!(faults_after(0, 0, 1_000).await, ["many errors 5 CRITICAL", "errors 5 WARNING"]);
    assert_eq!(faults_after(1_000, 10, 5).await, NONE, "too little traffic");
    assert_eq!(faults_after(1_000_000_000, 1_000, 20).await, NONE, "mostly multicast");
}

#[tokio::test(start_paused = true)]
async fn load_is_a_fault_from_90_percent() {
    assert_eq!(faults_after(6_600_000_000, 0, 0).await, NONE);
    assert_eq!(faults_after(6_900_000_000, 0, 0).await, ["load 15 WARNING"]);
}

#[tokio::test(start_paused = true)]
async fn an_idle_port_does_not_change() {
    let mut switch = Switch::with(&["a"]);
    switch.set(HC_OCTETS, 1, 5);
    switch.poll().await;
    assert!(switch.port("a").is_measuring);
    switch.poll().await;
    let before = switch.port("a").clone();
    switch.poll_after(3_600).await;
    assert_eq!((switch.port("a"), before.is_measuring), (&before, false));
}

#[tokio::test(start_paused = true)]
async fn a_port_without_a_link_is_reported_as_unused() {
    let mut switch = Switch::with(&["up", "down", "shut"]);
    switch.set(OPER, 2, 2);
    switch.set(ADMIN, 3, 2);
    switch.set(OPER, 3, 2);
    switch.poll().await;
    let used = ["up", "down", "shut"].map(|name| switch.metrics(name).facts().is_used);
    assert_eq!(used, [Some(true), Some(false), Some(false)]);
}
