//! Runs the sources that the test can point at an address. The credentials of a cloud would be requested from its
//! metadata service, so those sources are left out.

use std::{collections::BTreeSet, time::Duration};

use kit::{
    Probe, ProbeResult, Probes,
    source::{Listener, ResourceLookup},
};
use model::{HealthStatus, Miss, ResourceId, attempt::Cause, spec::Origin};
use parking_lot::Mutex;
use serde_json::json;
use tokio::time::{Instant, interval, timeout};

use super::{
    LONG_TIMEOUT, declare,
    target::{HOST, Target},
};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Default)]
struct Discovered(Mutex<BTreeSet<ResourceId>>);

impl Listener for Discovered {
    fn changed(&self, id: ResourceId) {
        self.0.lock().insert(id);
    }

    fn feed_changed(&self) {}
}

/// Runs a source until its first result, and asserts that it blames nothing that it has discovered. Returns `None` if
/// this build does not have the kind.
pub(super) async fn run(probes: &Probes, kind: &str, target: &Target) -> Option<ProbeResult> {
    let Target { tls_port: port, udp_port, ca_file, community_file, .. } = target;
    let template = json!({"type": "ENDPOINT", "name": "${metadata.name}",
        "check": {"tcp": {"address": format!("{HOST}:{port}")}}});
    let keys = match kind {
        "inventory" => json!({"url": format!("https://{HOST}:{port}/"), "ca_file": ca_file,
            "templates": {"default": template}}),
        "kafka" => json!({"brokers": [format!("{HOST}:{port}")], "topic": "hosts",
            "tls": {"ca_file": ca_file}, "templates": {"host": template}}),
        "snmp" => {
            json!({"targets": [format!("{HOST}:{udp_port}")], "community_file": community_file})
        }
        // It uses the system's resolver, which the test cannot replace.
        "kubernetes" => json!({"server": format!("https://127.0.0.1:{port}")}),
        other => panic!("the source `{other}` is not in this table"),
    };
    super::KINDS.iter().find(|known| known.name == kind)?;
    let id = ResourceId::of_source(kind);
    let spec = declare(&json!({"type": "SERVICE", "name": kind, "id": id, "check": {kind: keys}}));
    let probe = probes.build(&spec, Origin::Config);
    let source = probe.source().expect(kind);
    source.enable_dry_run();
    let discovered = Discovered::default();
    let result = tokio::select! {
        biased;
        () = source.watch(&discovered) => panic!("{kind} has stopped"),
        result = timeout(LONG_TIMEOUT, first_result(&*probe)) => result.expect(kind),
    };
    for id in discovered.0.into_inner() {
        let ResourceLookup::Present(resource) = source.lookup(&id) else { continue };
        let mut steps = resource.sighting.faults.iter().flat_map(|fault| fault.steps.iter());
        assert!(steps.all(|step| step.status == HealthStatus::Unknown), "{resource:?}");
    }
    Some(result)
}

/// Asserts that no source that uses the node's resolver blames its server.
pub(super) async fn assert_all_missed(probes: &Probes, target: &Target, miss: Miss) {
    for kind in ["inventory", "kafka"] {
        let Some(result) = run(probes, kind, target).await else { continue };
        assert_eq!(result.attempt().cause, Cause::Missed(miss), "{kind}: {result:?}");
    }
    // It has no server of its own, only devices.
    run(probes, "snmp", target).await;
}

async fn first_result(probe: &dyn Probe) -> ProbeResult {
    let mut polls = interval(POLL_INTERVAL);
    loop {
        polls.tick().await;
        let result = probe.run(Instant::now() + LONG_TIMEOUT).await;
        if result.attempt().cause != Cause::Missed(Miss::Takeover) {
            return result;
        }
    }
}
