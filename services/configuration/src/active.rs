//! The configuration that this node runs, computed from its replica of `meta` and its files.
//!
//! Invariant: an object that cannot be decoded is reported, and all others keep working.

#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};

use client::secrets::Secret;
use model::{Revision, decode::Cache};
use pager::OtherReceivers;
use serde_json::{Value, json};
use series::Scope;
use tokio::time::sleep;
use tracing::debug;

use crate::{
    Build, Configuration, Files, Object, Owner, Settings, Stored, adoption,
    compose::{Composed, Finding, Layer, adds_receivers},
    contacts, export,
    files::{FullSettings, overlay},
    hidden::fill,
    included::{self, Included, Reader},
    kind::{self, Kind},
    secrets::Resolver,
    settings::Decoder,
    stored::{self, ApiObject},
    teams,
    version::{APPLIED, Version},
};

/// Minimum time between two refreshes. Most entries of `meta` are samples.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);

/// The combined and decoded configuration.
#[derive(Debug)]
pub struct Active {
    /// The settings of the services.
    pub settings: Settings,
    /// The secrets that checks may name.
    pub secrets: BTreeMap<String, Secret>,
    pub(crate) composed: Composed,
    /// `settings.alerts` as decoded, without the integrations of earlier configurations.
    pub(crate) decoded_alerts: Arc<pager::Settings>,
    /// The secrets within the API's objects, which an exported file refers to.
    pub(crate) exported_secrets: BTreeMap<String, Secret>,
    pub(crate) errors: Vec<Finding>,
    pub(crate) warnings: Vec<Finding>,
    pub(crate) number: u64,
    pub(crate) layers: Layers,
}

/// Everything that the active configuration is computed from. A change is validated on a modified copy.
#[derive(Debug, Clone, Default)]
pub(crate) struct Layers {
    /// The version, without the documents of its resources.
    pub(crate) version: Arc<Version>,
    /// The settings of the nodes' files, with their keys.
    pub(crate) files: Value,
    /// The places in `files` whose keys this node does not have.
    pub(crate) missing_keys: Vec<String>,
    /// The applied settings, if they replace those of `version`.
    pub(crate) applied: Option<Value>,
    pub(crate) objects: Vec<ApiObject>,
    /// The address policy of scoped receivers.
    pub(crate) policy: Option<pager::Policy>,
    /// What was decoded from these layers, which a modified copy reuses.
    pub(crate) cache: Cache,
}

#[derive(Default)]
pub(crate) struct Inputs {
    /// The version and the revisions of the objects that were read last; `None` if the files have changed since.
    seen: Option<(u64, [Revision; 3])>,
    /// The settings that the nodes agreed on, in case this node's own files differ.
    agreed: Arc<FullSettings>,
    records: stored::Records,
}

impl Active {
    pub(crate) fn empty(build: &'static Build) -> Self {
        Self::new(build, None, Layers { files: json!({}), ..Layers::default() })
    }

    /// Decodes the layers for a node with these files, or offline without any.
    pub(crate) fn new(build: &'static Build, own: Option<&Files>, layers: Layers) -> Self {
        Self::with_stored(build, own, layers, false)
    }

    pub(crate) fn with_stored(
        build: &'static Build,
        own: Option<&Files>,
        mut layers: Layers,
        accepts_any: bool,
    ) -> Self {
        let mut errors = Vec::new();
        let applied = layers.applied_settings(own).unwrap_or_else(|reason| {
            errors.push(Finding::new(Layer::Applied, "", reason));
            json!({})
        });
        let mut files = json!({"history": own.map(|own| own.local("history"))});
        overlay(&mut files, layers.files.clone());
        let path = own.map(Files::name).unwrap_or_default();
        let mut composed = Composed::new(files, &path, &applied, &layers.objects);

        for object in composed.objects.iter_mut().filter(|one| matches!(one.owner, Owner::File(_)))
        {
            let place =
                own.and_then(|own| own.places.get(&(object.kind.plural, object.name.clone())));
            if let Some(place) = place.filter(|_| !path.is_empty()) {
                object.owner = Owner::File(place.clone());
            }
        }

        let mut secrets = stored::secrets(&layers.objects);
        secrets.extend(own.into_iter().flat_map(|own| own.secrets.clone()));
        let exported_secrets = export::secrets(build, &layers.objects);
        let mut all_secrets = exported_secrets.clone();
        all_secrets.extend(secrets.clone());

        let base = own.map_or(Path::new(""), |own| &own.base);
        let document = composed.document.take();
        let load_id = own.map(|own| own.load_id);
        layers.cache =
            layers.cache.next(format!("{load_id:?} {accepts_any} {}", document[included::KEY]));
        let is_added = |object: &&Object| {
            let is_applied = object.kind == kind::RECEIVERS && object.owner == Owner::Applied;
            object.is_from_api(kind::RECEIVERS) || is_applied && adds_receivers(&applied)
        };
        let from_api = composed.objects.iter().filter(is_added);
        let from_api = from_api.map(|object| object.name.clone()).collect();
        let decoder = Decoder {
            build,
            included: &Reader::replaying(base, Included::of(&document)),
            secrets: Resolver {
                secrets: &all_secrets,
                accepts_any,
                is_of_file: &|at| composed.is_of_file(at),
                may_use: &|at, name| {
                    let scope = composed.api_object(at).map(Object::scope).unwrap_or_default();
                    let is_local = own.is_some_and(|own| own.secrets.contains_key(name));
                    scope.is_all() || !is_local && teams::may_use(&layers.objects, &scope, name)
                },
            },
            receivers: &OtherReceivers {
                from_api,
                accepts_any,
                absent: Vec::new(),
                contacts: contacts::of_users(&layers.objects),
            },
            default_url: own.map_or("", |own| &own.default_url),
            policy: layers.policy.as_ref(),
            cache: &layers.cache,
        };
        let decoded =
            config::decode_expanded(base, build.kinds, |context| decoder.decode(document, context));
        layers.cache.finish();

        errors.append(&mut composed.findings);
        errors.extend(layers.unavailable());
        errors.extend(decoded.errors.into_iter().map(|problem| composed.attribute(problem)));
        let warnings =
            decoded.warnings.into_iter().map(|problem| composed.attribute(problem)).collect();
        Self {
            decoded_alerts: Arc::clone(&decoded.value.alerts),
            settings: decoded.value,
            secrets,
            composed,
            exported_secrets,
            errors,
            warnings,
            number: 0,
            layers,
        }
    }

