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
    access::Reader,
    clock,
    reasons::Trouble,
    session::{Heard, Session},
    source::Cluster,
};

/// Interval and timeout of the liveness request.
const BEAT: Duration = Duration::from_secs(3);
/// Feeds become unavailable after this long without a response. A mere restart of the API server takes less.
const PATIENCE: Duration = Duration::from_secs(20);
/// Minimum interval between two attempts to reload credentials.
const REST: Duration = Duration::from_secs(15);
/// Credentials are refreshed this long before they expire.
const AHEAD: Millis = Millis::from_secs(120);

/// Start and cause of an API server outage.
#[derive(Debug, Clone)]
pub(crate) struct Silence {
    pub(crate) since: WallTime,
    pub(crate) trouble: Trouble,
}

/// The liveness loop, which also refreshes credentials.
pub(crate) struct Pulse<'a> {
    cluster: &'a Cluster,
    listener: &'a dyn Listener,
    reader: Reader,
    /// When credentials were last loaded, and the error if that failed.
    read: Option<(Instant, Option<String>)>,
    session: Option<Arc<Session>>,
    /// Time of the first of the current consecutive failures.
    missed: Option<Instant>,
}

impl<'a> Pulse<'a> {
    pub(crate) fn new(cluster: &'a Cluster, listener: &'a dyn Listener) -> Self {
        let reader = Reader::new(cluster.access.clone());
        Self { cluster, listener, reader, read: None, session: None, missed: None }
    }

    pub(crate) async fn run(mut self) {
        loop {
            let next = Instant::now() + BEAT / self.cluster.haste;
            match self.ask().await {
                Ok(heard) => self.hear(heard),
                Err(trouble) => self.miss(trouble),
            }
            sleep_until(next).await;
        }
    }

    async fn ask(&mut self) -> Result<Heard, Trouble> {
        if self.wants_credentials() {
            self.read_credentials().await;
        }
        let unread = self.read.as_ref().and_then(|(_, unread)| unread.clone());
        let Some(session) = &self.session else {
            return Err(Trouble::Ours(unread.unwrap_or_default()));
        };
        let answer = session.ping(BEAT / self.cluster.haste).await;
        match (answer, unread) {
            // The failure to load new credentials is more useful than the rejection of the old ones.
            (Err(Trouble::Ours(_)), Some(reason)) => Err(Trouble::Ours(reason)),
            (answer, _) => answer,
        }
    }

    /// Returns true if credentials are missing, expire soon, or may be causing the failures.
    fn wants_credentials(&self) -> bool {
        let rest = REST / self.cluster.haste;
        let is_rested = self.read.as_ref().is_none_or(|(at, _)| at.elapsed() >= rest);
        let ends = self.session.as_ref().and_then(|session| session.ends);
        let ends = ends.is_some_and(|end| end.minus(AHEAD) <= clock::now());
        is_rested && (self.session.is_none() || self.missed.is_some() || ends)
    }

    async fn read_credentials(&mut self) {
        let unread = match self.reader.read().await {
            Ok(session) => {
                self.session = Some(Arc::new(session));
                None
            }
            Err(reason) => {
                warn!(source = %self.cluster.name, %reason, "cannot load credentials for a Kubernetes cluster");
                Some(reason)
            }
        };
        self.read = Some((Instant::now(), unread));
    }

    fn hear(&mut self, heard: Heard) {
        let was_dark = {
            let mut world = self.cluster.world.write();
            world.hear(heard);
            world.sights.lighten()
        };
        if was_dark {
            info!(source = %self.cluster.name, "the Kubernetes API server is reachable");
            self.listener.turned();
        }
        let was_silent = self.missed.take().is_some();
        if was_silent {
            self.cluster.tell(self.listener, [&Name::cluster()]);
        }
        let Some(session) = &self.session else { return };
        self.cluster.sessions.send_if_modified(|known| {
            let is_new = known.as_ref().is_none_or(|known| !Arc::ptr_eq(known, session));
            *known = Some(Arc::clone(session));
            // Wakes the watches that failed during the outage.
            is_new || was_silent
        });
    }

    fn miss(&mut self, trouble: Trouble) {
        let missed = *self.missed.get_or_insert_with(Instant::now);
        let reason = trouble.text().to_owned();
        let (is_news, has_turned) = {
            let mut world = self.cluster.world.write();
            // A configuration that has never worked will not recover by waiting.
            let is_hopeless = matches!(trouble, Trouble::Ours(_)) && world.heard().is_none();
            let is_dark = is_hopeless || missed.elapsed() >= PATIENCE / self.cluster.haste;
            (world.miss(trouble), is_dark && world.sights.darken(&reason))
        };
        if has_turned {
            warn!(source = %self.cluster.name, %reason, "cannot watch a Kubernetes cluster");
            self.cluster.sessions.send_replace(None);
            self.listener.turned();
        }
        if is_news {
            self.cluster.tell(self.listener, [&Name::cluster()]);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::PathBuf};

    use kit::source::{Sight, Source};
    use rcgen::{CertificateParams, KeyPair};
    use serde_json::json;
    use tokio::time::timeout;

    use super::*;
    use crate::{
        access::Access,
        testing::server::{Answer, Watched},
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
    async fn the_certificate_of_a_program_is_renewed_before_it_ends() {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let [file, printed] = ["config", "printed"].map(|name| directory.path().join(name));
        fs::write(&printed, credentials(Millis::from_secs(60))).expect("the file can be written");
        let access = |url: String| {
            fs::write(&file, kubeconfig(&url, &printed)).expect("the file can be written");
            Access::File { path: Some(file.clone()), context: None }
        };
        let watched = Watched::by(access, |path| match path {
            watch if watch.contains("watch=true") => Answer::Watch(Vec::new()),
            _ => Answer::json(&json!({"metadata": {"resourceVersion": "1"}, "items": []})),
        });
        let watched = watched.await;
        let sees = |cluster: &Cluster| cluster.feeds().iter().all(|feed| feed.sight == Sight::Sees);
        watched.until("seen", sees).await;
        fs::write(&printed, credentials(Millis::from_secs(3_600))).expect("the file can be written");
        let mut sessions = watched.cluster.sessions.subscribe();
        let is_renewed = |session: &Option<Arc<Session>>| {
            let end = session.as_ref().and_then(|session| session.ends);
            end.is_some_and(|end| end > clock::now().plus(Millis::from_secs(1_800)))
        };
        let renewed = timeout(Duration::from_secs(30), sessions.wait_for(is_renewed)).await;
        assert!(renewed.is_ok() && sees(&watched.cluster), "the renewal does not interrupt the watches");
    }
}
