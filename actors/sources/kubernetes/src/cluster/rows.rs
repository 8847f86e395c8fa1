//! Health rules for the cluster as a whole.

use model::{Millis, WallTime, sighting::Fault};

use super::Tally;
use crate::{
    Name, World,
    nodes::Node,
    pulse::Silence,
    times::{day, lasted, minutes, shown},
};

/// Maximum number of faults of one kind that are reported individually.
const MOST: usize = 4;
/// Warning period before a certificate expires; the same as for `tls` checks.
const SOON: Millis = Millis::from_secs(14 * 86_400);

/// The API server is unreachable.
pub(super) fn silent(silence: &Silence, now: WallTime) -> Fault {
    let fault = Fault::new("api", silence.trouble.text()).lasting(lasted(Some(silence.since), now));
    // Fires before the objects behind the API server become UNKNOWN, so that those do not page.
    fault.warning(Millis::from_secs(5)).critical(Millis::from_secs(10))
}

/// All nodes are unreachable, so the fault lies between them and the control plane.
pub(super) fn deaf(tally: &Tally, until: Option<WallTime>, now: WallTime) -> Option<Fault> {
    let (_, since) = until.zip(tally.last_silent())?;
    let reason = format!("the control plane has lost contact with all nodes: no kubelet has posted status since {}", shown(since));
    Some(Fault::new("deaf", reason).critical(Millis(0)).lasting(lasted(Some(since), now)))
}

/// `/readyz` checks fail. An etcd failure becomes CRITICAL, because the API server cannot work without etcd.
pub(super) fn unready(checks: &[Box<str>]) -> impl Iterator<Item = Fault> {
    checks.iter().take(MOST).map(|check| {
        let reason = format!("the API server is not ready: readyz check {check} is failing");
        let fault = Fault::new(&format!("readyz/{check}"), reason).warning(minutes(1));
        if check.starts_with("etcd") { fault.critical(minutes(5)) } else { fault }
    })
}

/// A control plane component is down: pods are not created or scheduled, or unreachable nodes go unnoticed.
pub(super) fn idle(
    leases: &[(&'static str, WallTime)],
    now: WallTime,
) -> impl Iterator<Item = Fault> {
    leases.iter().map(move |(holder, renewed)| {
        let reason = format!(
            "{holder} appears to be down: its lease was last renewed at {}; delete the lease if it is unused",
            shown(*renewed)
        );
        let fault = Fault::new(holder, reason).warning(minutes(1)).critical(minutes(5));
        fault.lasting(lasted(Some(*renewed), now))
    })
}

/// The API server's certificate expires soon.
pub(super) fn certificate(end: Option<WallTime>, now: WallTime) -> Option<Fault> {
    let end = end.filter(|end| ends_soon(*end, now))?;
    let reason = format!("the API server's certificate expires on {}", day(end));
    Some(Fault::new("certificate", reason).warning(Millis(0)))
}

/// Returns true if a certificate is due for renewal.
pub(crate) fn ends_soon(end: WallTime, now: WallTime) -> bool {
    end.since(now) < SOON
}

/// Nodes are not ready. Each is marked as the cause, because it pages on its own.
pub(super) fn nodes(world: &World, now: WallTime) -> Vec<Fault> {
    let down = world.tally.down();
    let fault = |name: &Name| {
        let (faults, _) = world.get::<Node>(name)?.faults(world, now);
        let fault = faults.into_iter().find(|fault| &*fault.name == "ready")?;
        let after = fault.steps.first()?.after.max(minutes(5));
        let reason = format!("node {}: {}", name.short(), fault.reason);
        let named = Fault::new(&format!("node/{}", name.short()), reason).lasting(fault.lasted);
        Some(named.warning(after).because(world.id(name)))
    };
    let mut faults: Vec<Fault> = down.iter().take(MOST).filter_map(fault).collect();
    if let Some(next) = down.iter().nth(MOST).and_then(fault) {
        let reason = format!("{} more nodes are not ready", down.len() - MOST);
        faults.push(Fault { name: "nodes".into(), reason, lasted: Millis(0), ..next });
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        testing::{ago, now},
        times::hours,
    };

    #[test]
    fn an_api_server_without_its_store_is_critical_and_one_that_lacks_less_is_not() {
        let checks = ["etcd".into(), "poststarthook/x".into()];
        let steps: Vec<usize> = unready(&checks).map(|fault| fault.steps.len()).collect();
        assert_eq!(steps, [2, 1]);
    }

    #[test]
    fn a_lease_that_is_not_renewed_says_since_when() {
        let renewed = WallTime::parse_rfc3339(&ago(minutes(3))).expect("the time is valid");
        let fault = idle(&[("kube-scheduler", renewed)], now()).next().expect("there is a fault");
        let said =
            "kube-scheduler appears to be down: its lease was last renewed at 2026-12-22 11:57 UTC";
        assert!(fault.reason.starts_with(said), "{}", fault.reason);
        assert_eq!(fault.lasted, minutes(3));
    }

    #[test]
    fn a_certificate_is_told_of_two_weeks_before_it_ends() {
        let told = |days: u64| certificate(Some(now().plus(hours(24 * days))), now());
        let said = "the API server's certificate expires on 2027-01-04";
        assert_eq!(told(13).map(|fault| fault.reason).as_deref(), Some(said));
        assert_eq!(told(15), None);
    }
}
