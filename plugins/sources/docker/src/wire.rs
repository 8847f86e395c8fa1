//! The fields of the API's responses that are used. Any of them may be absent or `null`.
//!
//! Invariant: no type has a field for a container's environment or command, which often hold secrets.

use std::collections::BTreeMap;

use model::{Labels, WallTime};
use serde::{Deserialize, Deserializer};

/// Maximum length of an event, in bytes. Events include all labels of the container.
const MAX_EVENT_BYTES: usize = 1 << 20;

/// Deserializes `null` as the default.
pub(crate) fn nullable<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

/// Deserializes a time. The engines write an unknown one as the year 1.
pub(crate) fn time<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<WallTime>, D::Error> {
    let text: String = nullable(deserializer)?;
    Ok(WallTime::parse_rfc3339(&text).filter(|time| time.0 > 0))
}

/// An item of `/containers/json`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Listed {
    pub(crate) id: String,
    #[serde(deserialize_with = "nullable")]
    pub(crate) names: Vec<String>,
    #[serde(deserialize_with = "nullable")]
    pub(crate) labels: Labels,
    pub(crate) state: String,
    /// In seconds since 1970.
    pub(crate) created: i64,
    /// Newer than that of the inspection, because a disconnection causes no event of the container.
    pub(crate) network_settings: Option<NetworkSettings>,
}

/// The response of `/containers/ID/json`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Inspected {
    pub(crate) state: State,
    pub(crate) restart_count: u64,
    /// The id of the image; `config` has its name.
    #[serde(deserialize_with = "nullable")]
    pub(crate) image: String,
    #[serde(deserialize_with = "nullable")]
    pub(crate) config: Config,
    #[serde(deserialize_with = "nullable")]
    pub(crate) host_config: HostConfig,
    #[serde(deserialize_with = "nullable")]
    pub(crate) network_settings: NetworkSettings,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct State {
    pub(crate) status: Status,
    pub(crate) exit_code: i64,
    #[serde(rename = "OOMKilled")]
    pub(crate) oom_killed: bool,
    pub(crate) error: String,
    #[serde(deserialize_with = "time")]
    pub(crate) started_at: Option<WallTime>,
    #[serde(deserialize_with = "time")]
    pub(crate) finished_at: Option<WallTime>,
    #[serde(deserialize_with = "nullable")]
    pub(crate) health: Health,
}

/// The state of a container. The aliases are Podman's.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Status {
    #[serde(alias = "configured", alias = "initialized")]
    Created,
    Running,
    Paused,
    Restarting,
    Stopping,
    #[serde(alias = "stopped")]
    Exited,
    Removing,
    Dead,
    #[default]
    #[serde(other)]
    Unknown,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Health {
    /// Empty without a health check.
    pub(crate) status: String,
    /// The number of consecutive failures.
    pub(crate) failing_streak: u64,
    /// The last few runs, oldest first.
    #[serde(deserialize_with = "nullable")]
    pub(crate) log: Vec<HealthRun>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct HealthRun {
    pub(crate) exit_code: i64,
    pub(crate) output: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Config {
    pub(crate) image: String,
}

/// Limits are 0 if there is none.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct HostConfig {
    pub(crate) auto_remove: bool,
    pub(crate) memory: f64,
    pub(crate) memory_swap: f64,
    pub(crate) nano_cpus: f64,
    pub(crate) cpu_quota: f64,
    pub(crate) cpu_period: f64,
    /// The permitted CPUs, such as `0-3,8`; empty for all.
    pub(crate) cpuset_cpus: String,
    pub(crate) network_mode: String,
    #[serde(deserialize_with = "nullable")]
    pub(crate) restart_policy: RestartPolicy,
}

impl HostConfig {
    /// Returns the CPU limit in cores.
    pub(crate) fn cpu_limit(&self) -> Option<f64> {
        // The kernel's default period, in microseconds.
        let period = if self.cpu_period > 0.0 { self.cpu_period } else { 1e5 };
        [self.nano_cpus / 1e9, self.cpu_quota / period].into_iter().find(|cores| *cores > 0.0)
    }

    /// Returns the number of permitted CPUs.
    pub(crate) fn cpuset_size(&self) -> Option<f64> {
        let size = |range: &str| {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            Some(f64::from(last.parse::<u16>().ok()?.checked_sub(first.parse().ok()?)?) + 1.0)
        };
        self.cpuset_cpus.split(',').map(size).sum()
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct RestartPolicy {
    pub(crate) name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct NetworkSettings {
    #[serde(deserialize_with = "nullable")]
    pub(crate) networks: BTreeMap<String, Option<Network>>,
    /// The published ports, by keys such as `80/tcp`.
    #[serde(deserialize_with = "nullable")]
    pub(crate) ports: BTreeMap<String, Option<Vec<PortBinding>>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct PortBinding {
    pub(crate) host_ip: String,
    pub(crate) host_port: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Network {
    #[serde(rename = "IPAddress")]
    pub(crate) address: String,
    #[serde(rename = "GlobalIPv6Address")]
    pub(crate) ipv6_address: String,
}

/// A line of `/events`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Event {
    pub(crate) action: String,
    pub(crate) actor: Actor,
    #[serde(rename = "timeNano")]
    pub(crate) nanoseconds: i64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Actor {
    #[serde(rename = "ID")]
    pub(crate) id: String,
    #[serde(deserialize_with = "nullable")]
    pub(crate) attributes: Attributes,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Attributes {
    pub(crate) exit_code: String,
    pub(crate) name: String,
    pub(crate) old_name: String,
}

/// Splits a stream into events. A line that is too long or invalid is skipped; the next list makes up for it.
#[derive(Default)]
pub(crate) struct EventLines(Vec<u8>);

impl EventLines {
    pub(crate) fn push(&mut self, bytes: &[u8]) -> Vec<Event> {
        let mut events = Vec::new();
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.0.extend(part.iter().take(MAX_EVENT_BYTES - self.0.len()));
            if part.ends_with(b"\n") {
                events.extend(serde_json::from_slice::<Event>(&std::mem::take(&mut self.0)));
            }
        }
        events
    }
}
