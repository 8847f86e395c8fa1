//! Decodes settings for tests, as if they were in a `prometheus.yml`.

use model::{
    decode::Problems,
    kind::{Key, Table},
};
use serde_json::Value;

use super::{KEYS, REMOTE_WRITE, RemoteWriteTarget, Settings, SettingsContext, scrape};
use crate::scrape::Job;

pub(crate) fn job(mut value: Value) -> Job {
    value["job_name"] = "test".into();
    decode(scrape::JOB, &value, scrape::job)
}

pub(crate) fn receiver(value: &Value) -> RemoteWriteTarget {
    decode(REMOTE_WRITE, value, super::receiver)
}

/// Returns the settings of a `history` section, and its problems.
pub(crate) fn section(value: &Value) -> (Settings, Vec<String>) {
    let problems = Problems::default();
    let settings = Settings::decode(&Table::new(KEYS, value, "", &problems).unwrap(), &context());
    (settings, problems.into_vec().into_iter().map(|problem| problem.detail).collect())
}

fn context() -> SettingsContext<'static> {
    SettingsContext {
        resolve_path: &|_, written| written.into(),
        parse_yaml: |bytes| serde_json::from_slice(bytes).map_err(|error| error.to_string()),
        read_file: &|_, _| Vec::new(),
        find_files: &super::existing_files,
        ec2: |_| Err("EC2 is not available".to_owned()),
        is_prometheus_file: true,
    }
}

fn decode<T>(
    keys: &'static [Key],
    value: &Value,
    read: fn(&Table<'_>, &SettingsContext<'_>) -> Option<T>,
) -> T {
    let problems = Problems::default();
    let found = read(&Table::new(keys, value, "", &problems).unwrap(), &context());
    assert_eq!(problems.into_vec(), []);
    found.unwrap()
}
