//! What a declaration looks like, for the description of the API, and how one is read.

use std::collections::BTreeMap;

use model::{
    Kinds, Labels, ResourceId, ResourceSpec,
    decode::{Problem, Problems, child},
    spec::Defaults,
};
use serde_json::Value;
use utoipa::{
    ToSchema,
    openapi::{
        Ref,
        schema::{ObjectBuilder, OneOfBuilder, Schema, SchemaType, Type},
    },
};

use super::as_read::{self, AsRead};
use crate::{
    error::{ApiError, Kind},
    state::{ApiState, DeclarationContext},
    view::{Check, FlappingView, ThresholdView, declared_types},
};

/// A declaration. Keys that are left out get the node's defaults; unknown keys are errors. What was read of a resource
/// is one, too: keys that only the node sets are passed over.
#[derive(ToSchema)]
#[schema(as = Declaration, examples(json!({
    "type": "ENDPOINT", "name": "shop", "namespace": "web", "labels": {"team": "shop"},
    "interval": "5s", "check": {"http": {"url": "http://127.0.0.1:8000/", "status": ["200-299"]}}
})))]
#[expect(dead_code, reason = "describes what the model's decoder reads")]
pub(crate) struct Declaration {
    /// The id; must equal the one in the path.
    #[schema(pattern = "^[A-Za-z0-9._:@-]{1,200}$")]
    id: Option<String>,
    /// What kind of thing it is, such as `ENDPOINT`.
    #[schema(schema_with = declared_types)]
    r#type: String,
    /// A name for people.
    #[schema(min_length = 1, max_length = 200)]
    name: String,
    /// What people should know of it, in their own words and language.
    #[schema(max_length = 2000)]
    description: Option<String>,
    /// A Kubernetes namespace, or any other grouping.
    #[schema(min_length = 1, max_length = 100)]
    namespace: Option<String>,
    /// The cluster that it is part of.
    #[schema(min_length = 1, max_length = 100)]
    cluster_id: Option<String>,
    /// Labels for selectors.
    labels: Option<std::collections::BTreeMap<String, String>>,
    /// Where it is; the region of the node that is asked where absent.
    #[schema(min_length = 1, max_length = 100)]
    region: Option<String>,
    /// Where it is checked from: a node of this region makes its checks. If absent, any node does.
    #[schema(min_length = 1, max_length = 100)]
    probe_region: Option<String>,
    /// What it cannot work without. While one of these is CRITICAL or in MAINTENANCE, nobody is to be paged for this one.
    /// Cycles are refused in a configuration file, and suppress nothing.
    #[schema(max_items = 64)]
    depends_on: Option<Vec<String>>,
    /// What to check, and how.
    #[schema(value_type = Check)]
    check: Value,
    /// How often, such as `10s`.
    #[schema(pattern = "^([0-9]+(y|w|d|h|m|s|ms))+$")]
    interval: Option<String>,
    /// How long one check may take.
    #[schema(pattern = "^([0-9]+(y|w|d|h|m|s|ms))+$")]
    timeout: Option<String>,
    /// Failed checks in a row before the health falls.
    #[schema(minimum = 1, maximum = 1000)]
    failures: Option<u32>,
    /// Passed checks in a row before it recovers.
    #[schema(minimum = 1, maximum = 1000)]
    successes: Option<u32>,
    /// Silence longer than this is UNKNOWN; at least `interval` and `timeout` together, or the `ttl` of a push.
    #[schema(pattern = "^([0-9]+(y|w|d|h|m|s|ms))+$")]
    stale_after: Option<String>,
    /// Limits by metric.
    #[schema(schema_with = thresholds)]
    thresholds: Option<Value>,
    /// When changes are one condition; `false` switches an inherited default off.
    #[schema(schema_with = flapping)]
    flapping: Option<Value>,
}

fn thresholds() -> Schema {
    let none = ObjectBuilder::new().schema_type(Type::Boolean).enum_values(Some([false]));
    let limit = OneOfBuilder::new().item(Ref::from_schema_name(ThresholdView::name())).item(none);
    ObjectBuilder::new()
        .schema_type(SchemaType::Array(vec![Type::Object, Type::Null]))
        .description(Some("Limits by metric; `false` switches one of the defaults off"))
        .additional_properties(Some(Schema::from(limit.build())))
        .build()
        .into()
}

