//! Reads the nodes' files again: on request, on a signal, or when they change. Invalid files change nothing.

use std::{
    collections::BTreeSet, fs::Metadata, os::unix::fs::MetadataExt, path::PathBuf, time::Duration,
};

use api_types::config::{ConfigRefusal, NodeState, Reloaded};
use serde_json::json;
use tokio::time::sleep;
use tracing::{error, info};

use crate::{
    Active, Configuration, Error, Files, Stored,
    active::Layers,
    changes::Snapshot,
    kind,
    peers::{Request, Survey, limited},
    stored,
    version::Version,
};

/// The maximum number of running and queued loads. Queued ones read the latest files, so a further one would add nothing.
pub(crate) const MAX_PENDING_LOADS: usize = 16;
const WATCH_INTERVAL: Duration = Duration::from_secs(2);
/// Rejected files are read again after this many intervals, because the cause may be a file or secret that is not watched.
const RETRY_INTERVALS: u32 = 5;

const NOT_LOADED: &str = "the resources in this node's configuration file are not loaded, because the cluster's resources are \
    managed by `config apply`; remove them from the file, or return to files with `reload: { replace_applied: true }`";

/// The node's part in loading its files.
pub struct Loader {
    /// Reads and validates the files, given the objects that they may refer to. It blocks, and returns one line for each
    /// problem.
    pub read: Box<ReadFiles>,
    /// Gets true after each accepted load, and false after each rejected one.
    pub on_outcome: Box<dyn Fn(bool) + Send + Sync>,
    /// Gets the number of differences after each comparison with the other nodes.
    pub on_drift: Box<dyn Fn(usize) + Send + Sync>,
}

type ReadFiles = dyn Fn(Stored) -> Result<Loaded, Vec<String>> + Send + Sync;

/// Valid files.
pub struct Loaded {
    /// The files.
    pub files: Files,
    /// A line for each change in them that only a restart applies.
    pub needs_restart: Vec<String>,
    /// Applies their local sections, once they are accepted.
    pub activate: Box<dyn FnOnce() + Send>,
}

/// The outcome of a reload whose files are valid, but wait for other nodes to get them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnPending {
    /// Success, so that a deployment can copy the files and reload one node at a time.
    Allow,
    /// An error. The files still count towards a majority.
    Reject,
}

/// The inode, size and change time of each file. Deployment tools may keep or fix its modification time.
type Stamps = Vec<(PathBuf, Option<(u64, u64, i64, i64)>)>;

impl Configuration {
    /// Returns the objects that the files may refer to.
    #[must_use]
    pub fn stored(&self) -> Stored {
        self.latest().stored()
    }

    /// Reloads the files of this node only, in the background. The outcome is logged.
    pub fn reload_in_background(&self) {
        let this = self.clone();
        self.0.runtime.spawn(async move {
            if this.load().await.is_ok() {
                let _ = this.propose_now().await;
            }
        });
    }

    /// Makes every reachable node read its files, and returns once the result is active on all of them. It runs in a
    /// separate task, because the client may disconnect.
    ///
    /// # Errors
    /// The files are invalid, a node cannot run them, or `on_pending` rejects them.
    pub async fn reload(&self, on_pending: OnPending) -> Result<Reloaded, Error> {
        let this = self.clone();
        self.0.runtime.spawn(async move { this.reload_all(on_pending).await }).await?
    }

