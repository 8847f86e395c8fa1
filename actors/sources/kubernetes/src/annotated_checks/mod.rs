//! Checks that Services and Ingresses request with `bellwether.dev/check: http:8080/healthz`. Each is a separate
//! resource and continues to run while the API server is unreachable.
//!
//! Invariant: an annotation cannot name a host, file or secret. A check always targets its own object's address.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use kit::source::ResourceLookup;
use model::{
    Kinds, Millis, ResourceSpec, WallTime,
    decode::Problems,
    spec::{Defaults, Origin, SpecDecoder},
};
use serde_json::{Value, json};

use crate::{
    ClusterState, Kind, Name, Object, ingresses::Ingress, kinds::WatchedKind, services::Service,
};

const CHECK: &str = "bellwether.dev/check";
const INTERVAL: &str = "bellwether.dev/interval";
/// Appended to an object's kind prefix to form the name of its check.
const SUFFIX: &str = "-check";
/// Minimum interval, so that users who can annotate objects cannot overload the monitor.
const MIN_INTERVAL: Millis = Millis::from_secs(1);
const FORMAT_HINT: &str = "expected http, https, tcp or tls, optionally with a port and a path, such as http:8080/healthz";

/// The address at which an object is checked.
pub(crate) struct Address {
    pub(crate) host: String,
    /// `None` means the protocol's default port.
    pub(crate) port: Option<u16>,
}

pub(crate) fn is_requested<K>(object: &Object<K>) -> bool {
    object.annotations.get(CHECK).is_some()
}

/// Returns the name of an object's check, if its kind supports checks.
pub(crate) fn name_for(object: &Name) -> Option<Name> {
    let kind = object.prefix();
    matches!(kind, Service::PREFIX | Ingress::PREFIX)
        .then(|| Name::new(&format!("{kind}{SUFFIX}"), object.namespace(), object.short()))
}

/// Returns the current view of a check; `None` if the name is not that of a check.
pub(crate) fn view(
    cluster_state: &ClusterState,
    name: &Name,
    now: WallTime,
) -> Option<ResourceLookup> {
    match name.prefix().strip_suffix(SUFFIX)? {
        Service::PREFIX => Some(view_for_kind::<Service>(cluster_state, name, now)),
        Ingress::PREFIX => Some(view_for_kind::<Ingress>(cluster_state, name, now)),
        _ => None,
    }
}

fn view_for_kind<K: WatchedKind>(
    cluster_state: &ClusterState,
    check: &Name,
    now: WallTime,
) -> ResourceLookup {
    let name = Name::of::<K>(check.namespace(), check.short());
    let of = match cluster_state.look::<K>(&name, now) {
        ResourceLookup::Present(found) => found.spec,
        other => return other,
    };
    // Invalid annotations are reported on the object itself.
    let Some(Ok(Some(requested))) =
        cluster_state.get::<K>(&name).map(|object| read(object, cluster_state))
    else {
        return ResourceLookup::Gone;
    };
    // Do not depend on the cluster: an application that is down during an API server outage has its own cause.
    let cluster = cluster_state.id(&Name::cluster());
    let parents = std::iter::once(of.id).chain(of.depends_on);
    ResourceLookup::Checked(Box::new(ResourceSpec {
        id: cluster_state.id(check),
        name: of.name,
        namespace: of.namespace,
        cluster_id: of.cluster_id,
        labels: of.labels,
        depends_on: parents.filter(|id| *id != cluster).take(model::spec::MAX_PARENTS).collect(),
        ..requested
    }))
}

/// Returns the check that an object requests, still without its id, or the error in its annotations.
pub(crate) fn read<K: Kind>(
    object: &Object<K>,
    cluster_state: &ClusterState,
) -> Result<Option<ResourceSpec>, String> {
    let Some(value) = object.annotations.get(CHECK) else { return Ok(None) };
    let check = K::address(object, cluster_state).and_then(|address| check(value.trim(), &address));
    let check = check.map_err(|reason| format!("annotation {CHECK}: {reason}"))?;
    let mut declared = json!({"type": "ENDPOINT", "name": "check", "check": check});
    if let Some(interval) = object.annotations.get(INTERVAL) {
        declared["interval"] = json!(interval.trim());
    }
    let spec = decode(&declared, cluster_state.check_kinds)?;
    if spec.interval < MIN_INTERVAL {
        return Err(format!("annotation {INTERVAL}: must be at least {MIN_INTERVAL}"));
    }
    Ok(Some(spec))
}

/// Converts `PROTOCOL[:PORT][/PATH]` to the `check` of a resource spec.
fn check(value: &str, address: &Address) -> Result<Value, &'static str> {
    let (start, path) = value.split_at(value.find('/').unwrap_or(value.len()));
    let (protocol, port) = match start.split_once(':') {
        Some((protocol, port)) => (protocol, Some(port.parse::<u16>().map_err(|_| FORMAT_HINT)?)),
        None => (start, address.port),
    };
    let (protocol, host) = (protocol.to_ascii_lowercase(), &address.host);
    let host = if host.contains(':') { format!("[{host}]") } else { host.clone() };
    let port = port.unwrap_or(if matches!(&*protocol, "https" | "tls") { 443 } else { 80 });
    match (&*protocol, path) {
        ("http" | "https", _) => {
            Ok(json!({"http": {"url": format!("{protocol}://{host}:{port}{path}")}}))
        }
        (kind @ ("tcp" | "tls"), "") => Ok(json!({kind: {"address": format!("{host}:{port}")}})),
        _ => Err(FORMAT_HINT),
    }
}

/// Decodes with the built-in defaults, so that the result is the same on every node.
fn decode(declared: &Value, kinds: Kinds) -> Result<ResourceSpec, String> {
    let (defaults, secrets) = (&Defaults::default(), &BTreeSet::new());
    let decoder =
        SpecDecoder { kinds, defaults, origin: Origin::Api, node: "", region: None, secrets };
    let problems = Problems::default();
    decoder.decode(declared, "", None, &problems).ok_or_else(|| {
        let messages = problems.into_vec().into_iter().map(|problem| {
            let annotation = if problem.pointer == "/interval" { INTERVAL } else { CHECK };
            format!("annotation {annotation}: {}", problem.detail)
        });
        messages.collect::<Vec<_>>().join("; ")
    })
}
