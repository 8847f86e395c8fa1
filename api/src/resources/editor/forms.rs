//! `GET /api/v1/checks/forms`: describes a form for each kind of check, derived from the kind's keys.

use api_types::resources::editor::{CheckForm, CheckForms, FormField};
use axum::Json;
use model::kind::Kind;

use super::scope_labels;
use crate::{access::RequestContext, query::NoQuery};

/// Describes the keys of each kind of check, for building forms.
#[utoipa::path(
    get, path = "/api/v1/checks/forms", tag = "resources", operation_id = "getCheckForms",
    responses((status = 200, description = "The forms", body = CheckForms))
)]
pub(crate) async fn get_forms(RequestContext(api): RequestContext, _: NoQuery) -> Json<CheckForms> {
    let (kinds, context) = (api.kinds(), crate::resources::declaration::context(&api));
    let mut resource = FormField::of_schema("", &::config::schema::resource(kinds)).fields;
    let short_keys = kinds.targets().into_iter().map(|(key, _)| key);
    let omitted: Vec<&str> = short_keys.chain(["check", "use"]).collect();
    resource.retain(|field| !omitted.contains(&field.name.as_str()));
    for field in &mut resource {
        field.placeholder = match field.name.as_str() {
            "interval" => context.defaults.interval.to_string(),
            "timeout" => context.defaults.timeout.to_string(),
            "failures" => context.defaults.failures.to_string(),
            "successes" => context.defaults.successes.to_string(),
            "confirm" => context.defaults.confirm.to_string(),
            "type" => {
                "Used for grouping and filtering.".clone_into(&mut field.about);
                let types = model::ResourceType::declarable().map(|one| one.as_str().into());
                (field.input, field.choices, field.required) = ("choice", types.collect(), true);
                continue;
            }
            "labels" => {
                field.fields = vec![FormField { input: "text", ..FormField::default() }];
                continue;
            }
            _ => continue,
        };
        // The help text names the built-in default, which the node's `defaults` may have replaced.
        field.about.truncate(field.about.find(" Defaults to").unwrap_or(field.about.len()));
    }
    Json(CheckForms {
        kinds: kinds.iter().map(|kind| form(kind, context.defaults.interval_of(kind))).collect(),
        resource,
        labels: scope_labels(&api),
    })
}

fn form(kind: &Kind, interval: model::Millis) -> CheckForm {
    CheckForm {
        name: kind.name,
        about: kind.about,
        resource_type: ::config::guess::usual_type(kind.name).as_str(),
        is_source: kind.is_source,
        interval: interval.to_string(),
        fields: kind.keys.iter().map(FormField::of_key).collect(),
    }
}