    async fn reload_all(&self, on_pending: OnPending) -> Result<Reloaded, Error> {
        self.catch_up().await;
        let (before, snapshot) =
            self.blocking(|this| (this.current(), Snapshot::of(this.shards()))).await?;
        let (from_api, dashboards) =
            self.blocking(|this| (this.api_resources(), this.api_dashboards())).await?;
        // The others do not even read their files if this node's are invalid.
        self.load().await.map_err(Error::NotReloaded)?;
        let survey = self.survey().await;
        let others = survey.0.iter().filter(|member| member.id != self.shards().node_id());
        self.broadcast(&Survey(others.cloned().collect()), &Request::Load).await;
        self.propose_everywhere(&survey).await.map_err(Error::NotReloaded)?;

        let nodes = self.activate_all(&survey).await;
        let (after, now) =
            self.blocking(|this| (this.current(), Snapshot::of(this.shards()))).await?;
        if after.number > before.number {
            let changes =
                snapshot.difference(now.specs()).into_changes(&before, &after, self.shards().now());
            self.0.report.lock().changes = Some(changes);
        }
        // A load balancer may have sent the request to the one node whose files are stale.
        let own = self.status();
        let agreed = |active: &Active| {
            [&active.layers.version.files.resources, &active.layers.version.files.settings]
                .map(|part| part.as_ref().map(|part| part.agreed.clone()))
        };
        let mut parts = agreed(&before)
            .into_iter()
            .zip(agreed(&after))
            .zip([own.resources.digest, own.settings.digest]);
        let is_of_others =
            parts.any(|((before, after), own)| before != after && after != Some(own));
        let is_pending =
            if self.is_upgraded() { self.is_pending() } else { self.has_new_resources() };
        let is_waiting = is_pending && !is_of_others;
        // During an upgrade, copying the files to the other nodes would not help.
        let allows_pending = on_pending == OnPending::Allow && self.is_upgraded();
        if is_waiting && !allows_pending {
            if after.number == before.number {
                return Err(Error::NotReloaded(self.why_pending()));
            }
            let title =
                format!("version {} is active, but not all of this node's files are", after.number);
            return Err(Error::Rejected(title, self.why_pending()));
        }
        let mut adopted: Vec<_> = now
            .specs()
            .filter(|spec| from_api.contains(&spec.id))
            .map(|spec| spec.id.to_string())
            .collect();
        adopted.extend(after.taken_from(&before, &dashboards));
        self.adopt_objects().await?;

        let mut waits = if is_waiting { self.why_pending() } else { Vec::new() };
        let mut problems = Vec::new();
        for node in nodes.iter().filter(|node| node.state == NodeState::Failed) {
            let lines = node.problems.iter().map(|problem| format!("{}: {problem}", node.name));
            // A key file that the version names may arrive together with that node's new files.
            if allows_pending && !is_of_others && self.has_other_files(&node.name) {
                waits.extend(lines);
            } else {
                problems.extend(lines);
            }
        }
        problems.extend(self.conflicts().into_iter().map(|one| format!("the configuration {one}")));
        if !problems.is_empty() {
            return Err(Error::Rejected(
                format!("version {} is active, but parts of it cannot run", after.number),
                problems,
            ));
        }
        let last_change = self.0.report.lock().changes.clone();
        let mut warnings = self.warnings(&after, &after.layers.version);
        warnings.extend(limited(after.warnings.iter().map(ToString::to_string).collect()));
        let broken = self.blocking(move |this| this.broken_api_checks(&before, &after)).await?;
        warnings.extend(limited(broken));
        warnings.extend(waits.iter().map(|reason| format!("pending: {reason}")));
        let pending = !waits.is_empty();
        Ok(Reloaded { reloaded: true, pending, last_change, nodes, warnings, adopted })
    }

    /// Returns true if a node's files differed from this node's in the last survey.
    fn has_other_files(&self, name: &str) -> bool {
        let own = self.status();
        let report = self.0.report.lock();
        let member = report.survey.0.iter().find(|member| member.name == name);
        let status = member.and_then(|member| member.status.as_ref());
        status
            .is_some_and(|other| other.resources != own.resources || other.settings != own.settings)
    }

    fn api_resources(&self) -> BTreeSet<model::ResourceId> {
        let all = self.shards().shard_ids().flat_map(|shard| self.shards().resources(shard));
        all.filter(|row| row.identity.owner == model::Owner::Api)
            .map(|row| row.id().clone())
            .collect()
    }

    pub(crate) fn api_dashboards(&self) -> Vec<String> {
        let all = stored::DASHBOARDS.records(self.shards(), "").into_iter();
        all.map(|record| record.name().to_owned()).collect()
    }

