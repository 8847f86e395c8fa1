//! The `redis` check, for Redis and Valkey.
//!
//! Invariant: it reads no key, and each of its commands takes a time that is independent of the amount of data. The
//! server has no timeout for commands.

pub(crate) mod fuzzing;

mod cluster;
mod commands;
mod failover;
mod info;
mod rejections;
mod replication;
mod rules;
mod series;
mod server;
#[cfg(test)]
mod tests;
mod trends;
mod writes;

use std::time::{Duration, UNIX_EPOCH};

use client::{
    Budget, ProbeError,
    redis::{Connection, Reply, explain},
    timings::{self, Timings},
};
use kit::{CheckKind, keys};
use model::kind::{Key, Metric};

use crate::{
    collection::{Collection, Sections},
    driver::Driver,
    probe::Database,
    rules::Rule,
    settings,
    statements::Ranking,
    target::Target,
};
use info::Info;
use rejections::Rejections;

/// The `redis` check kind.
pub const KIND: CheckKind = CheckKind::of::<Database<Redis>>();

const CLUSTER: &str = "the cluster's state";
const STATISTICS: &str = "the command statistics";
const BLOCKED: &str = "blocked clients";
const SLOW_LOG: &str = "the slow log";
/// The wait after the server has denied a command, because each attempt counts as an error there.
const DENIED_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Redis {
    rejections: Rejections,
    trends: trends::Trends,
    ranking: Ranking,
    blocked_interval: Duration,
    slow_log_interval: Duration,
}

impl Driver for Redis {
    const NAME: &'static str = "redis";
    const ABOUT: &'static str = "A Redis or Valkey server: its memory, clients, persistence, replication, cluster state and slow commands.";
    const EXAMPLE: &'static str = "\
resources:
  - type: DATABASE
    name: cache
    check:
      redis: { address: \"cache.example:6379\" }
";
    const KEYS: &'static [Key] = &[
        keys::ADDRESS,
        Key { about: "The ACL user to log in as; the default user if absent.", ..settings::USER },
        settings::PASSWORD_FILE,
        settings::PASSWORD_SECRET,
        Key {
            about: "Use TLS. It is off unless this or a certificate key is set.",
            ..settings::TLS
        },
        settings::VERIFY,
        keys::CA_FILE,
        keys::CA_SECRET,
        settings::SERVER_NAME,
        keys::CLIENT_CERT_FILE,
        keys::CLIENT_CERT_SECRET,
        keys::CLIENT_KEY_FILE,
        keys::CLIENT_KEY_SECRET,
        crate::replicas::KEY,
        rules::RULES_KEY,
    ];
    const METRICS: &'static [Metric] = &[
        timings::DURATION,
        timings::RESOLVE,
        timings::CONNECT,
        timings::TLS,
        Metric::new("connections", "", "Connections of clients, replicas and cluster nodes."),
        Metric::new("max_connections", "", "The value of `maxclients`, from Redis 6.2."),
        Metric::new("connections_percent", "%", "Share of `maxclients` in use."),
        Metric::new("is_replica", "", "1 on a replica, 0 on a primary."),
        Metric::new("replicas", "", "Connected replicas."),
        Metric::new(
            "replication_lag_seconds",
            "s",
            "Time since a connected replica received data; 0 up to the 10 s between heartbeats.",
        ),
        Metric::new("size_bytes", "bytes", "Memory in use."),
        Metric::new("maxmemory_percent", "%", "Share of `maxmemory` in use, if that is set."),
        Metric::new("keys", "", "Keys in all databases."),
        Metric::new("commands_per_second", "", "Current rate of commands."),
    ];
    const RULES: &'static [Rule] = rules::RULES;
    const PREFIX: &'static str = "redis";

    type Connection = Connection;

    async fn connect(
        &mut self,
        target: &Target,
        budget: Budget,
        timings: &mut Timings,
    ) -> Result<Connection, ProbeError> {
        Connection::open(&target.server, budget, timings).await
    }

    async fn collect(
        &mut self,
        connection: &mut Connection,
        target: &Target,
        budget: Budget,
        sections: &mut Sections,
    ) -> Result<(), ProbeError> {
        let mut session = Session { connection, target, budget };
        let text = session.text("INFO").await?;
        let info = Info::parse(&text);
        if info.text("redis_version").is_empty() && info.text("role").is_empty() {
            return Err(session.connection.not_redis());
        }
        let is_cluster = info.is_set("cluster_enabled");
        let cluster = if is_cluster { session.cluster().await? } else { Collection::default() };
        sections.store("the server's state", Ok(server::collect(&info, &mut self.rejections)));
        sections.store("trends", Ok(self.trends.collect(&info)));
        sections.store(CLUSTER, Ok(cluster));
        sections.store("reads", Ok(session.reads(&info).await?));
        // The server responds, so the rest must end well before the check times out.
        session.budget = budget.share(2);
        if info.mode() == "sentinel" {
            let failover = failover::read(&mut session, &info).await;
            sections.store("the quorum", failover.map_err(ProbeError::into_detail));
        } else {
            self.collect_commands(session, &info, sections).await;
        }
        Ok(())
    }

    fn is_usable(connection: &Connection) -> bool {
        connection.is_idle()
    }

    async fn close(connection: Connection) {
        connection.close().await;
    }
}

