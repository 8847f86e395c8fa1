//! The simulated cluster: its nodes, disks and clocks.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::join_all;
use model::{NodeId, Revision, ShardId, ShardTime, WallTime};
use openraft::type_config::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::{
    apply, fsync,
    links::{LinkFaults, Links, Net},
    random_in,
};
use crate::{
    base::clock::Clock,
    fixture::stored,
    group::{PurgePolicy, Role, workers::Simulated},
    groups::{JoinAssignment, Options},
    shards::Shards,
    store::{
        disk::{Disk, MemoryDisk, PowerCutDisk, Space},
        keys::Keys,
        log::written_committed,
    },
};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Purges early enough that a replica that was down needs a snapshot.
const PURGE_POLICY: PurgePolicy = PurgePolicy { snapshot_after: 12, retained: 4 };

/// One machine's clocks, with its own boot id and a wall clock that is hours off from the others'.
struct OwnClock {
    node: NodeId,
    began: Instant,
}

impl OwnClock {
    fn new(node: NodeId) -> Self {
        Self { node, began: Instant::now() }
    }
}

impl Clock for OwnClock {
    fn wall(&self) -> WallTime {
        let hours = i64::try_from(self.node.0).unwrap() * 3_600_000;
        WallTime(i64::try_from(self.boot_millis()).unwrap() + hours)
    }

    fn boot(&self) -> u64 {
        self.node.0
    }

    fn boot_millis(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap() + self.node.0 * 1_000_000
    }
}

/// A machine, which outlives its node's process.
struct Machine {
    disk: Arc<MemoryDisk>,
    power: Arc<PowerCutDisk>,
    clock: Arc<OwnClock>,
}

/// A simulated cluster.
pub(crate) struct Cluster {
    pub(crate) net: Arc<Net>,
    machines: Mutex<BTreeMap<NodeId, Machine>>,
    shards: u32,
    founder: JoinAssignment,
}

impl Drop for Cluster {
    /// The network and its nodes refer to each other, so a long run would retain every history.
    fn drop(&mut self) {
        for node in self.all() {
            self.net.leave(node);
        }
    }
}

impl Cluster {
    /// Starts a cluster. The first node bootstraps it and leads all groups; all nodes are voters of all groups.
    pub(crate) async fn of(nodes: &[NodeId], shards: u32) -> Self {
        let net = Net::new();
        let mut machines = BTreeMap::new();
        let first = nodes[0];
        let machine = switched_on(first, None);
        let founder = start(&net, first, &machine, shards, None).await;
        machines.insert(first, machine);
        let join_assignment = JoinAssignment { cluster: founder.cluster().clone(), node: first };
        for node in &nodes[1..] {
            let machine = switched_on(*node, None);
            let join_assignment = JoinAssignment { node: *node, ..join_assignment.clone() };
            start(&net, *node, &machine, shards, Some(join_assignment)).await;
            machines.insert(*node, machine);
        }
        let voters = nodes.iter().copied().collect();
        for group in 0..=u64::from(shards) {
            founder.set_voters(group, &voters).await.unwrap();
        }
        Self { net, machines: Mutex::new(machines), shards, founder: join_assignment }
    }

    pub(crate) fn node(&self, node: NodeId) -> Shards {
        self.net.node(node).expect("the node runs")
    }

    /// Returns a random running node.
    pub(crate) fn any(&self) -> Shards {
        let mut running = self.net.running();
        assert!(!running.is_empty(), "all nodes are down");
        let at = usize::try_from(random_in(0..running.len() as u64)).unwrap();
        running.swap_remove(at).1
    }

    fn all(&self) -> Vec<NodeId> {
        self.machines.lock().keys().copied().collect()
    }

    /// Returns a shard's leader, if it is connected to another node in both directions.
    pub(crate) fn leader(&self, shard: ShardId) -> Option<Shards> {
        self.leader_of(Shards::group_number(shard))
    }

    fn leader_of(&self, group: u64) -> Option<Shards> {
        let running = self.net.running();
        let reaches = |id: NodeId| {
            let mut others = running.iter().map(|(other, _)| *other).filter(|o| *o != id);
            others.any(|other| self.net.carries(id, other) && self.net.carries(other, id))
        };
        let leads = |shards: &Shards| shards.progress(group).1;
        let found = running.iter().find(|(id, shards)| leads(shards) && reaches(*id));
        found.map(|(_, shards)| shards.clone())
    }