    /// During an upgrade, the stored digest is of another form, so only the documents can be compared.
    fn has_new_resources(&self) -> bool {
        let (kinds, (_, version)) = (self.0.build.kinds, self.stored_version());
        if !self.files().resources_ballot.is_declared || version.applied_resources().is_some() {
            return false;
        }
        let mut stored =
            version.files.resources.map(|part| part.document()).unwrap_or_else(|| json!({}));
        config::applied::remove_short_keys(&mut stored, kinds);
        let own = crate::hidden::hide(&self.files().resources(), kinds);
        config::canonical::digest(stored) != config::canonical::digest(own)
    }

    /// One node at a time, starting here, so that the others usually find nothing left to do.
    async fn propose_everywhere(&self, survey: &Survey) -> Result<(), Vec<String>> {
        match self.propose_now().await {
            Ok(()) | Err(Error::Modified(_)) => {}
            // Settings that no version holds, and local sections, need no quorum.
            Err(Error::Read(_)) if !self.is_pending() => return Ok(()),
            Err(error) => return Err(error.into_lines()),
        }
        for (member, _) in
            survey.reachable().filter(|(member, _)| member.id != self.shards().node_id())
        {
            self.call(member.id, &Request::Propose).await;
        }
        Ok(())
    }

    fn why_pending(&self) -> Vec<String> {
        if !self.is_upgraded() {
            return vec![Error::older_nodes("resources from files").to_string()];
        }
        let survey = self.0.report.lock().survey.clone();
        let active = self.latest();
        let first =
            active.layers.version.files.node.as_ref().map_or("the first node", |node| &node.name);
        let mut lines = vec![format!(
            "the files of {} take effect once a majority of the nodes has the same, including {first} if no other node \
             has had its files yet; copy them to the other nodes, and reload again",
            self.files().node.name
        )];
        for member in &survey.0 {
            let name = &member.name;
            lines.extend(match &member.status {
                None => Some(format!("{name} is unreachable")),
                Some(status) if !status.rejection.is_empty() => {
                    Some(format!("{name}: {}", status.rejection.join("; ")))
                }
                Some(_) if self.has_other_files(name) => Some(format!("{name} has other files")),
                Some(_) => None,
            });
        }
        lines
    }

    /// Reads this node's files, and makes them its vote.
    pub(crate) async fn load(&self) -> Result<(), Vec<String>> {
        let Ok(_permit) = self.0.pending_loads.try_acquire() else {
            return Err(vec![format!(
                "{MAX_PENDING_LOADS} reloads are already pending; check whether reading a configuration file hangs"
            )]);
        };
        let _one_at_a_time = self.0.loading.lock().await;
        let outcome = self.blocking(Self::read_files).await.map_err(Error::into_lines).flatten();
        (self.0.loader.on_outcome)(outcome.is_ok());
        let rejection = outcome
            .as_ref()
            .err()
            .map(|problems| ConfigRefusal::new(self.shards().now(), problems));
        let previous = std::mem::replace(&mut self.0.report.lock().rejection, rejection);
        match &outcome {
            Ok(()) => info!("the configuration was reloaded"),
            Err(problems)
                if self.files().policy.watch
                    && previous.is_some_and(|last| last.problems == *problems) => {}
            Err(problems) => error!(
                problems = problems.len(),
                "the configuration was not reloaded: {}",
                problems.join("; ")
            ),
        }
        if let Ok(mut attempts) = self.0.proposing.try_lock() {
            attempts.retry_at = None;
        }
        self.0.wake.notify_one();
        outcome
    }