fn flapping() -> Schema {
    OneOfBuilder::new()
        .description(Some("When changes are one condition; `false` switches a default off"))
        .item(Ref::from_schema_name(FlappingView::name()))
        .item(ObjectBuilder::new().schema_type(Type::Boolean))
        .item(ObjectBuilder::new().schema_type(Type::Null))
        .build()
        .into()
}

/// Reads the declaration of `id`.
pub(super) fn read(
    api: &ApiState,
    id: &ResourceId,
    body: &Value,
) -> Result<ResourceSpec, ApiError> {
    let context = (api.hooks().declarations)();
    let problems = Problems::default();
    let spec = read_one((&context, api.kinds()), body.clone(), "", Some(id), &problems);
    match spec {
        Some(spec) if problems.is_empty() => {
            check_regions(api, [(String::new(), &spec)].into_iter())?;
            Ok(spec)
        }
        _ => Err(ApiError::from_problems(problems)),
    }
}

/// Reads a declaration that stands at `pointer`, or what was read of a resource.
pub(super) fn read_one(
    (context, kinds): (&DeclarationContext, Kinds),
    body: Value,
    pointer: &str,
    id: Option<&ResourceId>,
    problems: &Problems,
) -> Option<ResourceSpec> {
    let AsRead { body, was_read } = as_read::declaration(body, pointer, problems);
    let mut decoder = context.decoder(kinds);
    let says = |key: &str| was_read && body.get(key).is_some();
    let defaults = without(context.defaults.clone(), says);
    decoder.defaults = &defaults;
    decoder.region = decoder.region.filter(|_| !says("region"));
    decoder.decode(&body, pointer, id, problems)
}

/// Refuses regions that nobody can check from. Each declaration has its pointer.
pub(crate) fn check_regions<'a>(
    api: &ApiState,
    specs: impl Iterator<Item = (String, &'a ResourceSpec)>,
) -> Result<(), ApiError> {
    let unserved = specs.filter_map(|(pointer, spec)| {
        let detail = api.shards().region(spec.probe_region.as_ref()?).err()?;
        Some(Problem { pointer: child(&pointer, "probe_region"), detail })
    });
    let unserved: Vec<Problem> = unserved.collect();
    let Some(first) = unserved.first() else { return Ok(()) };
    let detail = format!("{}: {}", first.pointer, first.detail);
    Err(ApiError::new(Kind::Unprocessable, detail).with_errors(unserved))
}

/// The defaults, less those of keys that a body says all of.
fn without(defaults: Defaults, says: impl Fn(&str) -> bool) -> Defaults {
    Defaults {
        flapping: defaults.flapping.filter(|_| !says("flapping")),
        namespace: defaults.namespace.filter(|_| !says("namespace")),
        labels: if says("labels") { Labels::default() } else { defaults.labels },
        thresholds: if says("thresholds") { BTreeMap::new() } else { defaults.thresholds },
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
    fn what_was_read_is_written_back_without_the_defaults() {
        let threshold = model::threshold::Threshold {
            warning: Some(500.0),
            critical: None,
            direction: model::threshold::Direction::Above,
            hysteresis: 0.0,
            hold: model::Millis(0),
        };
        let defaults = Defaults {
            labels: [("team", Box::from("shop"))].into_iter().collect(),
            namespace: Some("web".to_owned()),
            thresholds: [("duration_ms".to_owned(), threshold)].into(),
            ..Defaults::default()
        };
        let context = DeclarationContext { defaults, ..DeclarationContext::default() };
        let problems = Problems::default();
        let read = |body: Value| read_one((&context, KINDS), body, "", None, &problems).unwrap();
        let check = json!({"tcp": {"address": "127.0.0.1:9"}});

        let declared = read(json!({"type": "ENDPOINT", "name": "a", "check": check}));
        assert_eq!(declared.namespace.as_deref(), Some("web"));
        assert_eq!((declared.labels.len(), declared.policy.thresholds.len()), (1, 1));

        let back = read(
            json!({"resource_id": "a", "resource_type": "ENDPOINT", "name": "a", "check": check,
            "labels": {}, "namespace": null, "thresholds": {}}),
        );
        assert_eq!(back.namespace, None);
        assert_eq!((back.labels.len(), back.policy.thresholds.len()), (0, 0));
    }
}
