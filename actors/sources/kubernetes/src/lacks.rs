//! Problems and missing optional data of a source that can watch all kinds.

use kit::source::Sight;
use model::Outcome;

use crate::{
    Kind, World, clock,
    cluster::ends_soon,
    events::Event,
    reasons::{Trouble, role},
    source::Cluster,
    times,
};

/// A problem or missing feature, with its message.
enum Lack {
    /// A problem that makes the source WARNING.
    Fault(String),
    /// A missing feature that may be intentional. Object health does not depend on it.
    Chosen(String),
}

/// Returns the outcome for a source whose watches all work. `kinds` is the summary of those.
pub(crate) fn outcome(cluster: &Cluster, world: &World, kinds: String) -> Outcome {
    let lacks = [
        expiring(cluster),
        unexplained(world),
        unmeasured(world),
        unfilled(world),
        uncontrolled(world),
    ];
    let (mut faults, mut chosen) = (Vec::new(), vec![kinds]);
    for lack in lacks.into_iter().flatten() {
        match lack {
            Lack::Fault(reason) => faults.push(reason),
            Lack::Chosen(reason) => chosen.push(reason),
        }
    }
    if faults.is_empty() {
        return Outcome::Passed { message: chosen.join(", ") };
    }
    Outcome::warning(faults.join("; "))
}

/// The client certificate expires soon.
fn expiring(cluster: &Cluster) -> Option<Lack> {
    let session = cluster.sessions.borrow().clone()?;
    let end = session.certificate.filter(|end| ends_soon(*end, clock::now()))?;
    let (credentials, day) = (&session.credentials, times::day(end));
    let reason = format!("the client certificate in {credentials} expires on {day}; renew it");
    Some(Lack::Fault(reason))
}

/// Events are unavailable.
fn unexplained(world: &World) -> Option<Lack> {
    match world.sights.of(Event::SERVED.plural) {
        Sight::Blind(reason) => Some(Lack::Chosen(format!("Events are unavailable: {reason}"))),
        Sight::Opening | Sight::Sees => None,
    }
}

/// CPU and memory usage is unavailable.
fn unmeasured(world: &World) -> Option<Lack> {
    // Report other errors in preference to a missing API.
    let (feed, trouble) =
        world.unmeasured.iter().min_by_key(|(_, trouble)| **trouble == Trouble::Absent)?;
    Some(match trouble {
        Trouble::Absent => Lack::Chosen("metrics.k8s.io is not installed".to_owned()),
        Trouble::Forbidden(user) => {
            let role = role(None, ("metrics.k8s.io", feed), "list");
            Lack::Chosen(format!("CPU and memory usage of {feed} is unavailable: {user} needs {role}"))
        }
        other => Lack::Fault(format!(
            "CPU and memory usage of {feed} is unavailable because metrics.k8s.io is failing: {}",
            other.text()
        )),
    })
}

/// Volume usage is unavailable.
fn unfilled(world: &World) -> Option<Lack> {
    let trouble = world.rooms.unknown()?;
    let reason = format!("volume usage is unavailable: {}", trouble.text());
    Some(match trouble {
        Trouble::Theirs(_) => Lack::Fault(reason),
        _ => Lack::Chosen(reason),
    })
}

/// The leases of the controller manager and scheduler cannot be read.
fn uncontrolled(world: &World) -> Option<Lack> {
    let user = world.control.as_ref()?.unseeing.as_ref()?;
    let role = role(Some("kube-system"), ("coordination.k8s.io", "leases"), "get");
    Some(Lack::Chosen(format!("scheduler and controller manager status is unavailable: {user} needs {role}")))
}
