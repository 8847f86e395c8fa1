//! Converts the monitors of containers: into requests to a daemon's TCP port, or into one source for each socket.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{credentials, monitor::Monitor};
use crate::draft::{Draft, merge};

/// Matches the `State` of a container that runs, and is healthy if it has a health check.
const IS_UP: &str = "$[?@.Running == true && @.Paused == false && @.Restarting == false && @.Health.Status != 'unhealthy']";

pub(super) fn over_tcp(draft: &mut Draft, monitor: &Monitor<'_>) {
    let Some(host) = monitor.kuma.referenced("docker_host", monitor.row, "docker_host") else {
        draft
            .blockers
            .push("its Docker host is missing from the file; add the source `docker`".to_owned());
        return;
    };
    if !host.is("docker_type", "tcp") {
        draft.blockers.push("the container needs the source `docker`".to_owned());
        return;
    }
    let daemon = host.trimmed("docker_daemon").replace("tcp://", "http://");
    let container = monitor.row.trimmed("docker_container");
    draft.kind = "http";
    draft.check["json_path"] = IS_UP.into();
    credentials::url(
        draft,
        &format!("{}/containers/{container}/json", daemon.trim_end_matches('/')),
    );
    if daemon.starts_with("https:") {
        draft.lost.push(
            "any certificates in data/docker-tls; set `ca_file` and `client_cert_file`".to_owned(),
        );
    }
}

/// The sources so far, by the path of their socket.
#[derive(Default)]
pub(super) struct Sockets(BTreeMap<String, Draft>);

impl Sockets {
    /// Returns true if the monitor is now part of a source.
    pub(super) fn add(&mut self, monitor: &Monitor<'_>) -> bool {
        let row = monitor.row;
        let host = monitor.kuma.referenced("docker_host", row, "docker_host");
        let Some(host) = host.filter(|host| host.is("docker_type", "socket")) else { return false };
        if !row.is("type", "docker") || row.is_on("upside_down") || monitor.is_paused() {
            return false;
        }
        let entry = self.0.entry(host.trimmed("docker_daemon"));
        let source = entry.or_insert_with_key(|socket| source(host.trimmed("name"), socket));
        let container = Value::from(row.trimmed("docker_container"));
        if let Some(required) =
            source.check["required"].as_array_mut().filter(|all| !all.contains(&container))
        {
            required.push(container);
        }
        merge(&mut source.resource["labels"], &monitor.routing_labels().into());
        source.lost.push(format!(
            "the name, tags, interval and retries of the monitor `{}`",
            monitor.name()
        ));
        true
    }

    pub(super) fn into_sources(self) -> Vec<Draft> {
        self.0.into_values().collect()
    }
}

fn source(name: String, socket: &str) -> Draft {
    Draft {
        name,
        kind: "docker",
        check: json!({"socket": socket, "required": []}),
        resource: json!({"labels": {"import": "partial"}}),
        notes: vec![
            "it monitors all containers on the node's host, and notifies the receivers of all these monitors".to_owned(),
            "a stopped container is a WARNING; `required` needs names, so replace any container ids".to_owned(),
        ],
        ..Draft::default()
    }
}
