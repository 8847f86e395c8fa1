//! Checks that Services and Ingresses ask for by `bellwether.dev/check: http:8080/healthz`. Each is a resource beside its
//! object, and goes on while the API server is silent.
//!
//! Invariant: an annotation names no host, file or secret. A check goes to the address of its own object.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use kit::source::Look;
use model::{
    Kinds, Millis, ResourceSpec, WallTime,
    decode::Problems,
    spec::{Defaults, Origin, SpecDecoder},
};
use serde_json::{Value, json};

use crate::{Kind, Name, Object, World, ingresses::Ingress, kinds::Listed, services::Service};

const CHECK: &str = "bellwether.dev/check";
const INTERVAL: &str = "bellwether.dev/interval";
/// Between the kind of an object and the rest of its name, in the name of its check.
const SUFFIX: &str = "-check";
/// Whoever may annotate must not keep the monitor busy.
const SHORTEST: Millis = Millis::from_secs(1);
const FORM: &str =
    "write http, https, tcp or tls, with a port and a path if needed: http:8080/healthz";

/// Where an object is reached.
pub(crate) struct Address {
    pub(crate) host: String,
    /// That of the protocol if absent.
    pub(crate) port: Option<u16>,
}

pub(crate) fn is_asked_for<K>(object: &Object<K>) -> bool {
    object.annotations.get(CHECK).is_some()
}

/// The name of an object's check, if its kind can have one.
pub(crate) fn name_for(object: &Name) -> Option<Name> {
    let kind = object.prefix();
    matches!(kind, Service::PREFIX | Ingress::PREFIX)
        .then(|| Name::new(&format!("{kind}{SUFFIX}"), object.namespace(), object.short()))
}

/// How a check looks; nothing if the name is not that of a check.
pub(crate) fn look(world: &World, name: &Name, now: WallTime) -> Option<Look> {
    match name.prefix().strip_suffix(SUFFIX)? {
        Service::PREFIX => Some(look_beside::<Service>(world, name, now)),
        Ingress::PREFIX => Some(look_beside::<Ingress>(world, name, now)),
        _ => None,
    }
}

fn look_beside<K: Listed>(world: &World, check: &Name, now: WallTime) -> Look {
    let name = Name::of::<K>(check.namespace(), check.short());
    let of = match world.look::<K>(&name, now) {
        Look::There(found) => found.spec,
        other => return other,
    };
    // The object itself says what is wrong with its annotations.
    let Some(Ok(Some(asked))) = world.get::<K>(&name).map(|object| read(object, world)) else {
        return Look::Gone;
    };
    // A shop that is down while the API server is, too, has a cause of its own.
    let cluster = world.id(&Name::cluster());
    let parents = std::iter::once(of.id).chain(of.depends_on);
    Look::Checked(Box::new(ResourceSpec {
        id: world.id(check),
        name: of.name,
        namespace: of.namespace,
        cluster_id: of.cluster_id,
        labels: of.labels,
        depends_on: parents.filter(|id| *id != cluster).take(model::spec::MAX_PARENTS).collect(),
        ..asked
    }))
}

/// The check that an object asks for, not named yet, or what is wrong with its annotations.
pub(crate) fn read<K: Kind>(
    object: &Object<K>,
    world: &World,
) -> Result<Option<ResourceSpec>, String> {
    let Some(written) = object.annotations.get(CHECK) else { return Ok(None) };
    let check = K::address(object, world).and_then(|address| check(written.trim(), &address));
    let check = check.map_err(|why| format!("annotation {CHECK}: {why}"))?;
    let mut declared = json!({"type": "ENDPOINT", "name": "check", "check": check});
    if let Some(interval) = object.annotations.get(INTERVAL) {
        declared["interval"] = json!(interval.trim());
    }
    let spec = decode(&declared, world.check_kinds)?;
    if spec.interval < SHORTEST {
        return Err(format!("annotation {INTERVAL}: must be at least {SHORTEST}"));
    }
    Ok(Some(spec))
}

/// `PROTOCOL[:PORT][/PATH]` as the `check` of a declaration.
fn check(written: &str, address: &Address) -> Result<Value, &'static str> {
    let (start, path) = written.split_at(written.find('/').unwrap_or(written.len()));
    let (protocol, port) = match start.split_once(':') {
        Some((protocol, port)) => (protocol, Some(port.parse::<u16>().map_err(|_| FORM)?)),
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
        _ => Err(FORM),
    }
}

/// By the built-in defaults, so that it is the same whichever node watches.
fn decode(declared: &Value, kinds: Kinds) -> Result<ResourceSpec, String> {
    let (defaults, secrets) = (&Defaults::default(), &BTreeSet::new());
    let decoder =
        SpecDecoder { kinds, defaults, origin: Origin::Api, node: "", region: None, secrets };
    let problems = Problems::default();
    decoder.decode(declared, "", None, &problems).ok_or_else(|| {
        let told = problems.into_vec().into_iter().map(|problem| {
            let annotation = if problem.pointer == "/interval" { INTERVAL } else { CHECK };
            format!("annotation {annotation}: {}", problem.detail)
        });
        told.collect::<Vec<_>>().join("; ")
    })
}
