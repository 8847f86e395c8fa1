//! `config apply`: validates a document on every reachable node, and makes it the applied layer.
//!
//! Invariant: nothing is changed unless the whole configuration is valid.

mod additions;
mod summary;

use std::{collections::BTreeSet, sync::Arc};

use api_types::config::{AppliedView, NodeState, NodeView};
use config::applied::{self, Applied, OtherSections};
use model::{check::additions::has_path, decode::Problem, spec::Origin};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use series::Scope;

use crate::{
    Active, Build, Configuration, Error, LOCAL_SECTIONS,
    active::Layers,
    compose::{Finding, Layer, adds_receivers},
    files::take_resources,
    kind::{self, Kind},
    needs::Needs,
    new_names::NewNames,
    peers::{Request, Survey},
    plan::{Plan, Proposal, Removals, Written},
    rollout::{Rollout, secret_names, version_conflict},
    schema::each_mapping,
    stored::ApiObject,
    untrusted,
    version::{APPLIED, AppliedLayer, Author, Version},
};

/// The keys of `alerts` that version 0.3.0 accepted.
const FIRST_ALERTS_KEYS: [&str; 9] = [
    "escalations",
    "fallbacks",
    "global",
    "inhibit_rules",
    "mute_time_intervals",
    "receivers",
    "route",
    "schedules",
    "time_intervals",
];

/// The keys that version 0.3.0 did not accept within its sections, apart from those for credentials.
const LATER_KEYS: [&str; 3] = [
    "alerts.receivers.jira_configs|scope|twilio_configs",
    "alerts.schedules.scope|time_intervals",
    "defaults.confirm",
];

/// The options of `config apply` and `config rollback`.
#[derive(Debug, Clone, Default)]
pub struct ApplyOptions {
    /// Report the changes without applying them.
    pub dry_run: bool,
    /// Allow removing many resources, or all receivers.
    pub allow_removals: bool,
    /// Allow replacing resources and objects that the nodes' files declare.
    pub replace_file: bool,
    /// The version that the caller expects to replace.
    pub if_version: Option<u64>,
    /// The name of the source file, for display.
    pub file: String,
    /// The caller's display name.
    pub by: String,
}

/// A validated change, which the caller audits and then passes to [`Configuration::commit_change`].
pub struct Change {
    digests: [String; 2],
    options: ApplyOptions,
    removes_objects: bool,
    /// `None` if the version would be the same.
    rollout: Option<Rollout>,
    survey: Survey,
    view: AppliedView,
}

impl Change {
    /// Returns the digests of the configuration before and after the change, unless it leaves everything as it is.
    #[must_use]
    pub fn digests(&self) -> Option<&[String; 2]> {
        (self.rollout.is_some() && !self.options.dry_run).then_some(&self.digests)
    }

    pub(crate) fn removes_anything(&self) -> bool {
        self.view.removed.count() > 0 || self.removes_objects
    }

    pub(crate) fn warn(&mut self, warning: &str) {
        self.view.warnings.push(warning.to_owned());
    }
}

/// A change as other nodes try it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Trial {
    /// The settings of the files, after a rollback.
    pub(crate) files: Option<Value>,
    pub(crate) applied: Option<Value>,
    /// The kind and the name of an object, and its document unless it is deleted.
    pub(crate) object: Option<(String, String, Option<Value>)>,
    /// The other objects that change with it. Version 0.4.0 tries only the first.
    pub(crate) more_objects: Vec<(String, String, Option<Value>)>,
    /// The needs of the new resources.
    pub(crate) needs: Option<Needs>,
}

impl Trial {
    /// `objects` has the name of each, and its document unless it is deleted.
    pub(crate) fn of_objects(kind: &Kind, objects: &[(String, Option<Value>)]) -> Self {
        let mut all =
            objects.iter().map(|(name, one)| (kind.plural.to_owned(), name.clone(), one.clone()));
        Self { object: all.next(), more_objects: all.collect(), ..Self::default() }
    }
}

