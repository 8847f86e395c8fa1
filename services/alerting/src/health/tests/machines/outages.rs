//! Views that lose contact with their machine.

use model::adjustment::{Adjustment, Applicable, Change as Adjusted, Limit};

use super::*;

/// Returns a site whose ping has paged for a power cut.
pub(super) fn dead() -> Site {
    let mut site = Site::new();
    site.cut_off();
    assert_eq!(site.lines(300), ["chat +ping:critical"]);
    site
}

#[test]
fn views_that_fail_a_minute_apart_page_once_whichever_is_first() {
    for (first, lead) in [("agent", "agent"), ("ping", "ping"), ("exporter", "ping")] {
        let mut site = Site::new();
        // The next scrape is due in a second.
        site.run(59);
        site.cut.insert(first);
        let mut lines = site.lines(62);
        site.cut_off();
        lines.extend(site.lines(900));
        assert_eq!(lines, [format!("chat +{lead}:critical")]);
        let title = &site.only_incident().title;
        assert!(title.contains("the machine does not respond"), "{title}");
    }
}

#[test]
fn the_recovery_is_sent_when_the_last_view_is_back() {
    for last in ["agent", "exporter", "ping"] {
        let mut site = dead();
        site.cut.retain(|name| *name == last);
        assert_eq!(site.lines(100), NONE, "{last}");
        site.sim.fail_over();
        assert_eq!(site.lines(100), NONE, "{last}");
        site.cut.clear();
        let summary = site.only_message(900, "chat -ping");
        assert!(summary.starts_with("ping on web1 is back up after "), "{summary}");
    }
}

#[test]
fn a_view_that_does_not_return_with_its_machine_pages_for_itself() {
    let mut site = dead();
    site.cut.retain(|name| *name == "agent");
    let sent = site.run(900);
    assert_eq!(sent.iter().map(line).collect::<Vec<_>>(), ["chat -ping", "chat +agent:critical"]);
    for (_, alert) in sent.iter().flat_map(|one| &one.alerts) {
        assert!(alert.summary().contains("the agent has stopped"), "{}", alert.summary());
    }
}

#[test]
fn a_short_outage_does_not_end_before_the_slower_view_has_noticed_it() {
    let mut site = Site::new();
    site.add_check("agent", "agent", 10, 5);
    site.cut.extend(["agent", "ping"]);
    let mut lines = site.lines(25);
    site.cut.remove("ping");
    lines.extend(site.lines(40));
    assert_eq!(lines, ["chat +ping:critical"]);
    site.cut.clear();
    assert_eq!(site.lines(300), ["chat -ping"]);
}

/// Lets the monitor store nothing for five minutes. A silent agent then has a minute to reconnect.
fn lose_quorum(site: &mut Site) -> Vec<String> {
    let from = site.sim.now.time;
    site.sim.now = site.sim.now.after(Millis::from_secs(300));
    site.sim.own_outage = Some(from..site.sim.now.time);
    site.sim.fail_over();
    site.intervals.remove("agent");
    let lines = site.lines(65);
    site.intervals.insert("agent", 10);
    lines
}

#[test]
fn views_that_notice_an_outage_only_after_that_of_the_monitor_do_not_page_again() {
    let mut site = Site::new();
    site.add_check("ssh", "tcp", 60, 2);
    site.group(vec![machine(&[&VIEWS[..], &[("ssh", Role::Other)][..]].concat())]);
    site.run(60);
    site.cut_off();
    let mut lines = site.lines(21);
    lines.extend(lose_quorum(&mut site));
    lines.extend(site.lines(900));
    assert_eq!(lines, ["chat +ping:critical"]);
    site.cut.clear();
    assert_eq!(site.lines(600), ["chat -ping"]);
}

#[test]
fn an_outage_of_the_monitor_does_not_join_failures_long_before_or_after_it() {
    for (before, after) in [(900, 0), (35, 300)] {
        let mut site = Site::new();
        site.cut.insert("ping");
        assert_eq!(site.lines(before), ["chat +ping:critical"]);
        assert_eq!(lose_quorum(&mut site), NONE);
        assert_eq!(site.lines(after), NONE);
        site.cut_off();
        assert_eq!(site.lines(600), ["chat +agent:critical"]);
    }
}

