//! Decodes a declaration.

use std::{collections::BTreeMap, sync::Arc};

use model::{
    Kinds, Labels, ResourceId, ResourceSpec,
    decode::{Problem, Problems, child},
    spec::Defaults,
};
use raft::NodeStanding;
use serde_json::Value;

use super::round_trip::{self, NormalizedBody};
use crate::{
    body::validated,
    error::{ApiError, Kind},
    state::{ApiState, DeclarationContext},
};

/// Returns the context for the caller's declarations, without the secrets of other teams.
pub(super) fn context(api: &ApiState) -> Arc<DeclarationContext> {
    let (mut context, scope) = ((api.hooks().declarations)(), api.caller().scope().team());
    if let Some(configuration) = api.hooks().configuration.as_ref().filter(|_| !scope.is_all()) {
        let active = configuration.latest();
        Arc::make_mut(&mut context).secrets.retain(|name| active.offers_secret(&scope, name));
    }
    // Behind a load balancer, a resource's region would change with the node that gets the request.
    if context.region.as_deref().is_some_and(|own| has_other_region(api, own)) {
        Arc::make_mut(&mut context).region = None;
    }
    context
}

fn has_other_region(api: &ApiState, own: &str) -> bool {
    let mut nodes = api.shards().nodes().into_iter();
    nodes.any(|(_, node)| node.standing != NodeStanding::Removed && node.facts.region != own)
}

/// Decodes the declaration of `id`.
pub(super) fn read(
    api: &ApiState,
    id: &ResourceId,
    body: &Value,
) -> Result<ResourceSpec, ApiError> {
    let context = context(api);
    let spec = validated(|problems| {
        read_one((&context, api.kinds()), body.clone(), "", Some(id), problems)
    })?;
    check_regions(api, [(String::new(), &spec)].into_iter())?;
    Ok(spec)
}

/// Decodes the declaration at `pointer`, which may also be a resource as returned by the API.
pub(super) fn read_one(
    (context, kinds): (&DeclarationContext, Kinds),
    body: Value,
    pointer: &str,
    id: Option<&ResourceId>,
    problems: &Problems,
) -> Option<ResourceSpec> {
    let NormalizedBody { body, was_read } = round_trip::declaration(body, pointer, problems);
    // `resource apply` and the dashboard's YAML editor send what a user would write in a file.
    let body = match config::applied::expand_short_keys(body, kinds) {
        Ok(body) => body,
        Err(errors) => {
            for error in errors {
                problems.report(format!("{pointer}{}", error.pointer), error.detail);
            }
            return None;
        }
    };
    let mut decoder = context.decoder(kinds);
    let specifies = |key: &str| was_read && body.get(key).is_some();
    let mut defaults = without_specified(context.defaults.clone(), specifies);
    // A read omits `confirm: true`.
    defaults.confirm |= was_read;
    decoder.defaults = &defaults;
    decoder.region = decoder.region.filter(|_| !specifies("region"));
    decoder.decode(&body, pointer, id, problems)
}

/// Rejects probe regions in which no node can run checks. Each declaration is paired with its JSON pointer.
pub(crate) fn check_regions<'a>(
    api: &ApiState,
    specs: impl Iterator<Item = (String, &'a ResourceSpec)>,
) -> Result<(), ApiError> {
    let unserved = specs.filter_map(|(pointer, spec)| {
        let detail = api.shards().region(spec.probe_region.as_ref()?).err()?;
        Some(Problem::new(child(&pointer, "probe_region"), detail))
    });
    let unserved: Vec<Problem> = unserved.collect();
    let Some(first) = unserved.first() else { return Ok(()) };
    let detail = format!("{}: {}", first.pointer, first.detail);
    Err(ApiError::new(Kind::Unprocessable, detail).with_errors(unserved))
}

/// Removes the defaults for keys that the body specifies completely.
fn without_specified(defaults: Defaults, specifies: impl Fn(&str) -> bool) -> Defaults {
    Defaults {
        flapping: defaults.flapping.filter(|_| !specifies("flapping")),
        namespace: defaults.namespace.filter(|_| !specifies("namespace")),
        labels: if specifies("labels") { Labels::default() } else { defaults.labels },
        thresholds: if specifies("thresholds") { BTreeMap::new() } else { defaults.thresholds },
        ..defaults
    }
}

#[cfg(test)]
mod tests {
    use model::kind::Kind;
    use serde_json::json;

    use super::*;

    const KINDS: Kinds = Kinds::new(&[Kind::of::<checks::tcp::TcpCheck>()]);

    #[test]
    fn short_key_selects_the_check_as_in_a_file() {
        let context = DeclarationContext::default();
        let problems = Problems::default();
        let read = |body: Value| read_one((&context, KINDS), body, "/3", None, &problems);
        let mut body = json!({"type": "ENDPOINT", "name": "a", "address": "127.0.0.1:9"});
        assert_eq!(read(body.clone()).unwrap().check.kind(), "tcp");

        body["check"] = json!({"push": {}});
        assert!(read(body).is_none());
        assert_eq!(problems.into_vec()[0].pointer, "/3/address");
    }

    #[test]
    fn returned_resource_is_written_back_without_defaults() {
        let threshold = model::threshold::Threshold {
            warning: Some(500.0),
            critical: None,
            direction: model::threshold::Direction::Above,
            hysteresis: 0.0,
            hold: model::Millis(0),
            ..Default::default()
        };
        let defaults = Defaults {
            labels: [("team", Box::from("shop"))].into_iter().collect(),
            namespace: Some("web".to_owned()),
            confirm: false,
            thresholds: [("duration_ms".to_owned(), threshold)].into(),
            ..Defaults::default()
        };
        let context = DeclarationContext { defaults, ..DeclarationContext::default() };
        let problems = Problems::default();
        let read = |body: Value| read_one((&context, KINDS), body, "", None, &problems).unwrap();
        let check = json!({"tcp": {"address": "127.0.0.1:9"}});

        let declared = read(json!({"type": "ENDPOINT", "name": "a", "check": check}));
        assert_eq!(declared.namespace.as_deref(), Some("web"));
        assert!(declared.skips_confirmation);
        assert_eq!((declared.labels.len(), declared.policy.thresholds.len()), (1, 1));

        let back = read(
            json!({"resource_id": "a", "resource_type": "ENDPOINT", "name": "a", "check": check,
            "labels": {}, "namespace": null, "thresholds": {}}),
        );
        assert_eq!(back.namespace, None);
        assert!(!back.skips_confirmation);
        assert_eq!((back.labels.len(), back.policy.thresholds.len()), (0, 0));
    }
}