    /// Returns the current shard time according to the leader.
    pub(crate) fn shard_time(&self, shard: ShardId) -> ShardTime {
        let leader = self.leader(shard).expect("the shard has a leader");
        let role = *leader.role(shard).borrow();
        let Role::Leader(leadership) = role else { panic!("{role:?}") };
        leadership.shard_time(leader.clock().boot_millis())
    }

    /// Cuts a node off from all others.
    pub(crate) fn isolate(&self, node: NodeId) {
        for other in self.all().into_iter().filter(|other| *other != node) {
            self.net.cut(node, other);
            self.net.cut(other, node);
        }
    }

    /// Kills a node like a power cut: all or a suffix of the unsynced writes are lost.
    pub(crate) async fn kill(&self, node: NodeId) {
        self.machines.lock()[&node].power.cut_keeping(random_in(0..4));
        if let Some(shards) = self.net.leave(node) {
            shards.close().await;
        }
    }

    /// Stalls a node's disk. Pending syncs complete after `span`.
    pub(crate) fn hang_disk(&self, node: NodeId, span: Duration) {
        self.machines.lock()[&node].power.hang(span);
    }

    pub(crate) async fn restart_the_dead(&self) {
        for node in self.all() {
            if self.net.node(node).is_some() {
                continue;
            }
            let machine = switched_on(node, self.machines.lock().get(&node));
            let join_assignment = JoinAssignment { node, ..self.founder.clone() };
            start(&self.net, node, &machine, self.shards, Some(join_assignment)).await;
            self.machines.lock().insert(node, machine);
        }
    }

    /// Tries to transfer each shard's leadership to a random node.
    pub(crate) async fn shuffle_leaders(&self) {
        let all = self.all();
        for shard in (0..self.shards).map(ShardId) {
            let Some(leader) = self.leader(shard) else { continue };
            let to = all[usize::try_from(random_in(0..all.len() as u64)).unwrap()];
            // A transfer to a lagging node or to the leader fails, which is fine here.
            let _ = leader.transfer(Shards::group_number(shard), to).await;
        }
    }

    /// Sets the voters of each group to a random subset of at least two nodes.
    pub(crate) async fn shuffle_voters(&self) {
        let mut voters: BTreeSet<NodeId> = self.all().into_iter().collect();
        let out = usize::try_from(random_in(0..voters.len() as u64 + 1)).unwrap();
        if let Some(out) = voters.iter().nth(out).copied() {
            voters.remove(&out);
        }
        let change = async |group| self.try_voters(group, &voters).await;
        join_all((0..=u64::from(self.shards)).map(change)).await;
    }

    /// Makes all nodes voters again, with retries.
    pub(crate) async fn all_vote(&self) {
        let voters: BTreeSet<NodeId> = self.all().into_iter().collect();
        for group in 0..=u64::from(self.shards) {
            let all_in = async { while !self.try_voters(group, &voters).await {} };
            let done = timeout(WAIT_TIMEOUT, all_in).await.is_ok();
            assert!(done, "not all nodes became voters of group {group}\n{}", self.describe());
        }
    }

    /// Tries one membership change. After an error or a timeout it may still take effect.
    async fn try_voters(&self, group: u64, voters: &BTreeSet<NodeId>) -> bool {
        let Some(leader) = self.leader_of(group) else {
            sleep(POLL_INTERVAL).await;
            return false;
        };
        let changed = timeout(Duration::from_secs(2), leader.set_voters(group, voters)).await;
        if !matches!(changed, Ok(Ok(()))) {
            sleep(POLL_INTERVAL).await;
        }
        matches!(changed, Ok(Ok(())))
    }

    pub(crate) fn heal(&self) {
        self.net.heal();
    }

    pub(crate) fn set_link_faults(&self, faults: LinkFaults) {
        self.net.set_link_faults(faults);
    }

    /// Waits until other nodes lead all shards.
    pub(crate) async fn wait_for_other_leaders(&self, than: NodeId) {
        let led = || {
            let mut others = self.net.running();
            others.retain(|(id, _)| *id != than);
            let leads = |shard| others.iter().any(|(_, s)| s.role(shard).borrow().is_leader());
            (0..self.shards).map(ShardId).all(leads)
        };
        self.eventually(led, "others lead").await;
    }