#[test]
fn the_page_for_an_agent_waits_for_the_next_ping() {
    let mut site = Site::new();
    site.add_check("ping", "icmp", 60, 2);
    site.cut.insert("agent");
    let summary = site.only_message(300, "chat +agent:critical");
    assert!(summary.contains("the machine answers pings"), "{summary}");
}

#[test]
fn another_view_pages_if_the_lead_is_removed() {
    let mut site = dead();
    site.intervals.remove("ping");
    site.sim.rows.remove(&id("ping"));
    site.group(vec![machine(&VIEWS[..3])]);
    assert_eq!(site.lines(600), ["chat -ping", "chat +agent:critical"]);
}

#[test]
fn another_view_pages_if_the_lead_is_paused_and_stays_the_lead() {
    let mut site = dead();
    site.sim.input("ping", &Input::MaintenanceBegan(model::pause::window_name(&id("ping"))));
    assert_eq!(site.lines(300), ["chat +agent:critical"]);
    site.sim.input("ping", &Input::MaintenanceOver);
    assert_eq!(site.lines(300), NONE);
}

#[test]
fn another_view_pages_if_only_the_lead_is_silenced_and_stays_the_lead() {
    let mut site = dead();
    site.sim.silence("ping", 200);
    assert_eq!(site.lines(900), ["chat +agent:critical"]);
    site.only_incident();
}

#[test]
fn a_silence_of_all_views_pages_no_one() {
    let mut site = dead();
    for name in ["ping", "agent"] {
        site.sim.silence(name, 3_600);
        assert_eq!(site.lines(10), NONE);
    }
    assert_eq!(site.lines(900), NONE);
}

#[test]
fn a_machine_that_goes_down_long_after_its_agent_pages_again_in_the_same_incident() {
    let mut site = Site::new();
    site.cut.insert("agent");
    assert_eq!(site.lines(300), ["chat +agent:critical"]);
    site.cut_off();
    assert_eq!(site.lines(600), ["chat +ping:critical"]);
    assert!(site.only_incident().title.starts_with("ping on web1 is CRITICAL"));
    site.cut.retain(|name| *name == "agent");
    let summary = site.only_message(600, "chat -ping");
    assert!(summary.ends_with("but the machine answers pings"), "{summary}");
}

#[test]
fn a_machine_that_goes_down_after_its_agent_was_acknowledged_pages_again() {
    let mut site = Site::new();
    site.cut.insert("agent");
    assert_eq!(site.lines(45), ["chat +agent:critical"]);
    site.sim.acknowledge("agent");
    site.cut_off();
    assert_eq!(site.lines(600), ["chat +ping:critical"]);
    assert_eq!(site.only_incident().state(), "open");
}

#[test]
fn an_acknowledged_outage_holds_for_the_views_that_notice_it_later() {
    let mut site = Site::new();
    site.cut.insert("ping");
    assert_eq!(site.lines(35), ["chat +ping:critical"]);
    site.sim.acknowledge("ping");
    site.cut_off();
    assert_eq!(site.lines(900), NONE);
    assert_eq!(site.only_incident().state(), "acknowledged");
}

#[test]
fn pings_that_have_been_blocked_for_long_hide_no_later_outage() {
    let mut site = Site::new();
    site.cut.insert("ping");
    let summary = site.only_message(900, "chat +ping:critical");
    assert!(summary.contains("pings fail, but the machine responds"), "{summary}");
    site.cut_off();
    assert_eq!(site.lines(600), ["chat +agent:critical"]);
}

#[test]
fn two_checks_that_fail_while_the_machine_answers_pings_are_two_problems() {
    let mut site = Site::new();
    site.add_check("ssh", "tcp", 10, 2);
    site.group(vec![machine(&[&VIEWS[..], &[("ssh", Role::Other)][..]].concat())]);
    site.run(60);
    site.cut.extend(["ssh", "agent"]);
    assert_eq!(site.lines(300), ["chat +ssh:critical", "chat +agent:critical"]);
    site.only_incident();
}

