//! Saves and deletes objects of one kind, together or not at all.

use std::sync::Arc;

use api_types::config::{ChangedObjectsView, PlanView};
use model::decode::Problem;
use raft::AuditRecord;
use serde_json::{Value, json};
use store::EditError;

use super::{Precondition, set_scope};
use crate::{
    Active, Configuration, Editor, Error,
    apply::Trial,
    changes::Difference,
    compose::Layer,
    kind::{self, Kind},
    new_names::NewNames,
    peers::Survey,
    plan::{Plan, Proposal},
    preserve::restore_integrations,
    stored::{self, StoredObject},
};

const MAX_INTEGRATIONS: usize = 10;

/// The change of one object.
#[derive(Debug, Clone)]
pub struct ObjectEdit {
    /// Its name.
    pub name: String,
    /// The object as a file has it; `None` deletes it.
    pub body: Option<Value>,
    /// The version that it must have.
    pub precondition: Precondition,
}

/// The changes of objects with different names. If there are several, the pointer of a problem starts with the index of
/// its object.
#[derive(Debug, Clone)]
pub struct ObjectEdits {
    /// Their kind.
    pub kind: &'static Kind,
    /// The changes.
    pub edits: Vec<ObjectEdit>,
    /// Only check them, and return their plan.
    pub dry_run: bool,
}

/// The name of an object, and its checked document unless it is deleted.
type Admitted = (String, Option<Value>);

/// Edits that passed every local check.
struct PlannedEdits {
    admitted: Vec<Admitted>,
    plan: Plan,
    view: PlanView,
    warnings: Vec<String>,
}

