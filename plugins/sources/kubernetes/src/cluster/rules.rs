//! Health rules for the cluster as a whole.

use model::{HealthStatus, Millis, WallTime, observation::Fault};

use super::ClusterCounts;
use crate::{
    ClusterState, Name,
    liveness::Outage,
    nodes::Node,
    times::{elapsed_since, format_date, format_time, minutes},
};

/// Maximum number of faults of one kind that are reported individually.
const MAX_LISTED_FAULTS: usize = 4;
/// Warning period before a certificate expires; the same as for `tls` checks.
const EXPIRY_WARNING_PERIOD: Millis = Millis::from_secs(14 * 86_400);

/// The API server is unreachable.
pub(super) fn api_server_unreachable(outage: &Outage, now: WallTime) -> Fault {
    let fault =
        Fault::new("api", outage.error.text()).lasting(elapsed_since(Some(outage.since), now));
    // Fires before the objects behind the API server become UNKNOWN, so that those do not page.
    fault.warning(Millis::from_secs(5)).critical(Millis::from_secs(10))
}

/// All nodes are unreachable, so the fault lies between them and the control plane.
pub(super) fn all_nodes_unreachable(
    counts: &ClusterCounts,
    until: Option<WallTime>,
    now: WallTime,
) -> Option<Fault> {
    let (_, since) = until.zip(counts.last_unreachable())?;
    let reason = format!(
        "the control plane has lost contact with all nodes: no kubelet has posted status since {}",
        format_time(since)
    );
    Some(Fault::new("deaf", reason).critical(Millis(0)).lasting(elapsed_since(Some(since), now)))
}

/// `/readyz` checks fail. An etcd failure becomes CRITICAL, because the API server cannot work without etcd.
pub(super) fn unready(checks: &[Box<str>]) -> impl Iterator<Item = Fault> {
    checks.iter().take(MAX_LISTED_FAULTS).map(|check| {
        let reason = format!("the API server is not ready: readyz check {check} is failing");
        let fault = Fault::new(&format!("readyz/{check}"), reason).about(check).warning(minutes(1));
        if check.starts_with("etcd") { fault.critical(minutes(5)) } else { fault }
    })
}

/// A control plane component is down: pods are not created or scheduled, or unreachable nodes go unnoticed.
pub(super) fn stale_leases(
    leases: &[(&'static str, WallTime)],
    now: WallTime,
) -> impl Iterator<Item = Fault> {
    leases.iter().map(move |(holder, renewed)| {
        let reason = format!(
            "{holder} appears to be down: its lease was last renewed at {}; delete the lease if it is unused",
            format_time(*renewed)
        );
        let fault = Fault::new(holder, reason).warning(minutes(1)).critical(minutes(5));
        fault.lasting(elapsed_since(Some(*renewed), now))
    })
}

/// The API server's certificate expires soon.
pub(super) fn certificate(end: Option<WallTime>, now: WallTime) -> Option<Fault> {
    let end = end.filter(|end| expires_soon(*end, now))?;
    let reason = format!("the API server's certificate expires on {}", format_date(end));
    Some(Fault::new("certificate", reason).warning(Millis(0)))
}

/// Returns true if a certificate is due for renewal.
pub(crate) fn expires_soon(end: WallTime, now: WallTime) -> bool {
    end.since(now) < EXPIRY_WARNING_PERIOD
}

/// Nodes are not ready. Each is marked as the cause, because it pages on its own.
pub(super) fn nodes(cluster_state: &ClusterState, now: WallTime) -> Vec<Fault> {
    let down = cluster_state.counts.down();
    let fault = |name: &Name| {
        let (faults, _) = cluster_state.get::<Node>(name)?.faults(cluster_state, now);
        let fault = faults.into_iter().find(|fault| &*fault.name == "ready")?;
        let step = fault.steps.iter().find(|step| step.status != HealthStatus::Maintenance)?;
        let after = step.after.max(minutes(5));
        let reason = format!("node {}: {}", name.short(), fault.reason);
        let named = Fault::new(&format!("node/{}", name.short()), reason).lasting(fault.lasted);
        Some(named.warning(after).because(cluster_state.id(name)))
    };
    let listed = down.iter().take(MAX_LISTED_FAULTS);
    let mut faults: Vec<Fault> =
        listed.filter_map(|name| Some(fault(name)?.about(name.short()))).collect();
    if let Some(next) = down.iter().nth(MAX_LISTED_FAULTS).and_then(fault) {
        let reason = format!("{} more nodes are not ready", down.len() - MAX_LISTED_FAULTS);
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
    fn only_a_failing_etcd_check_becomes_critical() {
        let checks = ["etcd".into(), "poststarthook/x".into()];
        let steps: Vec<usize> = unready(&checks).map(|fault| fault.steps.len()).collect();
        assert_eq!(steps, [2, 1]);
    }

    #[test]
    fn stale_lease_reports_its_last_renewal() {
        let renewed = WallTime::parse_rfc3339(&ago(minutes(3))).expect("the time is valid");
        let fault =
            stale_leases(&[("kube-scheduler", renewed)], now()).next().expect("there is a fault");
        let message =
            "kube-scheduler appears to be down: its lease was last renewed at 2026-12-22 11:57 UTC";
        assert!(fault.reason.starts_with(message), "{}", fault.reason);
        assert_eq!(fault.lasted, minutes(3));
    }

    #[test]
    fn certificate_warns_two_weeks_before_expiry() {
        let fault_at = |days: u64| certificate(Some(now().plus(hours(24 * days))), now());
        let message = "the API server's certificate expires on 2027-01-04";
        assert_eq!(fault_at(13).map(|fault| fault.reason).as_deref(), Some(message));
        assert_eq!(fault_at(15), None);
    }
}
