use super::*;

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const HEARD: WallTime = WallTime(5_000);

/// A directory with a clock that the test advances.
struct Cluster {
    directory: Directory,
    now: Instant,
}

impl Cluster {
    fn start() -> Self {
        let now = Instant::now();
        Self { directory: Directory::new(now), now }
    }

    fn run(&mut self, time: Duration, has_quorum: bool) {
        for _ in 0..time.as_secs() {
            self.now += Duration::from_secs(1);
            self.directory.tick(has_quorum, self.now);
        }
    }

    fn connect(&mut self, node: NodeId) {
        let connection = Connection {
            node: node.to_string(),
            version: String::new(),
            since: WallTime(0),
            status: Status::default(),
            has_clone: false,
            can_scrape: true,
        };
        self.directory.update(node, "web1", Presence::Connected(connection), self.now);
    }

    fn leave(&mut self, node: NodeId, is_node_fault: bool) {
        let left = Presence::Left { last_heard: HEARD, is_node_fault };
        self.directory.update(node, "web1", left, self.now);
    }

    fn standing(&self) -> Standing {
        self.directory.standing("web1", self.now)
    }
}

#[test]
fn semantics_30_an_agent_gets_a_grace_period_after_a_start_until_it_has_connected() {
    let mut cluster = Cluster::start();
    assert_eq!(cluster.standing(), Standing::Reconnecting(Miss::Restart));
    cluster.connect(N1);
    cluster.leave(N1, false);
    assert_eq!(cluster.standing(), Standing::Silent(Some(HEARD)));

    let mut cluster = Cluster::start();
    cluster.run(RECONNECT_GRACE, true);
    assert_eq!(cluster.standing(), Standing::Silent(None));
}

#[test]
fn semantics_30_a_lost_node_excuses_its_own_agents_once() {
    let mut cluster = Cluster::start();
    cluster.connect(N2);
    cluster.directory.lose_node(N1, cluster.now);
    assert!(matches!(cluster.standing(), Standing::Connected(_)));
    for _ in 0..2 {
        cluster.directory.lose_node(N2, cluster.now);
        assert_eq!(cluster.standing(), Standing::Reconnecting(Miss::Takeover));
        cluster.run(RECONNECT_GRACE / 2, true);
    }
    cluster.directory.lose_node(N2, cluster.now);
    assert_eq!(cluster.standing(), Standing::Silent(None));
    assert!(cluster.directory.has_lost_its_node("web1"));
    cluster.connect(N1);
    cluster.leave(N1, false);
    assert!(!cluster.directory.has_lost_its_node("web1"));
}

#[test]
fn semantics_30_a_stall_or_a_lost_quorum_of_this_node_excuses_its_agents() {
    for is_stall in [true, false] {
        let mut cluster = Cluster::start();
        cluster.connect(N1);
        cluster.run(RECONNECT_GRACE, true);
        if is_stall {
            cluster.now += 5 * RECONNECT_GRACE;
        } else {
            cluster.run(5 * RECONNECT_GRACE, false);
        }
        cluster.leave(N1, false);
        assert_eq!(cluster.standing(), Standing::Reconnecting(Miss::Restart));
        cluster.run(RECONNECT_GRACE, true);
        assert_eq!(cluster.standing(), Standing::Reconnecting(Miss::Restart));
        cluster.run(Duration::from_secs(1), true);
        assert_eq!(cluster.standing(), Standing::Silent(Some(HEARD)));
    }
}

#[test]
fn the_end_of_an_old_connection_does_not_hide_the_new_one() {
    let mut cluster = Cluster::start();
    cluster.connect(N1);
    cluster.connect(N2);
    assert_eq!(cluster.directory.connections()["web1"].node, "2");
    cluster.leave(N1, true);
    assert_eq!(cluster.directory.connections()["web1"].node, "2");
    cluster.leave(N2, false);
    assert_eq!(cluster.standing(), Standing::Silent(Some(HEARD)));
    cluster.run(RETENTION, true);
    assert!(cluster.directory.agents.is_empty());
}

#[test]
fn semantics_30_congestion_postpones_silence_for_a_bounded_time() {
    let mut cluster = Cluster::start();
    cluster.connect(N1);
    cluster.leave(N1, false);
    let mut congested_after = |time| {
        cluster.run(time, true);
        let before = cluster.standing();
        cluster.directory.record_congestion(cluster.now);
        (before, cluster.standing())
    };
    let (silent, waiting) = (Standing::Silent(Some(HEARD)), Standing::Reconnecting(Miss::Overload));
    assert_eq!(congested_after(Duration::ZERO), (silent.clone(), waiting.clone()));
    assert_eq!(congested_after(CONGESTION_COOLDOWN), (silent.clone(), waiting));
    assert_eq!(congested_after(CONGESTION_GRACE), (silent.clone(), silent));
}
