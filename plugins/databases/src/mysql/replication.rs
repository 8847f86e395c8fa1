//! The server's role, and the state of each channel through which it replicates.
//!
//! Invariant: an outage of a source explains only that its own channel is reconnecting.

use model::details::Table;

use super::{
    rules::{READ_ONLY, REPLICA_DISCONNECTED, REPLICA_LAG, REPLICA_STOPPED, SEMI_SYNC},
    server::{Server, Values},
};
use crate::{
    collection::Collection,
    literals::{Dialect, redact},
    rows::{Row, Rows, cell, number},
    rules::format_seconds,
    topology::{Replication, host_and_port},
};

/// The characters of the server's last error that fit in a reason.
const MAX_ERROR_CHARS: usize = 110;

/// Returns the statement that lists all channels, and another spelling for an unknown server.
pub(super) fn statements(server: &Server<'_>) -> [&'static str; 2] {
    match server.version {
        _ if server.is_mariadb => ["SHOW ALL SLAVES STATUS", "SHOW REPLICA STATUS"],
        version if version < [8, 0, 22] => ["SHOW SLAVE STATUS", "SHOW REPLICA STATUS"],
        _ => ["SHOW REPLICA STATUS", "SHOW SLAVE STATUS"],
    }
}

/// The replication from one source. Its fields have the names of MySQL 5.7 in lower case, which dashboards use.
struct Channel<'a>(Vec<(String, &'a str)>);

impl<'a> Channel<'a> {
    fn new(row: Row<'a>) -> Self {
        let rename = |name: &str| {
            name.to_ascii_lowercase().replace("source", "master").replace("replica_", "slave_")
        };
        Self(row.fields().filter_map(|(name, value)| Some((rename(name), value?))).collect())
    }

    fn text(&self, name: &str) -> &'a str {
        self.0.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }

    fn name(&self) -> String {
        [self.text("channel_name"), self.text("connection_name")].concat()
    }

    fn address(&self) -> String {
        host_and_port(self.text("master_host"), self.text("master_port"))
    }

    /// Returns the source for a reason, with the channel's name if it has one.
    fn source(&self) -> String {
        match self.name() {
            name if name.is_empty() => self.address(),
            name => format!("{} (channel {name})", self.address()),
        }
    }

    fn is_reconnecting(&self) -> bool {
        !["Yes", "No"].contains(&self.text("slave_io_running"))
    }

    /// Returns the lag beyond the configured delay. It is NULL while a thread is stopped.
    fn lag(&self) -> Option<f64> {
        let delay = number(self.text("sql_delay")).unwrap_or(0.0);
        let lag = (number(self.text("seconds_behind_master"))? - delay).max(0.0);
        // A replica that is still connecting may report 0, although it cannot know what it has missed.
        (lag > 0.0 || self.text("slave_io_running") == "Yes").then_some(lag)
    }

    /// Returns the last error of a thread, `io` or `sql`. Errors in applying changes quote rows and statements.
    fn error(&self, thread: &str) -> Option<String> {
        let code = self.text(&format!("last_{thread}_errno"));
        let message = self.text(&format!("last_{thread}_error"));
        let message = match thread {
            "io" => message.rsplit("message: ").next().unwrap_or_default().to_owned(),
            _ => without_values(message),
        };
        let message: String = message.chars().take(MAX_ERROR_CHARS).collect();
        (!["", "0"].contains(&code)).then(|| format!("error {code}: {message}"))
    }

    fn judge(&self, is_upstream: bool, collection: &mut Collection) {
        let source = self.source();
        let channel = self.name();
        let advice = |thread, repair: &str| match self.error(thread) {
            Some(error) => format!("{repair}; {error}"),
            None if thread == "io" && self.is_reconnecting() => repair.to_owned(),
            None => "run START REPLICA".to_owned(),
        };
        if self.text("slave_sql_running") != "Yes" {
            let advice = advice("sql", "fix the cause and run START REPLICA");
            let reason = format!("changes from {source} are not applied; {advice}");
            collection.condition(REPLICA_STOPPED, reason).about(&channel);
        }
        if self.text("slave_io_running") != "Yes" {
            let advice = advice("io", "check the source and the network");
            let reason = format!("not connected to {source}; {advice}");
            collection.condition(REPLICA_DISCONNECTED, reason).about(&channel).follows_upstream =
                is_upstream && self.is_reconnecting();
        }
        if let Some(lag) = self.lag() {
            let behind = format_seconds(lag);
            let reason = format!(
                "{behind} behind {source}; look for large transactions, locks or slow disks on the replica"
            );
            collection.measure(REPLICA_LAG, lag, reason).about(&channel);
        }
    }

    fn series(&self, collection: &mut Collection) {
        let labels = ["master_host", "master_uuid", "channel_name", "connection_name"];
        let is_series = |name: &str| {
            !labels.contains(&name) && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
        };
        let values = labels.map(|name| (name, self.text(name)));
        for (name, text) in self.0.iter().filter(|(name, _)| is_series(name)) {
            let is_waiting = ["Connecting", "Preparing"].contains(text);
            let value = number(text).or(is_waiting.then_some(0.0));
            collection.sample(&format!("mysql_slave_status_{name}"), &values, value);
        }
    }
}