impl Configuration {
    /// Saves and deletes objects, once every reachable node can run the result. `audit` gets the name of each, and the
    /// object before and after, without credentials.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn write(
        &self,
        editor: &Editor,
        ObjectEdits { kind, edits, dry_run }: ObjectEdits,
        audit: impl Fn(&str, [Value; 2]) -> Option<AuditRecord>,
    ) -> Result<ChangedObjectsView, Error> {
        let survey = if kind.runs_on_nodes() { self.survey().await } else { Survey::default() };
        // Nothing else depends on the version that such a write replaces.
        let overwrites = !kind.runs_on_nodes()
            && edits.iter().all(|edit| edit.precondition == Precondition::None);
        let names = edits.iter().map(|edit| stored::location(kind, &edit.name).1).collect();
        let batch = stored::location(kind, "").0.edit_all(self.shards(), names).await?;
        let versions = batch.before().map(|record| Some(stored::version(kind, record?)));
        let versions: Vec<_> = versions.collect();
        let planned = self.blocking({
            let (editor, versions) = (editor.clone(), versions.clone());
            move |this| this.plan_edits(&editor, kind, edits, &versions)
        });
        let PlannedEdits { admitted, plan, view, warnings } = planned.await??;
        let tried = self.try_everywhere(&survey, Trial::of_objects(kind, &admitted)).await;
        let mut nodes = tried.map_err(|error| match (error, &admitted[..]) {
            (Error::Rejected(_, problems), [(name, None)]) => Error::Conflict(format!(
                "the {} {name} is in use; without it, {}",
                kind.noun,
                problems.join("; ")
            )),
            (other, _) => other,
        })?;
        if !dry_run {
            let needs_key = kind.is_sensitive && admitted.iter().any(|(_, one)| one.is_some());
            let key = if needs_key { self.encryption_key(&survey)? } else { None };
            let (mut records, mut audits) = (Vec::new(), Vec::new());
            for ((name, document), version) in admitted.into_iter().zip(&versions) {
                let full_name = stored::full_name(kind, &name);
                let stored = document.map(|document| StoredObject {
                    version: stored::new_version(),
                    content: self.files().keyring.seal(key.as_deref(), &full_name, document),
                });
                let new_version = stored.as_ref().map(|one| &one.version);
                let before = audited(&plan.before, (kind, &name), version.as_ref());
                audits.extend(audit(
                    &name,
                    [before, audited(&plan.after, (kind, &name), new_version)],
                ));
                records.push(stored);
            }
            Box::pin(self.clear_names(NewNames::between(&plan.before, &plan.after))).await?;
            let written = if overwrites {
                batch.overwrite(&records, audits).await
            } else {
                batch.swap(&records, audits).await
            };
            written.map_err(|error| edit_error(kind, &view, error))?;
            if kind == kind::TEAMS {
                Box::pin(self.clear_deleted_teams(&plan.before, &plan.after)).await;
            }
            if kind.runs_on_nodes() {
                nodes = self.activate_all(&survey).await;
            }
        }
        Ok(ChangedObjectsView { dry_run, warnings, plan: view, nodes })
    }

    /// `versions` has that of each object's record. Blocks.
    fn plan_edits(
        &self,
        editor: &Editor,
        kind: &'static Kind,
        edits: Vec<ObjectEdit>,
        versions: &[Option<String>],
    ) -> Result<PlannedEdits, Error> {
        let before = self.current();
        let existing = self.objects_of(&before, kind);
        let teams = self.shards().teams();
        let is_one_of_many = edits.len() > 1;
        let (mut admitted, mut added) = (Vec::new(), 0);
        for (index, (edit, version)) in edits.into_iter().zip(versions).enumerate() {
            let ObjectEdit { name, body, precondition } = edit;
            let (id, version) = ((kind, &*name), version.as_deref());
            // Before the name is looked up, so that the error does not tell whether another team has it.
            let is_own = || {
                let found = before.composed.find(kind, &name);
                found.is_some_and(|team| editor.manages(&team.scope()))
            };
            if kind == kind::TEAMS && (body.is_none() || !is_own()) {
                editor.require_team_admin()?;
            }
            let previous =
                Self::check_ownership(editor, (&before, &existing), id, version, body.is_some())?;
            if version.is_none() {
                super::check_count(editor, kind, &existing, added, &teams)?;
                added += 1;
            }
            let document =
                body.map(|body| self.admit(editor, &before, id, body, previous.as_ref()));
            let document = document.transpose().map_err(|error| match error {
                Error::Invalid(mut problems) if is_one_of_many => {
                    problems
                        .iter_mut()
                        .for_each(|one| one.pointer.insert_str(0, &format!("/{index}")));
                    Error::Invalid(problems)
                }
                other => other,
            })?;
            check_precondition(id, version, &precondition)?;
            admitted.push((name, document));
        }
        let after = self.tried(&before, &Trial::of_objects(kind, &admitted));
        let plan = Plan { before, after, resources: Difference::default() };
        editor.check_hidden_errors((&plan.before, &plan.after))?;
        check_objects(&plan, kind, &admitted)?;
        self.check_adjustments(&plan, &admitted)?;
        if kind != kind::DASHBOARDS && admitted.iter().any(|(_, document)| document.is_some()) {
            editor.check_size(&plan.after, &teams)?;
        }
        let view = self.describe_plan(&plan, &[], &editor.scope);
        let names = admitted.iter().map(|(name, _)| name.as_str()).collect();
        let mut warnings = view.warnings();
        warnings.extend(self.empty_selections(&plan.after, kind, &names));
        Ok(PlannedEdits { admitted, plan, view, warnings })
    }

    /// Returns the document to store for a body. `previous` is the scope of the object that it replaces.
    fn admit(
        &self,
        editor: &Editor,
        before: &Active,
        (kind, name): (&'static Kind, &str),
        mut body: Value,
        previous: Option<&series::Scope>,
    ) -> Result<Value, Error> {
        let saved = before.composed.find(kind, name);
        if kind == kind::TEAMS {
            let saved = saved.map(|team| &*team.document);
            editor.complete_team(name, &mut body, saved)?;
            editor.check_escalation(before, &body, saved)?;
        } else {
            let scope = editor.scope_for(&body, previous.cloned())?;
            if kind == kind::SECRETS {
                editor.check_users_of_secret(self.shards(), name, &scope, previous)?;
            }
            set_scope(&mut body, &scope);
        }
        if let Some(saved) = saved.filter(|saved| saved.is_from_api(kind::RECEIVERS)) {
            restore_integrations(&mut body, saved)?;
        }
        editor.check_secrets((self.0.build, before), kind, &body)?;
        self.screen(kind, name, body)
    }

    /// Returns the configuration as it would be with this new scrape job, which is not saved.
    ///
    /// # Errors
    /// The caller could not save the job.
    pub async fn with_draft_job(
        &self,
        editor: &Editor,
        name: &str,
        body: Value,
    ) -> Result<Active, Error> {
        let kind = kind::SCRAPE_JOBS;
        let before = self.read().await?;
        let job = [(name.to_owned(), Some(self.admit(editor, &before, (kind, name), body, None)?))];
        self.blocking(move |this| {
            let mut after = this.tried(&before, &Trial::of_objects(kind, &job));
            this.restrict(&mut after, &this.files());
            let plan =
                Plan { before: Arc::clone(&before), after, resources: Difference::default() };
            check_objects(&plan, kind, &job).map(|()| plan.after)
        })
        .await?
    }
}

