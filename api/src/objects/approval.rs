//! `auth.require_approval_for`: changes of objects that wait for an admin's approval.

use api_types::config::PlanView;
use configuration::{ObjectEdit, ObjectEdits};
use serde_json::{Value, json};

use crate::{
    approvals::{self, Change},
    config::service,
    error::ApiError,
    state::ApiState,
};

/// Returns `Ok` if the edits are approved, and uses up the approval. `plan` is that of their dry run.
pub(super) async fn require(
    api: &ApiState,
    request: &ObjectEdits,
    plan: &PlanView,
) -> Result<(), ApiError> {
    let kind = request.kind;
    let existing = service(api)?.list(&api.caller().scope().team(), kind).await?;
    // With the version that it replaces, an approval does not overwrite a change that the approver has not seen.
    let identify = |edit: &ObjectEdit| {
        let replaced = existing.iter().find(|object| object.name == edit.name);
        let version = replaced.and_then(|object| object.owner.version());
        json!({"name": edit.name, "replaces": version, "body": edit.body})
    };
    let objects: Vec<Value> = request.edits.iter().map(identify).collect();
    let describe = |edit: &ObjectEdit| {
        let verb = if edit.body.is_some() { "save" } else { "delete" };
        format!("{verb} the {} {}", kind.noun, edit.name)
    };
    let summary = match request.edits.as_slice() {
        [edit] => describe(edit),
        edits => format!("change {} objects of the kind {}", edits.len(), kind.plural),
    };
    let mut details = plan.warnings();
    details.extend(plan.steps.iter().map(ToString::to_string));
    details.extend(request.edits.iter().flat_map(|edit| edit.describe_content(kind)));
    let content = json!({"kind": kind.plural, "objects": objects});
    approvals::require(api, Change { summary, details, content }).await
}