/// Ends a message at its first quoted value. Servers nest quotes without escaping them, so no value's end can be found.
fn without_values(message: &str) -> String {
    let message = message.trim_start_matches("Error '").replace("n't ", "n’t ");
    redact(message.split(['\'', '"', '`']).next().unwrap_or_default(), Dialect::Mysql)
}

/// `is_secondary` is true for a member of Group Replication that is not its primary.
pub(super) fn collect(server: &Server<'_>, rows: &Rows, is_secondary: bool) -> Collection {
    // Group Replication keeps a channel for recovery, which is stopped in normal operation.
    let is_asynchronous = |channel: &Channel<'_>| !channel.name().starts_with("group_replication_");
    let mut channels: Vec<_> = rows.iter().map(Channel::new).filter(is_asynchronous).collect();
    // The topology has one upstream per server. It is the source whose outage may need explaining.
    channels.sort_by_key(|channel| !channel.is_reconnecting());
    let mut collection = Collection::default();
    describe_role(server, is_secondary || !channels.is_empty(), &mut collection);
    for (index, channel) in channels.iter().enumerate() {
        channel.judge(index == 0, &mut collection);
        channel.series(&mut collection);
    }
    if !channels.is_empty() {
        describe_sources(&channels, &mut collection);
    }
    collection.replication = Some(identify(server, channels.first()));
    collection
}

/// Adds to the result of [`collect`]. Replicas often enable the source's side too, to be ready for a promotion.
pub(super) fn semi_sync(server: &Server<'_>, status: &Values<'_>, collection: &mut Collection) {
    let has_fallen_back = ["master", "source"].iter().any(|side| {
        server.is_on(&format!("rpl_semi_sync_{side}_enabled"))
            && status.text(&format!("rpl_semi_sync_{side}_status")) == "OFF"
    });
    if has_fallen_back && collection.replication.as_ref().is_some_and(|own| !own.is_replica) {
        let reason = "commits no longer wait for a replica, so a failover can lose them; check the semisynchronous replicas";
        collection.condition(SEMI_SYNC, reason.to_owned());
    }
}

fn describe_role(server: &Server<'_>, is_replica: bool, collection: &mut Collection) {
    let role = if is_replica { "replica" } else { "primary" };
    let mode = if is_replica || server.is_writable() { "" } else { ", read-only" };
    collection.summary = Some(format!("{}, {role}{mode}", server.title()));
    collection.fact("Role", role);
    collection.fact("Read-only", if server.is_writable() { "no" } else { "yes" });
    collection.metric("is_replica", f64::from(u8::from(is_replica)));
    // The readers of Aurora and Galera have no channel, and are read-only by design.
    let is_aurora_reader = server.is_on("aurora_version") && server.is_on("innodb_read_only");
    if is_aurora_reader {
        collection.cannot_check(REPLICA_LAG, "Aurora hides it; see AuroraReplicaLag in CloudWatch");
    } else if let Some(setting) = server.read_only_setting()
        && !is_replica
        && !server.is_galera()
    {
        let reason = format!(
            "this server has no source, but rejects writes, because {setting} is on; turn that off, or make it a replica"
        );
        collection.condition(READ_ONLY, reason);
    }
}

fn describe_sources(channels: &[Channel<'_>], collection: &mut Collection) {
    let sources: Vec<_> = channels.iter().map(Channel::source).collect();
    collection.fact("Replicates from", sources.join(", "));
    // One channel of unknown lag makes the largest unknown.
    let lag = channels.iter().try_fold(0.0, |max, channel| Some(channel.lag()?.max(max)));
    collection.metric("replication_lag_seconds", lag);
    collection.fact("Lag", lag.map_or_else(|| "unknown".to_owned(), format_seconds));
    let columns =
        [("channel", ""), ("source", ""), ("receiving", ""), ("applying", ""), ("lag", "s")];
    let mut table = Table::new("sources", "Replication sources", &columns);
    for channel in channels {
        let [io, sql] = ["slave_io_running", "slave_sql_running"].map(|name| channel.text(name));
        let lag = channel.lag().map(cell).unwrap_or_default();
        table.push([channel.name().into(), channel.address().into(), io.into(), sql.into(), lag]);
    }
    collection.tables.push(table);
}

/// MariaDB has no UUID, and its `server_id` repeats between clusters, so its servers are matched by address alone.
fn identify(server: &Server<'_>, upstream: Option<&Channel<'_>>) -> Replication {
    let variable = |name| Some(server.variables.text(name)).filter(|text| !text.is_empty());
    let hosts = ["hostname", "report_host"].into_iter().filter_map(variable);
    let addresses = hosts.map(|host| host_and_port(host, server.variables.text("port")));
    let upstream_names =
        upstream.map(|channel| [channel.text("master_uuid").to_owned(), channel.address()]);
    Replication {
        system: String::new(),
        names: variable("server_uuid").map(str::to_owned).into_iter().chain(addresses).collect(),
        is_replica: upstream.is_some(),
        is_writable: server.is_writable(),
        upstream_names: upstream_names.into_iter().flatten().filter(|n| !n.is_empty()).collect(),
        is_connected: upstream.is_some_and(|channel| channel.text("slave_io_running") == "Yes"),
    }
}
