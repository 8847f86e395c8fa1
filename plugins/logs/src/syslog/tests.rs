//! Framing, attribution and limits, without sockets. The area `logs` tests real senders.

use std::{
    sync::LazyLock,
    time::{Duration, Instant},
};

use serde_json::json;
use tail::{MAX_LINE_BYTES, Matcher};
use tempfile::TempDir;

use super::{wire::Framer, *};

static MATCHER: LazyLock<Matcher> =
    LazyLock::new(|| Matcher { alert: tail::compile("down").ok(), ..Matcher::default() });

struct Site {
    directory: TempDir,
    allow: Allow,
    intake: Intake,
    now: Instant,
}

impl Site {
    fn new() -> Self {
        let senders = json!(["192.0.2.0/24", {"from": "192.0.2.9", "selector": "team=b"}, "sw*"]);
        let allow = crate::tests::allow(
            &json!({"syslog": {"listen": "127.0.0.1:1", "senders": senders, "relays": ["198.51.100.1"]}}),
        );
        let directory = tempfile::tempdir().unwrap();
        let intake = Intake::new(allow.syslog.clone().unwrap(), directory.path().to_owned());
        Self { directory, allow, intake, now: Instant::now() }
    }

    fn send(&mut self, from: &str, message: &str) {
        self.intake.receive(from.parse().unwrap(), message.as_bytes(), 0, self.now);
    }

    /// Reads the whole spool, down to the priority `warning`.
    fn read(&mut self, devices: &str, team: &str) -> Result<Scan<'static>, String> {
        self.intake.flush().unwrap();
        let labels = [("team", team.into())].into_iter().collect();
        let subscription = Subscription::new(&[devices.to_owned()], Some(4), &self.allow, &labels)?;
        let budget = Budget { bytes: 1 << 20, until: Instant::now() + Duration::from_secs(3_600) };
        let mut scan = Scan::new(&MATCHER);
        let syslog = Syslog::new(self.directory.path().to_owned());
        syslog.read(&subscription, &mut Some(0), 0, budget, &mut scan).map(|()| scan)
    }
}

#[test]
fn both_framings_can_alternate_and_a_huge_message_is_cut() {
    let stream = format!("<1>a\n6 <1>b\nc\n12 monkeys\0{}\n<1>d", "x".repeat(MAX_LINE_BYTES + 7));
    let mut framer = Framer::default();
    let frames: Vec<_> = stream.bytes().filter_map(|byte| framer.push(byte)).collect();
    let texts: Vec<_> = frames.iter().map(|frame| str::from_utf8(&frame.bytes).unwrap()).collect();
    assert_eq!(texts[..3], ["<1>a", "<1>b\nc", "12 monkeys"]);
    assert_eq!(frames[3].cut_bytes, 7);
    assert_eq!(framer.finish().unwrap().bytes, b"<1>d");
}

#[test]
fn mutated_streams_cannot_forge_records() {
    mutate::short("syslog_stream", 500, fuzz);
}

#[test]
fn a_host_name_counts_only_from_a_relay_and_raw_text_is_matched() {
    let mut site = Site::new();
    for from in ["192.0.2.1", "198.51.100.1", "198.51.100.2"] {
        site.send(from, "<11>Feb 29 10:00:00 SW1 lacp: port down");
    }
    site.send("192.0.2.1", "<187>52: *Mar  1 00:01:02.003: %LINK-3-UPDOWN: changed state to down");
    site.send("192.0.2.1", "down, without a header");
    site.send("192.0.2.1", "<14>down, but only for information");
    assert_eq!(site.read("sw1", "a").unwrap().matches, 1);
    assert_eq!(site.read("192.0.2.1", "a").unwrap().matches, 3);
    assert!(site.read("198.51.100.2", "a").is_err());
}

#[test]
fn a_team_reads_another_teams_device_neither_by_address_nor_by_network() {
    let mut site = Site::new();
    site.send("192.0.2.9", "<11>down");
    assert!(site.read("192.0.2.9", "a").is_err());
    assert_eq!(site.read("192.0.2.0/24", "a").unwrap().lines, 0);
    assert_eq!(site.read("192.0.2.0/24", "b").unwrap().lines, 1);
}

#[test]
fn a_flood_is_counted_and_affects_only_its_sender() {
    let mut site = Site::new();
    for _ in 0..10_007 {
        site.send("192.0.2.1", "up");
    }
    site.send("192.0.2.2", "down");
    let flooded = site.read("192.0.2.1", "a").unwrap();
    assert_eq!((flooded.lines, flooded.dropped_messages), (10_000, 7));
    let other = site.read("192.0.2.2", "a").unwrap();
    assert_eq!((other.matches, other.gap), (1, None));
}

#[test]
fn the_spool_is_bounded_and_a_late_reader_learns_what_it_missed() {
    let mut site = Site::new();
    let oldest = site.directory.path().join("0");
    std::fs::File::create(&oldest).unwrap().set_len(spool::SPOOL_BYTES).unwrap();
    site.send("192.0.2.1", "down");
    let scan = site.read("192.0.2.1", "a").unwrap();
    assert_eq!((scan.matches, scan.skipped_bytes), (1, spool::SPOOL_BYTES));
}