    /// Waits until all replicas have the same applied index.
    pub(crate) async fn settle(&self) {
        let is_caught_up = || {
            let running = self.net.running();
            (0..=u64::from(self.shards)).all(|group| {
                let of_group = |shards: &Shards| shards.progress(group);
                let mut all = running.iter().map(|(_, shards)| of_group(shards));
                let Some((first, mut led)) = all.next() else { return false };
                all.all(|(applied, leads)| {
                    led |= leads;
                    applied == first
                }) && led
            })
        };
        self.eventually(is_caught_up, "all replicas are caught up").await;
    }

    async fn eventually(&self, done: impl Fn() -> bool, what: &str) {
        let wait = async {
            while !done() {
                sleep(POLL_INTERVAL).await;
            }
        };
        let done = timeout(WAIT_TIMEOUT, wait).await.is_ok();
        assert!(done, "not within {WAIT_TIMEOUT:?}: {what}\n{}", self.describe());
    }

    /// Returns each node's metrics of each group, one per line.
    fn describe(&self) -> String {
        let running = self.net.running();
        let of_group = |group: u64| {
            running.iter().map(move |(id, shards)| {
                let group = &shards.groups().all[usize::try_from(group).unwrap()];
                format!("node {id}: {}\n", *group.raft.metrics().borrow_watched())
            })
        };
        (0..=u64::from(self.shards)).flat_map(of_group).collect()
    }

    /// Compares the replicas byte by byte. The cluster must be idle.
    pub(crate) fn assert_equal(&self) {
        for (_, shards) in self.net.running() {
            for group in &shards.groups().all {
                drop(group.replica.write_back().unwrap());
            }
        }
        let machines = self.machines.lock();
        for group in 0..=u64::from(self.shards) {
            let held =
                |machine: &Machine| stored(machine.disk.as_ref(), Space::State, Keys::new(group));
            let mut all = machines.iter().map(|(id, machine)| (*id, held(machine)));
            let (first, expected) = all.next().expect("a cluster has a node");
            for (other, found) in all {
                assert!(found == expected, "group {group} differs on nodes {first} and {other}");
            }
        }
    }

    pub(crate) async fn close(self) {
        join_all(self.net.running().iter().map(|(_, shards)| shards.close())).await;
    }
}

impl Shards {
    /// Returns a group's applied revision on this node, and whether this node leads it.
    fn progress(&self, group: u64) -> (Revision, bool) {
        let group = &self.groups().all[usize::try_from(group).unwrap()];
        (group.replica.revision(), group.role_now().is_leader())
    }
}

/// Powers a machine on, with its previous disk and clock if it has them.
fn switched_on(node: NodeId, previous: Option<&Machine>) -> Machine {
    let disk = previous.map(|machine| Arc::clone(&machine.disk)).unwrap_or_default();
    let clock = previous.map(|machine| Arc::clone(&machine.clock));
    let clock = clock.unwrap_or_else(|| Arc::new(OwnClock::new(node)));
    Machine { power: PowerCutDisk::over(&disk), disk, clock }
}

async fn start(
    net: &Arc<Net>,
    node: NodeId,
    machine: &Machine,
    shards: u32,
    join_assignment: Option<JoinAssignment>,
) -> Shards {
    let power = Arc::clone(&machine.power);
    let fsync = Arc::new(move || fsync().max(power.hangs_for()));
    let options = Options {
        disk: Some(Arc::<PowerCutDisk>::clone(&machine.power) as Arc<dyn Disk>),
        fatal: Arc::new(|_| {}),
        transport: Arc::new(Links { from: node, net: Arc::clone(net) }),
        joins: join_assignment,
        clock: Arc::<OwnClock>::clone(&machine.clock) as Arc<dyn Clock>,
        simulated: Some(Simulated { fsync, apply, purge_policy: PURGE_POLICY }),
        ..Options::in_memory("home", shards)
    };
    let committed: Vec<_> = (0..=u64::from(shards))
        .map(|group| written_committed(machine.disk.as_ref(), Keys::new(group)).unwrap())
        .collect();
    let opened = Shards::open(options).await.unwrap();
    // The node must recover its commit index by itself, since the others may still be down.
    for (group, committed) in (0..).zip(committed) {
        let (applied, upto) = (opened.progress(group).0.0, committed.map_or(0, |id| id.index));
        assert!(
            applied >= upto,
            "node {node} had committed group {group} up to {upto}, but applied only {applied}"
        );
    }
    net.enter(node, opened.clone());
    opened
}
