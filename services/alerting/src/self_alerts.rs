//! Alerts about the cluster itself.

use std::{sync::Arc, time::Duration};

use alerts::{DesiredAlert, OwnProblem, Scope, channel_title};
use futures_util::future::join_all;
use model::{Millis, ShardId};
use raft::{NodeStanding, SinkState};
use tokio::time::sleep;

use crate::{
    Settings, leader_state::LeaderState, node_problems, rules::failing_log_stores, undelivered,
};

const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Longer than a restart or an election takes.
const PENDING_FOR: Millis = Millis::from_secs(60);
/// Keeps a flapping condition firing as one alert.
const KEEP_FIRING_FOR: Millis = Millis::from_secs(30);

pub(crate) async fn run((leader, settings): (Arc<LeaderState>, Arc<Settings>)) {
    let (shards, mut dropped) = (&leader.shared.shards, leader.dispatcher.lock().dropped_alerts());
    loop {
        let has_leader = async |shard: ShardId| {
            let has_leader = shards.barrier(shard).await.is_ok();
            leader.caught_up.lock().extend(has_leader.then_some(shard));
            has_leader
        };
        let leaderless = join_all(shards.shard_ids().map(has_leader))
            .await
            .into_iter()
            .filter(|has_leader| !has_leader)
            .count();
        let summary = format!(
            "{leaderless} shards have no leader, and their resources are not checked; see `bellwether cluster status`"
        );
        let mut desired_alert = Vec::from_iter(
            (leaderless > 0).then(|| settings.self_alert(OwnProblem::ShardsDown, &[], summary)),
        );
        let (nodes, problems) =
            tokio::join!(node_alerts(&leader, &settings), node_problems::poll(&leader, &settings));
        desired_alert.extend(nodes);
        desired_alert.extend(problems);
        desired_alert.extend(alerting_failures(&leader, &settings));
        desired_alert.extend(full_teams(&leader, &settings));
        desired_alert.iter_mut().for_each(|one| one.pending_for = PENDING_FOR);
        {
            let mut dispatcher = leader.dispatcher.lock();
            if std::mem::replace(&mut dropped, dispatcher.dropped_alerts()) != dropped {
                let summary = format!(
                    "there are more than {} alerts, and new ones are dropped; fix the rule or client that creates them",
                    alerts::MAX_ALERTS
                );
                tracing::error!("{summary}");
                desired_alert.push(settings.self_alert(OwnProblem::TooManyAlerts, &[], summary));
            }
            desired_alert.extend(undelivered::reports(&dispatcher, &settings, leader.now()));
            dispatcher.raise(
                alerts::Dispatcher::SELF_ALERTS,
                desired_alert,
                KEEP_FIRING_FOR,
                leader.now(),
            );
        }
        sleep(if leaderless > 0 { POLL_INTERVAL / 10 } else { POLL_INTERVAL }).await;
    }
}

async fn node_alerts(leader: &LeaderState, settings: &Settings) -> Vec<DesiredAlert> {
    let shards = &leader.shared.shards;
    let (survey, sinks) = tokio::join!(shards.survey(), shards.survey_sinks());
    let mut desired_alert = Vec::new();
    for (id, record) in
        shards.nodes().iter().filter(|(_, record)| record.standing != NodeStanding::Removed)
    {
        let name = &*record.facts.name;
        if let Some(reason) = survey.unreachable.get(id) {
            let summary = format!("the Bellwether node {name} does not respond");
            let mut alert = settings.self_alert(OwnProblem::NodeDown, &[("node", name)], summary);
            alert.annotations.insert("description".to_owned(), reason.clone());
            desired_alert.push(alert);
        }
        // The leader reports its own disk without storing the alert.
        let disk = survey.reports.get(id).and_then(|report| report.disk.as_ref());
        if disk.is_some_and(|disk| disk.full) && *id != shards.node_id() {
            desired_alert.push(settings.self_alert(
                OwnProblem::DiskFull,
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
        desired_alert.push(settings.self_alert(
            OwnProblem::SinkFailing,
            &[("sink", &sink.name)],
            summary,
        ));
    }
    desired_alert
}

fn full_teams(leader: &LeaderState, settings: &Settings) -> Vec<DesiredAlert> {
    let teams = leader.dispatcher.lock().full_teams();
    let alert = |team: &Scope| {
        let scope = team.to_string();
        let summary = format!(
            "{scope} has used its share of the alert limit, and its new alerts are dropped"
        );
        let alert = settings.self_alert(OwnProblem::TooManyAlerts, &[("scope", &scope)], summary);
        settings.for_team(alert, team)
    };
    teams.iter().map(alert).collect()
}

fn alerting_failures(leader: &LeaderState, settings: &Settings) -> Vec<DesiredAlert> {
    let mut failing = leader.dispatcher.lock().failing();
    failing.extend(leader.shared.counts.failing.lock().clone());
    let channels = failing.iter().map(|(channel, reason)| {
        let alert = settings.self_alert(
            OwnProblem::ReceiverFailing,
            &[("channel", channel)],
            format!("notifications do not reach {}: {reason}", channel_title(channel)),
        );
        match settings.integrations.get(channel) {
            Some(integration) => settings.for_team(alert, &integration.channel.scope),
            None => alert,
        }
    });
    let evaluations = leader.shared.evaluations.lock().clone().unwrap_or_default();
    let log_stores = failing_log_stores(leader, settings, &evaluations);
    let mut errors = evaluations.errors;
    errors.retain(|origin, _| !evaluations.paused.contains(origin));
    let groups = settings.rules.iter().filter_map(|group| {
        let (rule, reason) =
            group.rules.iter().find_map(|rule| Some((rule, errors.get(&rule.origin)?)))?;
        let alert = settings.self_alert(
            OwnProblem::RuleFailing,
            &[("rule_group", &group.name)],
            format!("the rule {} fails: {reason}", rule.name),
        );
        Some(settings.for_team(alert, &group.scope))
    });
    channels.chain(groups).chain(log_stores).collect()
}