fn audited(active: &Active, (kind, name): (&Kind, &str), version: Option<&String>) -> Value {
    match active.composed.find(kind, name) {
        Some(object) if !kind.is_sensitive => object.settings().into(),
        _ => json!(version),
    }
}

fn check_objects(plan: &Plan, kind: &'static Kind, admitted: &[Admitted]) -> Result<(), Error> {
    let layers: Vec<_> = admitted.iter().map(|(name, _)| Layer::Api(kind, name.clone())).collect();
    plan.check(Proposal::Objects(&layers))?;
    let after = &plan.after;
    // A file loads despite warnings, to keep its other objects working. Here the user can fix them right away.
    let warnings = after.warnings.iter().filter(|warning| layers.contains(&warning.layer));
    let mut problems: Vec<_> = warnings.map(|warning| warning.problem_among(&layers)).collect();
    for (index, (name, _)) in admitted.iter().enumerate() {
        let object = after.composed.find(kind, name);
        let count = count_integrations(after, name);
        if object.is_some_and(|object| object.is_from_api(kind::RECEIVERS))
            && !(1..=MAX_INTEGRATIONS).contains(&count)
        {
            let detail = format!(
                "expected 1 to {MAX_INTEGRATIONS} integrations, in lists such as `webhook_configs`"
            );
            let pointer = if layers.len() > 1 { format!("/{index}") } else { String::new() };
            problems.push(Problem::new(pointer, detail));
        }
    }
    if problems.is_empty() { Ok(()) } else { Err(Error::Invalid(problems)) }
}

/// Includes the one integration of a receiver with `contacts: only`, which the dispatcher does not list.
fn count_integrations(active: &Active, receiver: &str) -> usize {
    let dispatch = &active.settings.alerts.dispatch;
    let own = dispatch.receivers.get(receiver).map_or(0, Vec::len);
    own + usize::from(dispatch.contacts_only.contains(receiver))
}

fn check_precondition(
    (kind, name): (&Kind, &str),
    version: Option<&str>,
    precondition: &Precondition,
) -> Result<(), Error> {
    match precondition {
        Precondition::Absent if version.is_some() => Err(Error::Modified(format!(
            "the {} {name} already exists; choose another name, or replace it",
            kind.noun
        ))),
        Precondition::Version(wanted) if version != Some(wanted) => Err(modified(kind, name)),
        _ => Ok(()),
    }
}

fn edit_error(kind: &Kind, plan: &PlanView, error: EditError) -> Error {
    match error {
        EditError::Modified => {
            let names: Vec<_> = plan.steps.iter().map(|step| &*step.name).collect();
            modified(kind, &names.join(" or "))
        }
        EditError::Limit(limit) => {
            Error::Conflict(format!("{limit} for all objects from the API; delete one"))
        }
        EditError::Audit(error) => error.into(),
        EditError::Propose(error) => error.into(),
    }
}

fn modified(kind: &Kind, name: &str) -> Error {
    Error::Modified(format!(
        "someone else has changed the {} {name:.300}; review it, then retry",
        kind.noun
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{active::Layers, testing::BUILD};

    #[test]
    fn a_receiver_for_contacts_only_has_one_integration() {
        let push = json!([{"url": "https://ntfy.example/"}]);
        let files = json!({"alerts": {"receivers": [
            {"name": "push", "contacts": "only", "ntfy_configs": push},
            {"name": "empty"},
        ]}});
        let active = Active::new(&BUILD, None, Layers { files, ..Layers::default() });
        assert_eq!(["push", "empty"].map(|name| count_integrations(&active, name)), [1, 0]);
    }
}
