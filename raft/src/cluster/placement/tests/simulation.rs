//! Random clusters under faults: every step is safe, and placement converges.

use std::{collections::BTreeSet, time::Duration};

use model::NodeId;

use super::{end_state, rng::SeededRng, world::World};
use crate::cluster::placement::{
    Action, Group, META, Node, Plan, Policy, Standing, Step, View, plan,
};

const CLUSTERS: u64 = 1_000;
/// More than enough for 33 groups, two at a time.
const MAX_ROUNDS: u64 = 2_000;
/// Rounds after which all revived nodes have caught up.
const RECOVERY_ROUNDS: u64 = 10;

#[test]
fn random_clusters_keep_their_quorums_and_settle() {
    for seed in mutate::seeds(CLUSTERS) {
        let _shown = SeedGuard(seed);
        live(seed);
    }
}

/// Prints the seed if the test fails.
struct SeedGuard(u64);

impl Drop for SeedGuard {
    #[expect(clippy::print_stderr, reason = "a failed test prints how to reproduce it")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("BELLWETHER_SEED={}", self.0);
        }
    }
}

fn live(seed: u64) {
    let mut seeded_rng = SeededRng::new(seed);
    let policy = policy(&mut seeded_rng);
    let view = view(&mut seeded_rng);
    let faults = seeded_rng.below(100);
    let failing = 10 * seeded_rng.below(4);
    let mut world = World::new(view, seeded_rng, failing);
    for _ in 0..faults {
        fault(&mut world);
        round(&mut world, &policy);
    }
    converge(&mut world, &policy);
    end_state::check(&world, &policy);
}

/// Ends the faults, leaving some nodes down for good, and runs rounds until nothing has moved for longer than any step
/// takes.
fn converge(world: &mut World, policy: &Policy) {
    world.failing = 0;
    let away: Vec<_> = world.view.nodes.keys().copied().filter(|id| !world.is_alive(*id)).collect();
    for id in away {
        if world.chance.percent(70) {
            world.revive(id);
        } else {
            world.view.nodes.get_mut(&id).unwrap().down_for = Some(policy.replace_after);
        }
    }
    let mut still = 0;
    let mut added = BTreeSet::new();
    for past in 0..MAX_ROUNDS {
        let plan = round(world, policy);
        if past > RECOVERY_ROUNDS {
            assert_not_abandoned(&plan, &mut added);
        }
        let moved = !plan.steps.is_empty();
        still = if moved { 0 } else { still + 1 };
        if still > 8 {
            return;
        }
    }
    panic!("placement does not converge:\n{}", plan(&world.view, policy));
}

/// Checks that a move started without faults is not abandoned.
fn assert_not_abandoned(plan: &Plan, added: &mut BTreeSet<(u64, NodeId)>) {
    for Step { group, action, .. } in &plan.steps {
        match action {
            Action::AddLearner { node } => drop(added.insert((*group, *node))),
            Action::DropLearner { node } => {
                assert!(
                    !added.contains(&(*group, *node)),
                    "a learner was added and dropped again:\n{plan}"
                );
            }
            Action::SetVoters { .. } | Action::Transfer { .. } => {}
        }
    }
}

fn round(world: &mut World, policy: &Policy) -> Plan {
    let plan = plan(&world.view, policy);
    bounded(world, &plan, policy);
    for step in &plan.steps {
        assert_safe(world, policy, step);
        let before = world.commits(step.group);
        world.execute(step);
        assert!(!before || world.commits(step.group), "{step} destroys the quorum");
    }
    world.pass();
    plan
}

fn bounded(world: &World, plan: &Plan, policy: &Policy) {
    let mut groups = plan.steps.iter().map(|step| step.group).collect::<Vec<_>>();
    groups.extend(plan.blocked.iter().map(|blocked| blocked.group));
    let distinct: BTreeSet<_> = groups.iter().collect();
    assert_eq!(distinct.len(), groups.len(), "a group appears twice:\n{plan}");
    let transfer = |step: &&Step| matches!(step.action, Action::Transfer { .. });
    let transfers = plan.steps.iter().filter(transfer).count();
    assert!(transfers <= policy.max_concurrent_moves, "too many transfers:\n{plan}");
    let mut moving: BTreeSet<_> = world.moving().collect();
    let before = moving.len();
    let moves =
        |step: &&Step| matches!(step.action, Action::AddLearner { .. } | Action::SetVoters { .. });
    moving.extend(plan.steps.iter().filter(moves).map(|step| step.group));
    assert!(moving.len() <= before.max(policy.max_concurrent_moves), "too many moves:\n{plan}");
}