#[test]
fn an_exporter_that_stops_by_itself_cannot_be_checked() {
    let mut site = Site::new();
    site.cut.insert("exporter");
    let summary = site.only_message(160, "chat +exporter:unknown");
    assert!(summary.contains("the exporter has no data, but the machine answers pings"));
    assert_eq!(site.only_incident().cause, "host:exporter");
}

#[test]
fn a_node_that_is_only_a_warning_so_far_does_not_hide_the_outage() {
    let mut site = Site::new();
    site.group(vec![machine(&[&VIEWS[..], &[("node", Role::KubernetesNode)][..]].concat())]);
    let not_ready = Fault::new("ready", "unreachable").warning(Millis(0));
    site.sim.input("node", &Input::Seen(SourceObservation::default().with(not_ready)));
    assert_eq!(site.lines(30), ["chat +node:warning"]);
    site.cut_off();
    assert_eq!(site.lines(600), ["chat +node:critical"]);
}

#[test]
fn the_cause_of_one_view_pages_for_all() {
    let mut site = Site::new();
    site.sim.set("switch", HealthStatus::Critical);
    site.sim.suppress("ping", "switch");
    site.cut_off();
    assert_eq!(site.lines(600), ["chat +switch:critical"]);
}

#[test]
fn each_receiver_of_a_view_or_of_its_dependents_gets_one_page() {
    for (name, expected) in [
        ("agent", "linux +agent:critical"),
        ("exporter", "linux +exporter:unknown"),
        ("shop", "linux +shop:critical"),
    ] {
        let mut site = Site::new();
        site.sim.set("shop", HealthStatus::Healthy);
        site.sim.label(name, "tier", "os");
        site.cut_off();
        let mut lines = site.lines(60);
        site.sim.set("shop", HealthStatus::Critical);
        site.sim.suppress("shop", "agent");
        lines.extend(site.lines(600));
        assert_eq!(lines, ["chat +ping:critical", expected]);
        site.sim.fail_over();
        assert_eq!(site.lines(300), NONE);
    }
}

/// Returns a site without an agent, where the failure of the ping has an adjustment.
fn with_adjusted_ping(change: Adjusted) -> Site {
    let mut site = Site::new();
    site.group(vec![machine(&VIEWS[2..])]);
    let all = [Adjustment {
        name: "flaky".to_owned(),
        selector: None,
        resources: [id("ping")].into(),
        within: model::selector::Selector::ALL,
        fault: Fault::CHECK.to_owned(),
        subject: None,
        change,
        views: BTreeSet::new(),
    }];
    let resolved = Applicable::to(&id("ping"), &Labels::default(), &all).resolve();
    site.sim.edit("ping", |row| row.state.health.set_adjustments(resolved));
    site
}

fn delayed() -> Adjusted {
    Adjusted { hold: Some(Millis::from_secs(480)), ..Adjusted::default() }
}

#[test]
fn an_outage_pages_once_however_the_ping_is_adjusted() {
    let capped = Adjusted { critical: Some(Limit::Off), ..Adjusted::default() };
    let off = Adjusted { is_enabled: Some(false), ..Adjusted::default() };
    for (change, expected) in [
        (delayed(), "chat +ping:critical"),
        (capped, "chat +ping:warning"),
        (off, "chat +exporter:unknown"),
    ] {
        let mut site = with_adjusted_ping(change);
        site.cut.extend(["ping", "exporter"]);
        let summary = site.only_message(1_200, expected);
        assert!(!summary.contains("answers pings"), "{summary}");
    }
}

#[test]
fn an_outage_that_is_shorter_than_the_delay_of_the_ping_pages_no_one() {
    let mut site = with_adjusted_ping(delayed());
    site.cut.extend(["ping", "exporter"]);
    assert_eq!(site.lines(320), NONE);
    site.cut.clear();
    assert_eq!(site.lines(600), NONE);

    site.cut.insert("exporter");
    assert_eq!(site.lines(200), ["chat +exporter:unknown"]);
}
