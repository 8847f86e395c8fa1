//! Manages the topic's subscriptions through the admin API.

use std::collections::BTreeMap;

use futures_util::future::{BoxFuture, FutureExt};
use kit::sink::{Subscription, SubscriptionChange, SubscriptionError, Subscriptions};
use model::{WallTime, delivery::SubscribeFrom};
use reqwest::{Method, StatusCode};
use serde::Deserialize;
use serde_json::json;
use url::form_urlencoded::byte_serialize;

use super::{
    PulsarSink,
    admin::{Asked, Request},
};

#[derive(Default, Deserialize)]
struct TopicStats {
    #[serde(default)]
    partitions: BTreeMap<String, PartitionStats>,
}

#[derive(Deserialize)]
struct PartitionStats {
    #[serde(default)]
    subscriptions: BTreeMap<String, SubscriptionStats>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[derive(Default)]
struct SubscriptionStats {
    /// May be negative briefly.
    msg_backlog: i64,
    r#type: Option<String>,
    consumers: Vec<Consumer>,
    /// 0 if nothing has been acknowledged yet.
    last_acked_timestamp: i64,
    /// False for the subscriptions of readers, which end with the reader.
    is_durable: Option<bool>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[derive(Default)]
struct Consumer {
    consumer_name: String,
}

impl Subscriptions for PulsarSink {
    fn list(&self) -> BoxFuture<'_, Result<Vec<Subscription>, SubscriptionError>> {
        async move {
            let asked = self.admin.with(&self.access).await?;
            Ok(self.all(&asked).await?.into_iter().map(|(found, _)| found).collect())
        }
        .boxed()
    }

    fn change<'a>(
        &'a self,
        name: &'a str,
        change: SubscriptionChange,
    ) -> BoxFuture<'a, Result<(), SubscriptionError>> {
        async move {
            if matches!(name, "." | "..") {
                return Err(SubscriptionError::NoSuch(name.to_owned()));
            }
            let asked = self.admin.with(&self.access).await?;
            let escaped: String = byte_serialize(name.as_bytes()).collect();
            // Form encoding writes a space as `+`, but a path needs `%20`.
            let escaped = escaped.replace('+', "%20");
            let path = format!("persistent/{}/subscription/{escaped}", self.topic.path());
            match change {
                SubscriptionChange::Create(from) => {
                    // Otherwise the broker might auto-create a topic of the wrong type for the subscription.
                    asked.topic(&self.topic, self.settings.shards).await?;
                    create(&asked, &path, name, from).await?;
                    match from {
                        SubscribeFrom::Time(_) => reset(&asked, &path, name, from)
                            .await
                            .map_err(|why| half_done(name, &why)),
                        SubscribeFrom::Oldest | SubscribeFrom::Latest => Ok(()),
                    }
                }
                // Each partition applies a change independently, so first check that none would reject it.
                SubscriptionChange::Reset(from) => {
                    let (_, lacking) = self.one(&asked, name).await?;
                    if lacking > 0 {
                        let problem = format!("it is missing from {lacking} of the topic's partitions");
                        let remedy = "create it, which adds it there, and then reset it";
                        return Err(conflict(name, problem, remedy));
                    }
                    reset(&asked, &path, name, from).await
                }
                SubscriptionChange::Delete => {
                    let (found, _) = self.one(&asked, name).await?;
                    if found.consumers > 0 {
                        return Err(in_use(name));
                    }
                    match ask(&asked, name, Request::new(Method::DELETE, &path)).await {
                        // The subscription may have been missing from some partitions.
                        Err(SubscriptionError::NoSuch(_)) => self.is_gone(&asked, name).await,
                        deleted => deleted,
                    }
                }
            }
        }
        .boxed()
    }
}

impl PulsarSink {
    /// Returns all subscriptions, sorted by name, each with the number of partitions that it is missing from.
    async fn all(
        &self,
        asked: &Asked<'_>,
    ) -> Result<Vec<(Subscription, usize)>, SubscriptionError> {
        let all = asked.partitions(&self.topic).await? as usize;
        let path = format!("persistent/{}/partitioned-stats?perPartition=true", self.topic.path());
        let mut stats: TopicStats = asked.get_large(&path).await?.unwrap_or_default();
        // If no partition responds, the map contains the topic itself.
        stats.partitions.retain(|name, _| name.contains("-partition-"));
        let silent = all.saturating_sub(stats.partitions.len());
        if silent > 0 {
            return Err(SubscriptionError::Unavailable {
                place: self.topic.to_string(),
                problem: format!("{silent} of its {all} partitions do not respond"),
                remedy: "check the brokers",
            });
        }
        Ok(together(stats))
    }

    async fn one(
        &self,
        asked: &Asked<'_>,
        name: &str,
    ) -> Result<(Subscription, usize), SubscriptionError> {
        let found = self.all(asked).await?.into_iter().find(|(found, _)| found.name == name);
        found.ok_or_else(|| SubscriptionError::NoSuch(name.to_owned()))
    }

    async fn is_gone(&self, asked: &Asked<'_>, name: &str) -> Result<(), SubscriptionError> {
        match self.one(asked, name).await {
            Err(SubscriptionError::NoSuch(_)) => Ok(()),
            Err(why) => Err(why),
            Ok(_) => {
                Err(conflict(name, "a part of it is still there".to_owned(), "delete it again"))
            }
        }
    }
}