/// Decodes the resources of an applied document, and checks that it has only what a token may declare.
pub(crate) fn read_applied(build: &Build, document: &Value) -> Result<Applied, Vec<Problem>> {
    let mut secrets = BTreeSet::new();
    secret_names(document, &mut secrets);
    let shared: Vec<_> = build.keys.iter().map(|key| key.name).collect();
    let others = OtherSections { local: &LOCAL_SECTIONS, shared: &shared };
    let settings: Value = shared.iter().map(|name| (*name, document[name].clone())).collect();
    let mut problems = untrusted::rejected_keys(build.keys, &settings);
    if !settings["alerts"]["global"].is_null() && settings["alerts"]["receivers"].is_null() {
        let detail =
            "`receivers` is missing; `global` must not change those of the nodes' files".to_owned();
        problems.push(Problem::new("/alerts".to_owned(), detail));
    }
    if !settings["alerts"]["global"].is_null() && adds_receivers(&settings) {
        let detail = "cannot be used with `add_receivers`, which keeps that of the nodes' files";
        problems.push(Problem::new("/alerts/global".to_owned(), detail.to_owned()));
    }
    match applied::read(document, build.kinds, &build.omitted, others, &secrets) {
        Ok(applied) if problems.is_empty() => Ok(applied),
        outcome => Err(outcome.err().into_iter().flatten().chain(problems).collect()),
    }
}

fn settings_of(document: &Value) -> Value {
    let sections = document.as_object().into_iter().flatten();
    let mut settings: Value =
        sections.map(|(name, section)| (name.as_str(), section.clone())).collect();
    take_resources(&mut settings);
    settings
}

/// Validates a document without a cluster, as `config apply` does. Returns the number of its resources, and the
/// references to secrets and receivers that only a cluster can resolve.
///
/// # Errors
/// Every problem, each with its pointer.
pub fn validate_applied(
    build: &'static Build,
    document: &Value,
) -> Result<(usize, Vec<Problem>), Vec<Problem>> {
    let applied = read_applied(build, document)?;
    let layers = Layers {
        files: json!({}),
        applied: Some(settings_of(&applied.document)),
        ..Layers::default()
    };
    let lenient = Active::with_stored(build, None, layers.clone(), true);
    let problems = |findings: Vec<Finding>| {
        findings.into_iter().map(|finding| finding.problem).collect::<Vec<_>>()
    };
    if !lenient.errors.is_empty() {
        return Err(problems(lenient.errors));
    }
    Ok((applied.resources.len(), problems(Active::new(build, None, layers).errors)))
}

/// Returns true if a document of settings uses something that version 0.3.0 would not understand.
pub(crate) fn needs_upgrade(build: &Build, settings: &Value) -> bool {
    let keys = |value: &Value| {
        value.as_object().into_iter().flatten().map(|(key, _)| key.clone()).collect::<Vec<_>>()
    };
    let mut has_new_key = false;
    each_mapping(build.keys, &mut settings.clone(), |mapping| {
        let credentials = mapping.credentials().into_iter().map(|key| format!("{key}_secret"));
        let mut new = credentials.chain(["ca", "cert", "key"].map(str::to_owned));
        has_new_key |= new.any(|key| mapping.values.contains_key(&key));
    });
    has_new_key
        || LATER_KEYS.iter().any(|path| has_path(settings, path))
        || keys(settings).iter().any(|key| !["alerts", "defaults"].contains(&key.as_str()))
        || keys(&settings["alerts"]).iter().any(|key| !FIRST_ALERTS_KEYS.contains(&key.as_str()))
}