    /// Returns the objects of a kind, except for secrets and custom resources.
    pub fn objects(&self, kind: &'static Kind) -> impl Iterator<Item = &Object> {
        self.composed.objects.iter().filter(move |object| object.kind == kind)
    }

    /// Returns the queries of the line charts of all dashboards, each with the scope of its dashboard.
    #[must_use]
    pub fn chart_queries(&self) -> Vec<(String, Scope)> {
        let mut all = Vec::new();
        for dashboard in self.objects(kind::DASHBOARDS) {
            let scope = dashboard.scope();
            let panels = dashboard.document["panels"].as_array().into_iter().flatten();
            let charts = panels.filter(|panel| panel["kind"] == "line");
            let queries = charts.filter_map(|panel| panel["queries"].as_array()).flatten();
            let texts = queries.filter_map(|query| query["expr"].as_str());
            all.extend(texts.map(|text| (text.to_owned(), scope.clone())));
        }
        all
    }

    /// Returns the errors that `self` has and `before` does not.
    pub(crate) fn new_errors(&self, before: &Self) -> Vec<Finding> {
        self.errors.iter().filter(|error| !before.errors.contains(error)).cloned().collect()
    }

    /// Returns the names and secrets that a node's files may refer to.
    pub(crate) fn stored(&self) -> Stored {
        let targets = self.objects(kind::RECEIVERS).chain(self.objects(kind::SCHEDULES));
        let targets = targets.filter(|object| !matches!(object.owner, Owner::File(_)));
        let mut secrets = self.exported_secrets.clone();
        secrets.extend(stored::secrets(&self.layers.objects));
        Stored {
            secrets,
            receivers: targets.map(|object| object.name.clone()).collect(),
            accepts_any: false,
        }
    }
}

impl Object {
    pub(crate) fn is_from_api(&self, kind: &Kind) -> bool {
        self.kind == kind && matches!(self.owner, Owner::Api(_))
    }
}

impl Layers {
    pub(crate) fn applied_settings(&self, own: Option<&Files>) -> Result<Value, String> {
        match (&self.applied, &self.version.applied, own) {
            (Some(applied), _, _) => Ok(applied.clone()),
            (None, Some(layer), Some(own)) => own.keyring.open(APPLIED, &layer.settings),
            _ => Ok(json!({})),
        }
    }

    /// Returns an error for each key, secret and contact method that this node cannot read.
    fn unavailable(&self) -> impl Iterator<Item = Finding> {
        let detail = "this node's files do not have this value, and no reachable node has sent it; update the files";
        let keys = self.missing_keys.iter().map(move |at| Finding::new(Layer::Files, at, detail));
        let secrets =
            self.objects.iter().filter(|object| !object.kind.is_listed()).filter_map(|object| {
                Some(Finding::new(
                    Layer::Api(object.kind, object.name.clone()),
                    "",
                    object.document.as_ref().err()?,
                ))
            });
        keys.chain(secrets)
    }
}

impl Configuration {
    /// Returns the configuration that was computed last. It follows the local replica within a moment.
    #[must_use]
    pub fn latest(&self) -> Arc<Active> {
        Arc::clone(&self.0.latest.lock())
    }