/// Merges the per-partition parts of each subscription.
fn together(stats: TopicStats) -> Vec<(Subscription, usize)> {
    let mut found: BTreeMap<String, (Subscription, Vec<String>, usize)> = BTreeMap::new();
    let all = stats.partitions.len();
    let parts = stats.partitions.into_values().flat_map(|part| part.subscriptions);
    for (name, part) in parts.filter(|(_, part)| part.is_durable != Some(false)) {
        let (whole, consumers, lacking) = found.entry(name.clone()).or_insert_with(|| {
            let (kind, last_acknowledged) = (None, None);
            let new = Subscription { name, kind, consumers: 0, backlog: 0, last_acknowledged };
            (new, Vec::new(), all)
        });
        *lacking -= 1;
        whole.backlog += u64::try_from(part.msg_backlog).unwrap_or(0);
        whole.kind = whole.kind.take().or(part.r#type);
        let acknowledged = Some(part.last_acked_timestamp).filter(|at| *at > 0).map(WallTime);
        whole.last_acknowledged = whole.last_acknowledged.max(acknowledged);
        consumers.extend(part.consumers.into_iter().map(|consumer| consumer.consumer_name));
    }
    let count = |(mut whole, mut consumers, lacking): (Subscription, Vec<String>, usize)| {
        consumers.sort_unstable();
        consumers.dedup();
        whole.consumers = consumers.len() as u64;
        (whole, lacking)
    };
    found.into_values().map(count).collect()
}

/// Creates a subscription on all partitions, before the first message or after the last.
async fn create(
    asked: &Asked<'_>,
    path: &str,
    name: &str,
    from: SubscribeFrom,
) -> Result<(), SubscriptionError> {
    let end = match from {
        SubscribeFrom::Oldest | SubscribeFrom::Time(_) => -1,
        SubscribeFrom::Latest => i64::MAX,
    };
    let position = json!({"ledgerId": end, "entryId": end, "partitionIndex": -1});
    let request = Request::new(Method::PUT, path).with_json(&position);
    ask(asked, name, request).await
}

async fn reset(
    asked: &Asked<'_>,
    path: &str,
    name: &str,
    from: SubscribeFrom,
) -> Result<(), SubscriptionError> {
    let path = match from {
        SubscribeFrom::Latest => format!("{path}/skip_all"),
        SubscribeFrom::Oldest => format!("{path}/resetcursor/0"),
        SubscribeFrom::Time(time) => format!("{path}/resetcursor/{}", time.0.max(0)),
    };
    ask(asked, name, Request::new(Method::POST, &path)).await
}

fn half_done(name: &str, why: &SubscriptionError) -> SubscriptionError {
    let problem = format!("it was created, but starts at the oldest event ({why})");
    let remedy = "reset it to the time at which it should start";
    SubscriptionError::Conflict { name: name.to_owned(), problem, remedy }
}

fn conflict(name: &str, problem: String, remedy: &'static str) -> SubscriptionError {
    SubscriptionError::Conflict { name: name.to_owned(), problem, remedy }
}

fn in_use(name: &str) -> SubscriptionError {
    conflict(name, "consumers are connected".to_owned(), "stop them, and try again")
}

async fn ask(asked: &Asked<'_>, name: &str, request: Request<'_>) -> Result<(), SubscriptionError> {
    let (path, is_deletion) = (request.path, request.method == Method::DELETE);
    let answer = asked.send(request).await?;
    let status = answer.status();
    match status {
        StatusCode::NOT_FOUND => Err(SubscriptionError::NoSuch(name.to_owned())),
        StatusCode::CONFLICT => {
            let remedy = "reset it to change its position";
            Err(conflict(name, "it already exists".to_owned(), remedy))
        }
        StatusCode::PRECONDITION_FAILED if is_deletion => Err(in_use(name)),
        StatusCode::PRECONDITION_FAILED => {
            Err(conflict(name, asked.reason(answer).await, "try again in a moment"))
        }
        _ => Ok(asked.well(path, answer).await.map(drop)?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_of_a_subscription_make_one() {
        let part = |backlog: u64, at: i64, consumer: &str| {
            json!({"subscriptions": {"s": {"msgBacklog": backlog, "type": "Failover",
                "lastAckedTimestamp": at, "consumers": [{"consumerName": consumer}]}}})
        };
        let stats = json!({"partitions": {"p0": part(3, 0, "a"), "p1": part(4, 7, "b"),
            "p2": part(0, 5, "a"), "p3": {"subscriptions": {"new": {"msgBacklog": -1}, "reader": {"isDurable": false}}}}});
        let found = together(serde_json::from_value(stats).unwrap());
        assert_eq!(
            found[1],
            (
                Subscription {
                    name: "s".to_owned(),
                    kind: Some("Failover".to_owned()),
                    consumers: 2,
                    backlog: 7,
                    last_acknowledged: Some(WallTime(7)),
                },
                1
            )
        );
        let (new, lacking) = &found[0];
        assert_eq!((new.name.as_str(), &new.kind, new.backlog, *lacking), ("new", &None, 0, 3));
        assert_eq!(found.len(), 2);
    }
}
