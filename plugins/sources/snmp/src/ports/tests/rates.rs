//! Rates and series.

use super::*;

#[tokio::test(start_paused = true)]
async fn metrics_appear_with_the_second_reading() {
    let mut switch = Switch::with(&["a"]);
    for octets in [0, 750_000_000_u64] {
        assert!(switch.ports.all().all(|port| port.observation(false).metrics.iter().count() == 0));
        switch.set(HC_OCTETS, 1, octets);
        switch.set(HC_OUT_OCTETS, 1, octets * 2);
        switch.poll().await;
    }
    let expected = [
        ("network_io_bytes_per_sec", 37_500_000.0),
        ("network_in_bytes_per_sec", 12_500_000.0),
        ("network_out_bytes_per_sec", 25_000_000.0),
        ("utilization_in_percent", 10.0),
        ("utilization_out_percent", 20.0),
    ];
    assert_eq!(switch.metrics("a").iter().collect::<Vec<_>>(), expected);
    assert_eq!(switch.port("a").observation(false).note, "up, 1 Gbit/s");
}

/// Returns the rate after each of these readings of the first port.
async fn rates(
    switch: &mut Switch,
    column: Column,
    seconds: u64,
    readings: &[u64],
) -> Vec<Option<f64>> {
    let mut rates = Vec::new();
    for reading in readings {
        switch.set(column, 1, reading);
        switch.poll_after(seconds).await;
        rates.push(switch.rate("a"));
    }
    rates
}

#[tokio::test(start_paused = true)]
async fn a_falling_64_bit_counter_is_a_reset() {
    let found = rates(&mut Switch::with(&["a"]), HC_OCTETS, 10, &[u64::MAX - 5, 4, 104]).await;
    assert_eq!(found, [None, None, Some(10.0)]);
}

#[tokio::test(start_paused = true)]
async fn a_32_bit_counter_wraps_even_in_a_64_bit_column() {
    for column in [OCTETS, (HC_OCTETS.0, 65)] {
        let found = rates(&mut Switch::with(&["a"]), column, 10, &[(1 << 32) - 600, 400]).await;
        assert_eq!(found, [None, Some(100.0)]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_64_bit_counter_that_stays_0_is_ignored() {
    let mut switch = Switch::with(&["a"]);
    switch.set(HC_OCTETS, 1, 0);
    assert_eq!(rates(&mut switch, OCTETS, 10, &[5, 105]).await, [None, Some(10.0)]);
}

#[tokio::test(start_paused = true)]
async fn there_is_no_rate_if_another_wrap_fits_unless_the_packets_rule_it_out() {
    let mut switch = Switch::with(&["a"]);
    let mut found = Vec::new();
    for (octets, packets) in [(0, 0), (6_000, 10), (12_000, 3_000_000), (18_000, 3_000_000)] {
        switch.set(PACKETS, 1, packets);
        found.extend(rates(&mut switch, OCTETS, 60, &[octets]).await);
    }
    assert_eq!(found, [None, Some(100.0), None, None]);
}

#[tokio::test(start_paused = true)]
async fn a_cached_reading_leaves_the_rate_until_the_port_is_idle() {
    let readings = [0, 400, 400, 1_200, 1_200, 1_200, 1_200];
    let found = rates(&mut Switch::with(&["a"]), HC_OCTETS, 4, &readings).await;
    assert_eq!(found[1..], [100.0, 100.0, 100.0, 100.0, 100.0, 0.0].map(Some));
}

#[tokio::test(start_paused = true)]
async fn an_early_poll_updates_the_series_but_not_the_rate() {
    let mut switch = Switch { ports: Ports::new(Duration::from_secs(60)), ..Switch::with(&["a"]) };
    assert_eq!(rates(&mut switch, HC_OCTETS, 5, &[0, 10, 20, 30]).await, [None; 4]);
    assert!(switch.port("a").is_measuring);
    assert!(switch.ports.series().all(|samples| samples.text.contains("ifHCInOctets 30\n")));
    assert_eq!(rates(&mut switch, HC_OCTETS, 45, &[600]).await, [Some(10.0)]);
    assert_eq!(rates(&mut switch, HC_OCTETS, 5, &[601]).await, [Some(10.0)]);
}

#[tokio::test(start_paused = true)]
async fn one_jump_is_dropped_but_a_speed_that_is_always_exceeded_is_wrong() {
    let mut switch = Switch::with(&["a"]);
    switch.set(HIGH_SPEED, 1, 0);
    switch.set(SPEED, 1, 80_000);
    let found = rates(&mut switch, HC_OCTETS, 60, &[0, 6_000_000, 6_300_000]).await;
    assert_eq!(found, [None, None, Some(5_000.0)]);
    assert_eq!(switch.metrics("a").get("utilization_in_percent"), Some(50.0));
    let found = rates(&mut switch, HC_OCTETS, 60, &[12_300_000, 18_300_000, 24_300_000]).await;
    assert_eq!(found, [None, None, Some(100_000.0)]);
    assert_eq!(switch.metrics("a").get("utilization_in_percent"), None);
}

#[tokio::test(start_paused = true)]
async fn a_speed_in_the_wrong_unit_gives_no_utilization() {
    let mut switch = Switch::with(&["a"]);
    switch.set(HIGH_SPEED, 1, 0);
    switch.set(SPEED, 1, 100);
    assert_eq!(rates(&mut switch, HC_OCTETS, 60, &[0, 720]).await, [None, Some(12.0)]);
    assert_eq!(switch.metrics("a").get("utilization_in_percent"), None);
}

#[tokio::test(start_paused = true)]
async fn a_device_without_operational_states_has_rates() {
    let mut switch = Switch::with(&["a"]);
    switch.unset(OPER, 1);
    assert_eq!(rates(&mut switch, HC_OCTETS, 60, &[0, 600]).await, [None, Some(10.0)]);
}

#[tokio::test(start_paused = true)]
async fn a_restart_is_remembered_if_its_poll_fails() {
    let mut switch = Switch::with(&["a"]);
    rates(&mut switch, HC_OCTETS, 60, &[0, 600]).await;
    switch.has_restarted = true;
    switch.device.fail("1.3", ReadError::Timeout);
    assert_eq!(switch.try_poll_after(60).await, Err(ReadError::Timeout));
    assert_eq!(switch.rate("a"), Some(10.0));
    switch.device.recover();
    assert_eq!(rates(&mut switch, HC_OCTETS, 60, &[900, 1_500]).await, [None, Some(10.0)]);
}

#[tokio::test(start_paused = true)]
async fn series_have_the_names_and_labels_of_snmp_exporter() {
    let mut switch = Switch::with(&["a"]);
    switch.set(ALIAS, 1, "to \"core\"");
    for (column, value) in
        [(HC_OCTETS, (1_u64 << 53) + 7), (PACKETS, 2), (ERRORS, 3), (DISCARDS, 4)]
    {
        switch.set(column, 1, value);
    }
    switch.poll().await;
    let samples = switch.ports.series().next().unwrap();
    let labels = [("ifIndex", "1"), ("ifName", "a"), ("ifDescr", "a"), ("ifAlias", "to \"core\"")];
    assert_eq!(samples.labels, labels.map(|(name, value)| (name, value.to_owned())));
    let expected = "ifOperStatus 1\nifAdminStatus 1\nifHighSpeed 1000\n\
                    ifHCInOctets 7\nifInUcastPkts 2\nifInErrors 3\nifInDiscards 4\n";
    assert_eq!(samples.text, expected);
}