/// A dry run shows what the flags would allow. Returns a warning for each one that the real change needs.
fn check_plan(
    plan: &Plan,
    written: Option<&Written>,
    options: &ApplyOptions,
) -> Result<Vec<String>, Error> {
    let check = |allows_removals: bool, replaces_files| {
        let written = written.filter(|_| !allows_removals);
        let removals = Removals { are_many_allowed: allows_removals, written };
        plan.check(Proposal::Applied { removals, replaces_files })
    };
    if !options.dry_run {
        return check(options.allow_removals, options.replace_file).map(|()| Vec::new());
    }
    check(true, true)?;
    let outcomes = [check(true, options.replace_file), check(options.allow_removals, true)];
    Ok(outcomes.iter().filter_map(|one| one.as_ref().err()).map(would_be_rejected).collect())
}

/// Warns of the `defaults` that only the files have. Applied resources do not follow them, because an applied document
/// must mean the same whatever the files become.
fn unused_defaults(files: &Value, applied: &Value) -> Option<String> {
    let keys = files["defaults"].as_object()?.keys().map(String::as_str);
    let unused =
        keys.filter(|key| applied["defaults"][key].is_null()).collect::<Vec<_>>().join(", ");
    (!unused.is_empty()).then(|| {
        format!("applied resources do not get the `defaults` of the nodes' files ({unused}); copy those that you need")
    })
}

fn would_be_rejected(error: &Error) -> String {
    format!("the real change would be rejected: {error}")
}

