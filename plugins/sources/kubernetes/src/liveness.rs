//! Checks every few seconds that the API server responds, independently of the watches.
//!
//! Invariant: while it is unreachable all feeds are unavailable, and afterwards each watch must show that it works
//! again.

use std::{sync::Arc, time::Duration};

use kit::source::Listener;
use model::{Millis, WallTime};
use tokio::time::{Instant, sleep_until};
use tracing::{info, warn};

use crate::{
    Name,
    access::CredentialsLoader,
    api_error::ApiError,
    clock,
    session::{Ping, Session},
    source::Cluster,
};

/// Interval and timeout of the liveness request.
const PING_INTERVAL: Duration = Duration::from_secs(3);
/// Feeds become unavailable after this long without a response. A mere restart of the API server takes less.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(20);
/// Minimum interval between two attempts to reload credentials.
const RELOAD_INTERVAL: Duration = Duration::from_secs(15);
/// Credentials are refreshed this long before they expire.
pub(crate) const REFRESH_MARGIN: Millis = Millis::from_secs(120);

/// Start and cause of an API server outage.
#[derive(Debug, Clone)]
pub(crate) struct Outage {
    pub(crate) since: WallTime,
    pub(crate) error: ApiError,
}

/// The liveness loop, which also refreshes credentials.
pub(crate) struct LivenessMonitor<'a> {
    cluster: &'a Cluster,
    listener: &'a dyn Listener,
    reader: CredentialsLoader,
    /// When credentials were last loaded, and the error if that failed.
    read: Option<(Instant, Option<String>)>,
    session: Option<Arc<Session>>,
    /// Time of the first of the current consecutive failures.
    failing_since: Option<Instant>,
}

impl<'a> LivenessMonitor<'a> {
    pub(crate) fn new(cluster: &'a Cluster, listener: &'a dyn Listener) -> Self {
        let credentials_loader = CredentialsLoader::new(cluster.access.clone());
        Self {
            cluster,
            listener,
            reader: credentials_loader,
            read: None,
            session: None,
            failing_since: None,
        }
    }

    pub(crate) async fn run(mut self) {
        loop {
            let next = Instant::now() + PING_INTERVAL / self.cluster.speedup;
            match self.ping().await {
                Ok(ping) => self.on_success(ping),
                Err(error) => self.on_failure(error),
            }
            sleep_until(next).await;
        }
    }

    async fn ping(&mut self) -> Result<Ping, ApiError> {
        if self.reader.take_secret_change() {
            self.session = None;
            self.read = None;
        }
        if self.wants_credentials() {
            self.read_credentials().await;
        }
        let load_error = self.read.as_ref().and_then(|(_, load_error)| load_error.clone());
        let Some(session) = &self.session else {
            return Err(ApiError::Local(load_error.unwrap_or_default()));
        };
        let response = session.ping(PING_INTERVAL / self.cluster.speedup).await;
        match (response, load_error) {
            // The failure to load new credentials is more useful than the rejection of the old ones.
            (Err(ApiError::Local(_)), Some(reason)) => Err(ApiError::Local(reason)),
            (response, _) => response,
        }
    }

    /// Returns true if credentials are missing, expire soon, or may be causing the failures.
    fn wants_credentials(&self) -> bool {
        let rest = RELOAD_INTERVAL / self.cluster.speedup;
        let is_rested = self.read.as_ref().is_none_or(|(at, _)| at.elapsed() >= rest);
        let ends = self.session.as_ref().and_then(|session| session.expires_at);
        let ends = ends.is_some_and(|end| end.minus(REFRESH_MARGIN) <= clock::now());
        is_rested && (self.session.is_none() || self.failing_since.is_some() || ends)
    }

    async fn read_credentials(&mut self) {
        let load_error = match self.reader.read().await {
            Ok(session) => {
                self.session = Some(Arc::new(session));
                None
            }
            Err(reason) => {
                warn!(source = %self.cluster.name, %reason, "cannot load credentials for a Kubernetes cluster");
                Some(reason)
            }
        };
        self.read = Some((Instant::now(), load_error));
    }

