//! Alerts about the cluster itself.

use std::{sync::Arc, time::Duration};

use alerts::Wanted;
use futures_util::future::join_all;
use model::{Millis, ShardId};
use raft::{NodeStanding, SinkState};
use tokio::time::sleep;

use crate::{Settings, leader_state::LeaderState};

const LOOK: Duration = Duration::from_secs(10);
/// Longer than a restart or an election takes.
const HOLD: Millis = Millis::from_secs(60);
/// Keeps a flapping condition firing as one alert.
const KEEP: Millis = Millis::from_secs(30);

pub(crate) async fn run((leader, settings): (Arc<LeaderState>, Arc<Settings>)) {
    let (shards, mut turned_away) = (&leader.shared.shards, leader.desk.lock().turned_away());
    loop {
        let is_led = async |shard: ShardId| {
            let is_led = shards.barrier(shard).await.is_ok();
            leader.level.lock().extend(is_led.then_some(shard));
            is_led
        };
        let silent = join_all(shards.shard_ids().map(is_led))
            .await
            .into_iter()
            .filter(|is_led| !is_led)
            .count();
        let summary = format!(
            "{silent} shards have no leader, and their resources are not checked; see `bellwether cluster status`"
        );
        let mut wanted = Vec::from_iter(
            (silent > 0).then(|| settings.own("BellwetherShardsDown", "critical", &[], summary)),
        );
        wanted.extend(of_nodes(&leader, &settings).await);
        wanted.extend(of_alerting(&leader, &settings));
        wanted.iter_mut().for_each(|one| one.hold = HOLD);
        {
            let mut desk = leader.desk.lock();
            if std::mem::replace(&mut turned_away, desk.turned_away()) != turned_away {
                let summary = format!(
                    "there are more than {} alerts, and new ones are dropped; fix the rule or client that creates them",
                    alerts::MOST_ALERTS
                );
                tracing::error!("{summary}");
                wanted.push(settings.own("BellwetherTooManyAlerts", "critical", &[], summary));
            }
            desk.raise(alerts::Desk::OWN, wanted, KEEP, leader.now());
        }
        sleep(if silent > 0 { LOOK / 10 } else { LOOK }).await;
    }
}

async fn of_nodes(leader: &LeaderState, settings: &Settings) -> Vec<Wanted> {
    let shards = &leader.shared.shards;
    let ((survey, sinks), mut wanted) =
        (tokio::join!(shards.survey(), shards.survey_sinks()), Vec::new());
    for (id, record) in
        shards.nodes().iter().filter(|(_, record)| record.standing != NodeStanding::Removed)
    {
        let name = &*record.facts.name;
        if let Some(why) = survey.silent.get(id) {
            wanted.push(settings.own(
                "BellwetherNodeDown",
                "warning",
                &[("node", name)],
                format!("the node {name} does not respond: {why}"),
            ));
        }
        // The leader reports its own disk without storing the alert.
        let disk = survey.reports.get(id).and_then(|report| report.disk.as_ref());
        if disk.is_some_and(|disk| disk.full) && *id != shards.node_id() {
            wanted.push(settings.own(
                "BellwetherDiskFull",
                "critical",
                &[("node", name)],
                format!("the disk of the node {name} is full"),
            ));
        }
    }
    for sink in sinks.nodes.values().flatten().filter(|sink| sink.state != SinkState::Ok) {
        let summary = format!(
            "events do not reach the sink {}: {}",
            sink.name,
            sink.last_error.as_deref().unwrap_or_default()
        );
        wanted.push(settings.own(
            "BellwetherSinkFailing",
            "warning",
            &[("sink", &sink.name)],
            summary,
        ));
    }
    wanted
}

fn of_alerting(leader: &LeaderState, settings: &Settings) -> Vec<Wanted> {
    let mut failing = leader.desk.lock().failing();
    failing.extend(leader.shared.counts.failing.lock().clone());
    let channels = failing.iter().map(|(channel, why)| {
        settings.own(
            "BellwetherReceiverFailing",
            "critical",
            &[("channel", channel)],
            format!("notifications do not reach {channel}: {why}"),
        )
    });
    let errors =
        leader.shared.evaluations.lock().as_ref().map(|all| all.errors.clone()).unwrap_or_default();
    let groups = settings.rules.iter().filter_map(|group| {
        let (rule, why) =
            group.rules.iter().find_map(|rule| Some((rule, errors.get(&rule.origin)?)))?;
        Some(settings.own(
            "BellwetherRuleFailing",
            "warning",
            &[("rule_group", &group.name)],
            format!("the rule {} fails: {why}", rule.name),
        ))
    });
    channels.chain(groups).collect()
}