impl Configuration {
    /// Validates a document as the new applied layer.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn prepare_apply(
        &self,
        document: Value,
        options: ApplyOptions,
    ) -> Result<Change, Error> {
        let (build, written) = (self.0.build, Written::of(&document));
        let applied = self
            .blocking(move |_| read_applied(build, &document))
            .await?
            .map_err(Error::Invalid)?;
        let settings = settings_of(&applied.document);
        let has_own_routes =
            kind::RECEIVERS.items(&settings).iter().any(|one| !one["matchers"].is_null());
        let lacks_receivers =
            !settings["alerts"].is_null() && settings["alerts"]["receivers"].is_null();
        if !self.is_upgraded()
            && (needs_upgrade(build, &settings) || has_own_routes || lacks_receivers)
        {
            return Err(Error::older_nodes("these sections"));
        }
        self.require_known_keys(&settings)?;
        self.require_known_regions(&applied)?;
        let (survey, number, present) = self.begin_change(&options).await?;
        let takes_resources =
            !applied.resources.is_empty() && present.applied_resources().is_none();
        let mut missing_flag = None;
        if takes_resources && present.files_have_resources() && !options.replace_file {
            let file =
                if present.files.path.is_empty() { "the quick start" } else { &present.files.path };
            let error = Error::Conflict(format!(
                "the active configuration was loaded by a node from {file}: edit and reload it there, or retry with \
                 `replace_file=true` (`--replace-file`), after which the resources in that file are ignored"
            ));
            if !options.dry_run {
                return Err(error);
            }
            missing_flag = Some(would_be_rejected(&error));
        }
        let key = self.encryption_key(&survey)?;
        let keyring = self.files().keyring.clone();
        let author = Author { file: options.file.clone(), by: Some(options.by.clone()) };
        let next = self.blocking(move |_| {
            let layer = AppliedLayer::new(applied.document, author, |settings| {
                keyring.seal(key.as_deref(), APPLIED, settings)
            });
            (layer, Some(applied.resources).filter(|specs| !specs.is_empty()))
        });
        let (layer, specs) = next.await?;
        let next = Version { applied: Some(layer), ..present.clone() };
        let plan = self.blocking(move |this| {
            Ok::<_, Error>((this.plan((number, &present), next, specs)?, present))
        });
        let (rollout, present) = plan.await??;
        let unused_defaults = unused_defaults(&self.files().settings.document, &settings);
        let trial = Trial { applied: Some(settings), ..Trial::default() };
        let mut change =
            self.check_change(&present, (rollout, trial), Some(written), survey, options).await?;
        change.view.warnings.extend(missing_flag);
        change.view.warnings.extend(unused_defaults.filter(|_| change.view.added.count() > 0));
        Ok(change)
    }

    fn require_known_regions(&self, applied: &Applied) -> Result<(), Error> {
        let unknown = applied.resources.iter().enumerate().filter_map(|(index, spec)| {
            let detail = self.shards().region(spec.probe_region.as_ref()?).err()?;
            Some(Problem::new(format!("/resources/{index}/probe_region"), detail))
        });
        let unknown: Vec<_> = unknown.collect();
        if unknown.is_empty() { Ok(()) } else { Err(Error::Unplaceable(unknown)) }
    }

    /// Returns the reachable nodes and the present version, once this node has every acknowledged write.
    pub(crate) async fn begin_change(
        &self,
        options: &ApplyOptions,
    ) -> Result<(Survey, u64, Version), Error> {
        let survey = self.survey().await;
        self.shards().meta_barrier().await?;
        // A lagging node would undercount the removals.
        self.shards().caught_up().await?;
        let (number, present) = self.blocking(Self::stored_version).await?;
        match options.if_version.filter(|expected| *expected != number) {
            Some(expected) => Err(version_conflict(expected, number)),
            None => Ok((survey, number, present)),
        }
    }

    /// Checks the plan of a version, here and on the other nodes. `written` has the lists of its document; an earlier
    /// version is complete.
    pub(crate) async fn check_change(
        &self,
        present: &Version,
        (rollout, mut trial): (Rollout, Trial),
        written: Option<Written>,
        survey: Survey,
        options: ApplyOptions,
    ) -> Result<Change, Error> {
        let origin = if rollout.version.applied_resources().is_some() {
            Origin::Api
        } else {
            Origin::Config
        };
        let has_new_resources =
            rollout.version.resources_identity() != present.resources_identity();
        let flags = options.clone();
        let planned = self.blocking(move |this| {
            let specs = rollout.specs.iter().map(|spec| (spec, origin));
            trial.needs = has_new_resources.then(|| Needs::of(specs, this.0.build.kinds));
            let before = this.current();
            let after = this.tried(&before, &trial);
            let plan = Plan { before, after, resources: rollout.difference.clone() };
            let missing_flags = check_plan(&plan, written.as_ref(), &flags)?;
            let specs: Vec<_> = rollout.specs.iter().chain(&rollout.returned).collect();
            let view = this.describe_plan(&plan, &specs, &Scope::ALL);
            Ok::<_, Error>((rollout, trial, plan, view, missing_flags))
        });
        let (
            mut rollout,
            trial,
            Plan { before, after, resources: difference },
            plan,
            missing_flags,
        ) = planned.await??;
        let nodes = self.try_everywhere(&survey, trial).await?;
        rollout.new_names = NewNames::between(&before, &after);

        let mut warnings = self.warnings(&after, &rollout.version);
        warnings.extend(
            after
                .warnings
                .iter()
                .filter(|one| one.layer == Layer::Applied)
                .map(ToString::to_string),
        );
        warnings.extend(plan.warnings());
        warnings.extend(missing_flags);
        let view = AppliedView {
            version: rollout.replaces,
            dry_run: options.dry_run,
            added: difference.added,
            changed: difference.changed,
            removed: difference.removed,
            unchanged: difference.unchanged,
            skipped: rollout.version.conflicts.iter().cloned().collect(),
            objects: after.changed_objects(&before),
            adopted: rollout.record_adoption(self.taken_over(&before, &after)),
            nodes,
            warnings,
            plan,
        };
        let digests = [present.digest(), rollout.version.digest()];
        let is_same = digests[0] == digests[1]
            && rollout.version.conflicts == present.conflicts
            && rollout.difference.added.count() == 0;
        let rollout = (!is_same || self.shards().has_unfinished_config()).then_some(rollout);
        let removes_objects = after.removes_objects(&before);
        Ok(Change { digests, options, removes_objects, rollout, survey, view })
    }

    /// Commits a change unless it is a dry run, and waits until every reachable node runs it.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn commit_change(&self, change: Change) -> Result<AppliedView, Error> {
        let Change { options, rollout, survey, mut view, .. } = change;
        if options.dry_run {
            return Ok(view);
        }
        if let Some(rollout) = rollout {
            view.version =
                self.roll_out(rollout, Author { file: options.file, by: Some(options.by) }).await?;
        }
        view.nodes = self.activate_all(&survey).await;
        // The version is active, and the leader of `meta` completes this if it fails.
        let _ = self.adopt_objects().await;
        view.warnings.extend(self.try_declare_windows().await);
        Ok(view)
    }

    /// Returns the configuration that this node would run after a change. Blocks.
    pub(crate) fn tried(&self, before: &Active, trial: &Trial) -> Active {
        let mut layers = before.layers.clone();
        layers.applied.clone_from(&trial.applied);
        if let Some(files) = &trial.files {
            layers.files.clone_from(files);
            layers.missing_keys.clear();
        }
        for (plural, name, document) in trial.object.iter().chain(&trial.more_objects) {
            let Ok(kind) = kind::named(plural) else { continue };
            layers.objects.retain(|object| !(object.kind == kind && object.name == *name));
            let object = |document| ApiObject {
                kind,
                name: name.clone(),
                version: String::new(),
                document: Ok(Arc::new(document)),
                key_id: None,
            };
            layers.objects.extend(document.clone().map(object));
        }
        Active::new(self.0.build, Some(&self.files()), layers)
    }

    /// Describes the problems that a change would cause on this node. Blocks.
    pub(crate) fn problems_of(&self, trial: &Trial) -> Vec<String> {
        let (own, before) = (self.files(), self.current());
        let after = self.tried(&before, trial);
        let mut problems: Vec<_> =
            after.new_errors(&before).iter().map(ToString::to_string).collect();
        let (needs_before, needs_after) = match &trial.needs {
            Some(needs) => (self.active_needs(), needs.clone().into()),
            None if after.secrets == before.secrets => return problems,
            None => {
                let all =
                    Arc::new(self.needs_of(|owner| !matches!(owner, model::Owner::Source(_))));
                (Arc::clone(&all), all)
            }
        };
        let known: BTreeSet<_> = needs_before.unmet(&own, &before.secrets).into_iter().collect();
        problems.extend(
            needs_after.unmet(&own, &after.secrets).into_iter().filter(|one| !known.contains(one)),
        );
        problems
    }

    /// Fails unless every reachable node can run a change. Returns the state of each node.
    pub(crate) async fn try_everywhere(
        &self,
        survey: &Survey,
        trial: Trial,
    ) -> Result<Vec<NodeView>, Error> {
        let (mut nodes, mut problems) = (Vec::new(), Vec::new());
        for (member, response) in self.broadcast(survey, &Request::Try(Box::new(trial))).await {
            let state = if response.is_some() { NodeState::Ok } else { NodeState::Unreachable };
            let found = response.into_iter().flat_map(|response| response.problems);
            problems.extend(found.map(|problem| format!("{}: {problem}", member.name)));
            nodes.push(NodeView { name: member.name, state, problems: Vec::new() });
        }
        if problems.is_empty() {
            return Ok(nodes);
        }
        Err(Error::Rejected(
            "nothing was changed, because the result cannot run on these nodes".to_owned(),
            problems,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::BUILD;

    #[test]
    fn a_receiver_that_an_older_leader_could_not_notify_needs_the_upgrade() {
        for (key, is_new) in [("slack_configs", false), ("twilio_configs", true)] {
            let receivers = json!([{"name": "a"}, {"name": "b", key: [{}]}]);
            let settings = json!({"alerts": {"receivers": receivers}});
            assert_eq!(needs_upgrade(&BUILD, &settings), is_new, "{key}");
        }
    }
}
