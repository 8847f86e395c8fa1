//! Polls the control plane: version, `/readyz`, leader leases and certificate.

use std::time::Duration;

use client::{
    Budget, Client,
    dial::Endpoint,
    timings::Timings,
    tls::{Identity, Trust},
};
use hyper::Request;
use kit::source::Listener;
use model::{Millis, WallTime, spec::Origin};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::Control;
use crate::{
    clock,
    reasons::Trouble,
    session::{self, Session},
    source::Cluster,
};

const EVERY: Duration = Duration::from_secs(15);
/// Interval between certificate checks.
const CERTIFICATE: Duration = Duration::from_secs(3_600);
const ANSWER: Duration = Duration::from_secs(5);
/// Control plane components with a leader lease, in clusters that expose it.
const HOLDERS: [&str; 2] = ["kube-controller-manager", "kube-scheduler"];
/// A lease older than this is stale; holders renew it every few seconds.
const OVERDUE: Millis = Millis::from_secs(30);

/// Polls until dropped.
pub(crate) async fn run(cluster: &Cluster, listener: &dyn Listener) {
    let mut sessions = cluster.sessions.subscribe();
    let mut certificate: Option<(Instant, Option<WallTime>)> = None;
    loop {
        let session = session::answering(&mut sessions).await;
        if certificate.is_none_or(|(at, _)| at.elapsed() >= CERTIFICATE) {
            certificate = Some((Instant::now(), certificate_end(&session).await));
        }
        let mut found = ask(cluster, &session).await;
        found.certificate = certificate.and_then(|(_, end)| end);
        let changed = cluster.world.write().control(found);
        cluster.tell(listener, &changed);
        sleep(EVERY / cluster.haste).await;
    }
}

async fn ask(cluster: &Cluster, session: &Session) -> Control {
    let version = get(session, "/version").await.ok().and_then(|text| read(&text));
    let version = version.and_then(|version| Some(version["gitVersion"].as_str()?.into()));
    let unready = match get(session, "/readyz?verbose").await {
        Err(Trouble::Theirs(said)) => failing(&said),
        _ => Vec::new(),
    };
    let (mut idle, mut unseeing) = (Vec::new(), None);
    for holder in HOLDERS {
        let path = format!("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/{holder}");
        let lease = match get(session, &path).await {
            Err(Trouble::Forbidden(user)) => {
                unseeing = Some(user);
                None
            }
            lease => lease.ok().and_then(|text| read(&text)),
        };
        let now = cluster.world.read().now();
        let renewed = lease.as_ref().and_then(renewed).filter(|at| now.since(*at) > OVERDUE);
        idle.extend(renewed.map(|at| (holder, at)));
    }
    let version = version.unwrap_or_default();
    Control { version, unready, idle, unseeing, ..Control::default() }
}

async fn get(session: &Session, path: &str) -> Result<String, Trouble> {
    let request = Request::get(path).body(Vec::new()).expect("the path is valid");
    session.ask(request, ANSWER).await
}

fn read(text: &str) -> Option<Value> {
    serde_json::from_str(text).ok()
}

/// Extracts the failing checks from text such as `[+]ping ok [-]etcd failed: reason withheld`.
fn failing(said: &str) -> Vec<Box<str>> {
    let failing = said.split("[-]").skip(1);
    failing.filter_map(|check| check.split_whitespace().next()).map(Into::into).collect()
}

/// Returns the last renewal time of a lease; `None` if it was released and has no holder.
fn renewed(lease: &Value) -> Option<WallTime> {
    lease["spec"]["holderIdentity"].as_str().filter(|holder| !holder.is_empty())?;
    WallTime::parse_rfc3339(lease["spec"]["renewTime"].as_str()?)
}

/// Returns the earliest expiry time in the API server's certificate chain, as a `tls` check would.
async fn certificate_end(session: &Session) -> Option<WallTime> {
    let endpoint = Endpoint::parse(session.address.as_ref()?)?;
    let identity = Identity::new(&endpoint.host.to_string()).ok()?;
    let client = Client::unrestricted().ok()?;
    let (budget, timings) = (Budget::until(Instant::now() + ANSWER), &mut Timings::default());
    let credentials = client.tls.credentials(&Trust::Anybody, None, budget).await.ok()?;
    let connection = client.dialer(Origin::Config).dial(&endpoint, budget, timings).await.ok()?;
    let handshake =
        client.tls.handshake(connection, (&identity, &credentials), &[], budget, timings);
    let tls = handshake.await.ok()?;
    let (expiry, _) = tls.verify(&credentials, &identity);
    tls.close(budget).await;
    let days = expiry?.days_left();
    #[expect(clippy::cast_possible_truncation, reason = "seconds of a date fit")]
    let seconds = (days * 86_400.0).round() as i64;
    Some(WallTime(clock::now().0 / 1_000 * 1_000 + seconds.saturating_mul(1_000)))
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    };

    use kit::source::{Look, Source};
    use serde_json::json;

    use super::*;
    use crate::testing::server::{Answer, Watched};

    #[test]
    fn checks_that_fail_are_known_by_name() {
        let said = "the API server returned 500: [+]ping ok\n[-]etcd failed: reason withheld\n[+]log ok\n[-]poststarthook/rbac failed: not finished\nreadyz check failed";
        assert_eq!(failing(said), ["etcd".into(), "poststarthook/rbac".into()]);
        assert_eq!(failing("the API server returned 503: unavailable"), []);
    }

    #[tokio::test]
    async fn the_control_plane_is_asked_and_what_is_not_there_is_well() {
        let ends = Arc::new(AtomicBool::new(false));
        let has_ended = Arc::clone(&ends);
        let lease = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler";
        let watched = Watched::at(move |path| match path {
            "/version" => Answer::json(&json!({"gitVersion": "v1.35.4"})),
            path if path == lease && has_ended.load(SeqCst) => Answer::json(&json!({
                "spec": {"holderIdentity": "m1", "renewTime": "2026-01-01T00:00:00.000000Z"},
            })),
            "/livez" | "/readyz?verbose" => Answer::Whole(200, "[+]ping ok".to_owned()),
            _ => Answer::refusal(404, "not found"),
        });
        let (watched, id) = (watched.await, "cluster:prod".parse().unwrap());
        let seen = |cluster: &Cluster| match cluster.look(&id) {
            Look::There(found) => Some((found.sighting.note, found.sighting.faults.len())),
            Look::Checked(_) | Look::Gone | Look::Unsure => None,
        };
        let well = Some(("Kubernetes v1.35.4".to_owned(), 0));
        watched.until("well", |cluster| seen(cluster) == well).await;
        ends.store(true, SeqCst);
        let ill = Some(("Kubernetes v1.35.4".to_owned(), 1));
        watched.until("ill", |cluster| seen(cluster) == ill).await;
    }
}