    fn read_files(&self) -> Result<(), Vec<String>> {
        let before = self.current();
        let Loaded { mut files, needs_restart, activate } = (self.0.loader.read)(before.stored())?;
        if !needs_restart.is_empty() {
            files.await_restart(&self.files(), needs_restart);
        }
        let replaces_applied = files.policy.replace_applied;
        if files.resource_count > 0
            && before.layers.version.applied_resources().is_some()
            && !replaces_applied
        {
            return Err(vec![NOT_LOADED.to_owned()]);
        }
        let layers = Layers {
            files: files.settings.document.clone(),
            missing_keys: Vec::new(),
            applied: replaces_applied.then(|| json!({})),
            objects: stored::load(self.shards(), &files.keyring),
            ..before.layers.clone()
        };
        // Files without settings may leave them to the first node.
        let is_silent = files.has_peers()
            && !files.settings_ballot().is_declared
            && !self.files().settings_ballot().is_declared;
        let layers = if is_silent {
            Layers { files: before.layers.files.clone(), ..layers }
        } else {
            layers
        };
        let errors = Active::new(self.0.build, Some(&files), layers).new_errors(&before);
        if !errors.is_empty() {
            return Err(errors.iter().map(|error| format!("this would break {error}")).collect());
        }
        activate();
        self.set_files(files);
        self.publish();
        Ok(())
    }

    /// Describes the ways in which the active configuration is not what this node's files say.
    pub(crate) fn warnings(&self, active: &Active, version: &Version) -> Vec<String> {
        let own = self.files();
        let replaced = active.composed.replaced.iter();
        let mut all: Vec<_> = replaced
            .map(|what| format!("the applied configuration replaces {what} in the nodes' files"))
            .collect();
        let hidden = active.layers.objects.iter().filter(|object| {
            object.kind == kind::SECRETS && own.secrets.contains_key(&object.name)
        });
        all.extend(hidden.map(|secret| {
            format!(
                "the secret `{}` in this node's files hides the stored one; delete one of them",
                secret.name
            )
        }));
        if version.applied_resources().is_some() {
            all.extend((own.resource_count > 0).then(|| NOT_LOADED.to_owned()));
        } else if version.files_have_resources() && !own.resources_ballot.is_declared {
            let detail = "this node's files have no `resources`, so the stored ones stay; `resources: []` would remove them";
            all.push(detail.to_owned());
        }
        if [&version.files.resources, &version.files.settings]
            .into_iter()
            .flatten()
            .any(|part| part.is_rolled_back())
        {
            all.push("a rollback is active, until the files change or are reloaded".to_owned());
        }
        if !self.is_upgraded() {
            all.push(
                "each node uses the settings in its own files until all nodes are upgraded"
                    .to_owned(),
            );
        }
        all
    }

    pub(crate) async fn watch_files(self) {
        let (mut loaded, mut previous, mut waited) = (None, None, 0);
        loop {
            sleep(WATCH_INTERVAL).await;
            if !self.files().policy.watch {
                continue;
            }
            let stamps = self.blocking(|this| stamps(&this.files())).await.ok();
            // A file that is still being written must not be loaded.
            let is_settled = std::mem::replace(&mut previous, stamps.clone()) == stamps;
            waited += 1;
            let retries = waited >= RETRY_INTERVALS && self.0.report.lock().rejection.is_some();
            if is_settled && (stamps != loaded || retries) {
                (loaded, waited) = (stamps, 0);
                let _ = self.load().await;
            }
        }
    }
}

impl Active {
    /// Names the objects that the API owned, in `before` or as `dashboards`, and that the configuration declares now.
    pub(crate) fn taken_from(&self, before: &Self, dashboards: &[String]) -> Vec<String> {
        let from_api =
            before.composed.objects.iter().filter(|object| object.is_from_api(object.kind));
        let from_api = from_api.map(|object| (object.kind, &object.name));
        let all = from_api.chain(dashboards.iter().map(|name| (kind::DASHBOARDS, name)));
        let taken = all.filter(|(kind, name)| {
            self.composed.find(kind, name).is_some_and(|now| !now.is_from_api(kind))
        });
        taken.map(|(kind, name)| format!("{} {name}", kind.noun)).collect()
    }
}

fn stamps(files: &Files) -> Stamps {
    let all = files.patterns.iter().flat_map(|pattern| history::files(pattern).unwrap_or_default());
    let stamp = |found: Metadata| (found.ino(), found.len(), found.ctime(), found.ctime_nsec());
    all.map(|file| (file.clone(), file.metadata().ok().map(stamp))).collect()
}