    fn on_success(&mut self, ping: Ping) {
        let was_disconnected = {
            let mut world = self.cluster.state.write();
            world.record_ping(ping);
            world.watches.mark_connected()
        };
        if was_disconnected {
            info!(source = %self.cluster.name, "the Kubernetes API server is reachable");
            self.listener.feed_changed();
        }
        let was_failing = self.failing_since.take().is_some();
        if was_failing {
            self.cluster.notify(self.listener, [&Name::cluster()]);
        }
        let Some(session) = &self.session else { return };
        self.cluster.sessions.send_if_modified(|known| {
            let is_new = known.as_ref().is_none_or(|known| !Arc::ptr_eq(known, session));
            *known = Some(Arc::clone(session));
            // Wakes the watches that failed during the outage.
            is_new || was_failing
        });
    }

    fn on_failure(&mut self, error: ApiError) {
        let missed = *self.failing_since.get_or_insert_with(Instant::now);
        let reason = error.text().to_owned();
        let (has_changed, feeds_changed) = {
            let mut world = self.cluster.state.write();
            // A configuration that has never worked will not recover by waiting.
            let is_permanent = matches!(error, ApiError::Local(_)) && world.last_ping().is_none();
            let is_disconnected =
                is_permanent || missed.elapsed() >= OUTAGE_TIMEOUT / self.cluster.speedup;
            (
                world.record_outage(error),
                is_disconnected && world.watches.mark_disconnected(&reason),
            )
        };
        if feeds_changed {
            warn!(source = %self.cluster.name, %reason, "cannot watch a Kubernetes cluster");
            self.cluster.sessions.send_replace(None);
            self.listener.feed_changed();
        }
        if has_changed {
            self.cluster.notify(self.listener, [&Name::cluster()]);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::PathBuf};

    use kit::source::{FeedState, Source};
    use rcgen::{CertificateParams, KeyPair};
    use serde_json::json;
    use tokio::time::timeout;

    use super::*;
    use crate::{
        access::Access,
        testing::server::{MockCluster, MockResponse},
    };

    /// Returns the output of an exec credential plugin.
    fn credentials(lasting: Millis) -> String {
        let key = KeyPair::generate().expect("a key can be generated");
        let params = CertificateParams::new(["bellwether".to_owned()]).expect("the name is valid");
        let certificate = params.self_signed(&key).expect("the certificate can be signed").pem();
        let status = json!({
            "expirationTimestamp": clock::now().plus(lasting),
            "clientCertificateData": certificate, "clientKeyData": key.serialize_pem(),
        });
        let version = "client.authentication.k8s.io/v1";
        json!({"apiVersion": version, "kind": "ExecCredential", "status": status}).to_string()
    }

    fn kubeconfig(url: &str, printed: &PathBuf) -> String {
        let version = "client.authentication.k8s.io/v1";
        let exec = json!({"apiVersion": version, "command": "cat", "args": [printed]});
        json!({
            "clusters": [{"name": "c", "cluster": {"server": url}}],
            "users": [{"name": "u", "user": {"exec": exec}}],
            "contexts": [{"name": "prod", "context": {"cluster": "c", "user": "u"}}],
            "current-context": "prod",
        })
        .to_string()
    }

    #[tokio::test]
    async fn exec_plugin_certificate_is_renewed_before_it_expires() {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let [file, printed] = ["config", "printed"].map(|name| directory.path().join(name));
        fs::write(&printed, credentials(Millis::from_secs(60))).expect("the file can be written");
        let access = |url: String| {
            fs::write(&file, kubeconfig(&url, &printed)).expect("the file can be written");
            Access::File { path: Some(file.clone()), context: None }
        };
        let mock_cluster = MockCluster::by(access, |path| match path {
            watch if watch.contains("watch=true") => MockResponse::Watch(Vec::new()),
            _ => MockResponse::json(&json!({"metadata": {"resourceVersion": "1"}, "items": []})),
        });
        let mock_cluster = mock_cluster.await;
        let sees =
            |cluster: &Cluster| cluster.feeds().iter().all(|feed| feed.state == FeedState::Synced);
        mock_cluster.until("seen", sees).await;
        fs::write(&printed, credentials(Millis::from_secs(3_600)))
            .expect("the file can be written");
        let mut sessions = mock_cluster.cluster.sessions.subscribe();
        let is_renewed = |session: &Option<Arc<Session>>| {
            let end = session.as_ref().and_then(|session| session.expires_at);
            end.is_some_and(|end| end > clock::now().plus(Millis::from_secs(1_800)))
        };
        let renewed = timeout(Duration::from_secs(30), sessions.wait_for(is_renewed)).await;
        assert!(
            renewed.is_ok() && sees(&mock_cluster.cluster),
            "the renewal does not interrupt the watches"
        );
    }
}