fn assert_safe(world: &World, policy: &Policy, step: &Step) {
    let group = &world.view.groups[&step.group];
    let leader = group.leader.expect("only a leader can act");
    assert!(world.is_alive(leader) && world.quorum(&group.voters) && !group.changing, "{step}");
    match &step.action {
        Action::AddLearner { node } => {
            assert!(world.is_alive(*node), "{step}");
            assert!(!group.voters.contains(node) && !group.learners.contains_key(node), "{step}");
        }
        Action::SetVoters { voters } => voters_may_change(world, policy, group, voters),
        Action::Transfer { to } => {
            assert!(*to != leader && world.is_alive(*to) && group.voters.contains(to), "{step}");
            assert!(!group.lagging.contains(to), "{step}");
        }
        Action::DropLearner { node } => assert!(!is_briefly_down(world, policy, *node), "{step}"),
    }
}

fn voters_may_change(world: &World, policy: &Policy, group: &Group, voters: &BTreeSet<NodeId>) {
    assert!(voters.contains(&group.leader.unwrap()), "the leader leaves");
    assert!(world.quorum(voters), "no quorum afterwards");
    let level = voters.difference(&group.voters).all(|id| group.learners.get(id) == Some(&true));
    assert!(level, "a new voter is not caught up");
    let lost = group.voters.difference(voters).find(|id| is_briefly_down(world, policy, **id));
    assert_eq!(lost, None, "moved for a short absence");
    let removed = |id: &NodeId| world.view.nodes[id].standing == Standing::Removed;
    let may_be_even = group.voters.len().is_multiple_of(2)
        || group.voters.len() == 1
        || group.voters.iter().any(removed);
    assert!(!voters.len().is_multiple_of(2) || may_be_even, "an even number of voters");
}

/// Returns true if a node is down, but not long enough to lose its replicas.
fn is_briefly_down(world: &World, policy: &Policy, id: NodeId) -> bool {
    let node = &world.view.nodes[&id];
    let away = node.down_for.is_some_and(|away| away < policy.replace_after);
    node.standing == Standing::Active && away
}

fn fault(world: &mut World) {
    let nodes: Vec<_> = world.view.nodes.keys().copied().collect();
    let id = world.chance.one(&nodes).unwrap();
    match world.chance.below(40) {
        0 => world.view.nodes.get_mut(&id).unwrap().standing = Standing::Draining,
        1 => world.view.nodes.get_mut(&id).unwrap().standing = Standing::Removed,
        2 => world.view.nodes.get_mut(&id).unwrap().standing = Standing::Active,
        3 if nodes.len() < 9 => {
            let (region, zone) = place(&mut world.chance, 3, 3);
            world.join(region, zone);
        }
        4..8 if world.is_alive(id) => world.kill(id),
        4..16 if !world.is_alive(id) => world.revive(id),
        _ => {}
    }
}

fn policy(seeded_rng: &mut SeededRng) -> Policy {
    let replicas = seeded_rng.one(&[3, 3, 3, 3, 5, 2, 1]).unwrap();
    let preferred_region = seeded_rng.percent(25).then(|| "r0".to_owned());
    let max_concurrent_moves = usize::try_from(seeded_rng.below(4) + 1).unwrap();
    let everywhere = seeded_rng.percent(50);
    Policy { replicas, preferred_region, max_concurrent_moves, everywhere, ..Policy::default() }
}

fn place(seeded_rng: &mut SeededRng, regions: u64, zones: u64) -> (String, String) {
    (format!("r{}", seeded_rng.below(regions)), format!("z{}", seeded_rng.below(zones)))
}

fn view(seeded_rng: &mut SeededRng) -> View {
    let (regions, zones) = (seeded_rng.below(3) + 1, seeded_rng.below(3) + 1);
    let mut view = View::default();
    for id in 1..=seeded_rng.below(9) + 1 {
        let (region, zone) = place(seeded_rng, regions, zones);
        let (name, standing) = (format!("n{id}"), Standing::Active);
        let down_for = seeded_rng.percent(5).then_some(Duration::ZERO);
        view.nodes.insert(NodeId(id), Node { name, region, zone, standing, down_for });
    }
    for number in 0..=seeded_rng.below(33) {
        let group = group(seeded_rng, &view, number);
        view.groups.insert(number, group);
    }
    view
}

fn group(seeded_rng: &mut SeededRng, view: &View, number: u64) -> Group {
    let nodes: Vec<_> = view.nodes.keys().copied().collect();
    let sizes = if number == META { [1, 3, 5] } else { [1, 3, 3] };
    let sizes: Vec<_> = sizes.into_iter().filter(|size| *size <= nodes.len()).collect();
    let size = seeded_rng.one(&sizes).unwrap();
    let voters: BTreeSet<_> = seeded_rng.some(nodes.clone(), size).into_iter().collect();
    let extra = usize::try_from(seeded_rng.below(3)).unwrap();
    let others = nodes.into_iter().filter(|id| !voters.contains(id)).collect();
    let learners = seeded_rng.some(others, extra).into_iter().map(|id| (id, true)).collect();
    Group { voters, learners, ..Group::default() }
}