    /// Returns the configuration of the local replica. Blocks if that has changed.
    pub fn current(&self) -> Arc<Active> {
        let mut inputs = self.0.inputs.lock();
        let (shards, previous) = (self.shards(), self.latest());
        let seen = (shards.config_number(), stored::revisions(shards));
        if inputs.seen == Some(seen) {
            return previous;
        }
        let (number, version) = match (seen.0 != previous.number)
            .then(|| shards.local_config())
            .flatten()
        {
            Some(stored) => (stored.version, Arc::new(Version::parse(&stored).without_resources())),
            None => (previous.number, Arc::clone(&previous.layers.version)),
        };
        let own = self.files();
        let (files, missing_keys) = self.file_settings(&version, &own, &mut inputs);
        // Read first, so that a record which moves back meanwhile is in one of both.
        let mut returning = adoption::returning(shards, &own.keyring, number, &version);
        let mut objects = inputs.records.load(shards, &own.keyring);
        returning
            .retain(|one| !objects.iter().any(|it| it.kind == one.kind && it.name == one.name));
        objects.append(&mut returning);
        let layers = Layers {
            version,
            files,
            missing_keys,
            applied: None,
            objects,
            policy: Some(Arc::clone(&self.0.client).into()),
            cache: previous.layers.cache.clone(),
        };
        let mut active = Active { number, ..Active::new(self.0.build, Some(&own), layers) };
        self.restrict(&mut active, &own);
        self.retain_removed_receivers(&mut active, &previous, &own);
        debug!(
            version = number,
            errors = active.errors.len(),
            decoded = active.layers.cache.misses().len(),
            "the active configuration has changed"
        );
        self.0.client.secrets.replace(active.secrets.clone());
        inputs.seen = Some(seen);
        let active = Arc::new(active);
        *self.0.latest.lock() = Arc::clone(&active);
        self.declare_teams();
        active
    }

    /// Returns the version's settings with their keys, and the places of those that are missing.
    fn file_settings(
        &self,
        version: &Version,
        own: &Files,
        inputs: &mut Inputs,
    ) -> (Value, Vec<String>) {
        let Some(part) = &version.files.settings else {
            return (own.settings.document.clone(), Vec::new());
        };
        if own.settings.digest == part.agreed {
            inputs.agreed = Arc::clone(&own.settings);
        }
        let source =
            if inputs.agreed.digest == part.agreed { &inputs.agreed } else { &own.settings };
        if source.digest == part.digest {
            return (source.document.clone(), Vec::new());
        }
        let mut document = part.document();
        let missing = fill(&mut document, &source.document, self.0.build.kinds);
        (document, missing)
    }

    /// Applies the address policy to the scrape jobs and endpoints that a token has declared.
    pub(crate) fn restrict(&self, active: &mut Active, own: &Files) {
        let (history, client) = (&mut active.settings.history, &self.0.client);
        let jobs = active.composed.objects.iter().filter(|object| object.kind == kind::SCRAPE_JOBS);
        for job in jobs.filter(|job| !matches!(job.owner, Owner::File(_))) {
            history.restrict_job(&job.name, &self.client_of_job(job));
        }
        history.restrict_selected_targets(client);
        let applied = active.layers.applied_settings(Some(own)).unwrap_or_default();
        if !applied["history"]["external"].is_null() {
            history.restrict_external(client);
        }
        if !applied["history"]["log_stores"].is_null() {
            history.restrict_log_stores(client);
        }
        history.restrict_remote_write(
            applied["history"]["remote_write"].as_array().map_or(0, Vec::len),
            client,
        );
    }

    /// Returns the settings with this digest, if this node has them.
    pub(crate) fn settings_with_digest(&self, digest: &str) -> Option<Arc<FullSettings>> {
        let candidates =
            [Arc::clone(&self.files().settings), Arc::clone(&self.0.inputs.lock().agreed)];
        candidates.into_iter().find(|settings| settings.digest == digest)
    }

    pub(crate) fn set_agreed_settings(&self, settings: FullSettings) {
        *self.0.inputs.lock() = Inputs { agreed: Arc::new(settings), ..Inputs::default() };
    }

    pub(crate) fn set_files(&self, files: Arc<Files>) {
        let mut inputs = self.0.inputs.lock();
        *self.0.files.lock() = files;
        inputs.seen = None;
        // The keys may have changed.
        inputs.records = stored::Records::default();
    }

    /// Passes the configuration of the local replica to the services, and returns it. Blocks.
    pub(crate) fn publish(&self) -> Arc<Active> {
        let mut subscriber = self.0.subscriber.lock();
        let active = self.current();
        if let Some((notify, last)) =
            subscriber.as_mut().filter(|(_, last)| !Arc::ptr_eq(last, &active))
        {
            notify(&active);
            self.declare_adjustments();
            *last = Arc::clone(&active);
        }
        active
    }

    pub(crate) async fn follow(self) {
        let mut applied = self.shards().meta_applied();
        let mut seen = None;
        applied.mark_changed();
        while applied.changed().await.is_ok() {
            let now = Some((self.shards().config_number(), stored::revisions(self.shards())));
            if std::mem::replace(&mut seen, now) != now {
                let _ = self.blocking(Self::publish).await;
                // The start has judged the files by a replica that may have been behind, or lacked what they name.
                if self.0.report.lock().runs_last_good {
                    let _ = self.load().await;
                }
                self.0.wake.notify_one();
            }
            sleep(REFRESH_INTERVAL).await;
        }
    }
}