impl Redis {
    async fn collect_commands(
        &mut self,
        mut session: Session<'_>,
        info: &Info<'_>,
        sections: &mut Sections,
    ) {
        if sections.limits.is_enabled(rules::COMMITS_HANG)
            && sections.is_due(BLOCKED, self.blocked_interval)
        {
            let blocked = writes::read_blocked(&mut session, info).await;
            let is_denied = blocked.as_ref().is_ok_and(|found| !found.unchecked.is_empty());
            self.blocked_interval = if is_denied { DENIED_INTERVAL } else { Duration::ZERO };
            sections.store(BLOCKED, blocked.map_err(ProbeError::into_detail));
        }
        let text = session.text("INFO commandstats").await.map_err(ProbeError::into_detail);
        let statistics =
            text.map(|text| commands::statistics(&Info::parse(&text), &mut self.ranking));
        sections.store(STATISTICS, statistics);
        if sections.is_due(SLOW_LOG, self.slow_log_interval) {
            let slow_log = session.slow_log(server_time(info)).await;
            let is_denied = slow_log.as_ref().is_err_and(|error| !error.is_failure());
            self.slow_log_interval = if is_denied { DENIED_INTERVAL } else { Duration::ZERO };
            sections.store(SLOW_LOG, slow_log.map_err(ProbeError::into_detail));
        }
    }
}

/// Returns the server's time in seconds since 1970, or ours before Redis 6.2.
fn server_time(info: &Info<'_>) -> f64 {
    let own = || UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64();
    info.number("server_time_usec").map_or_else(own, |micros| micros / 1e6)
}

/// A connection during one check.
struct Session<'a> {
    connection: &'a mut Connection,
    target: &'a Target,
    budget: Budget,
}

impl Session<'_> {
    async fn call(&mut self, command: &str) -> Result<Reply, ProbeError> {
        let arguments: Vec<_> = command.split(' ').map(str::as_bytes).collect();
        match self.connection.call(&arguments, self.budget).await? {
            Reply::Error(error) => Err(explain(&error, command, &self.target.server)),
            reply => Ok(reply),
        }
    }

    async fn text(&mut self, command: &str) -> Result<String, ProbeError> {
        match self.call(command).await? {
            Reply::Bulk(text) => Ok(text),
            _ => Err(self.connection.not_redis()),
        }
    }

    async fn cluster(&mut self) -> Result<Collection, ProbeError> {
        match self.text("CLUSTER INFO").await {
            Ok(text) => Ok(cluster::collect(&Info::parse(&text))),
            Err(ProbeError::Missed { detail, .. }) => {
                Ok(Collection { missing_grant: Some(detail), ..Collection::default() })
            }
            Err(failure) => Err(failure),
        }
    }

    /// `INFO` does not show `replica-serve-stale-data no`. From Redis 7, `PING` gets the same error as a read.
    async fn reads(&mut self, info: &Info<'_>) -> Result<Collection, ProbeError> {
        let mut collection = Collection::default();
        if info.text("master_link_status") == "down"
            && let Reply::Error(error) = self.connection.call(&[b"PING"], self.budget).await?
            && error.starts_with("MASTERDOWN")
        {
            let reason = "the replica rejects all reads until it is in sync with its primary, because `replica-serve-stale-data` is off; check the link to the primary";
            collection.condition(rules::REJECTED_READS, reason.to_owned()).follows_upstream = true;
        }
        Ok(collection)
    }

    async fn slow_log(&mut self, now: f64) -> Result<Collection, ProbeError> {
        match self.call("SLOWLOG GET 10").await? {
            Reply::Array(entries) => Ok(commands::slow_log(&entries, now)),
            _ => Err(ProbeError::failed("the response is not a list")),
        }
    }
}
