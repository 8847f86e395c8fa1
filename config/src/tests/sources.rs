//! Tests of `sources:`, with a mock kind.

use model::{
    Kinds,
    kind::{Check, FileContent, Key, Kind, Metric, ValueType},
};

use super::*;

/// A mock source kind.
#[derive(serde::Deserialize)]
struct Flock {}

impl Check for Flock {
    const NAME: &'static str = "flock";
    const ABOUT: &'static str = "Finds sheep.";
    const KEYS: &'static [Key] = &[
        Key::new("gate_file", ValueType::File(FileContent::Anything), "How to get in."),
        Key::new("meadow", ValueType::Text(9), "Where."),
    ];
    const METRICS: Option<&'static [Metric]> = None;
    const IS_SOURCE: bool = true;
}

const KINDS: Kinds = Kinds::new(&[Kind::of::<Flock>()]);

/// Returns the resources that a text declares, and its errors.
fn read(text: &str) -> (Vec<ResourceSpec>, Vec<String>) {
    let (mut specs, defaults, secrets) = (Vec::new(), Default::default(), BTreeMap::new());
    let scope = Scope {
        node: "n1",
        region: None,
        defaults: &defaults,
        secrets: &secrets,
        omitted: &[],
        lint: false,
    };
    let document = Document::parse("b.yaml", text).unwrap();
    let loaded =
        document.decode(KINDS, |root, context| specs = context.resources(root, &scope).specs);
    let found = loaded.err().into_iter().flat_map(|invalid| invalid.problems);
    (specs, found.map(|problem| problem.to_string()).collect())
}

#[test]
fn a_source_is_a_resource_that_is_named_after_it() {
    let (specs, problems) = read(
        "templates: {slow: {interval: 5m, labels: {team: ops}, flock: {meadow: north}}}\n\
         resources:\n\
         - {type: SERVICE, name: a, depends_on: [\"source:prod\", \"sheep:prod:dolly\"], check: {flock: {}}, id: \"source:a\"}\n\
         sources:\n\
         - flock: {name: prod, meadow: south}\n\
         \x20 use: slow\n\
         \x20 region: eu-1\n\
         - flock:\n",
    );
    assert_eq!(problems, [""; 0]);
    let [_, prod, flock] = &specs[..] else { panic!("{specs:?}") };
    assert_eq!((prod.id.as_str(), prod.name.as_str()), ("source:prod", "prod"));
    assert_eq!(prod.check.to_json(), json!({"flock": {"meadow": "south"}}));
    assert_eq!((prod.interval.to_string().as_str(), prod.region.as_deref()), ("5m", Some("eu-1")));
    assert_eq!(json!(prod.labels), json!({"team": "ops"}));
    assert_eq!((flock.id.as_str(), flock.check.to_json()), ("source:flock", json!({"flock": {}})));
}

#[test]
fn source_errors_are_reported_at_their_original_location() {
    let (specs, problems) = read(
        "resources:\n\
         - {type: SERVICE, name: prod, check: {flock: {}}}\n\
         sources:\n\
         - flokc: {}\n\
         - flock: {name: a b, meadow: [], naem: x}\n\
         - flock: {name: x, gate_file: ~/no/such/gate}\n\
         - flock: {name: x}\n\
         - {labels: {a: b}}\n\
         - {flock: {name: y}, labels: {a: []}}\n",
    );
    let home = std::env::home_dir().unwrap();
    assert_eq!(
        problems,
        [
            "b.yaml:2: resources[0].check.flock: is a source: declare it below `sources:`, or over the API as the \
             resource `source:prod`",
            "b.yaml:4: sources[0].flokc: unknown key `flokc`, did you mean `flock`?",
            "b.yaml:5: sources[1].flock.name: expected 1 to 63 characters of A-Z a-z 0-9 . _ -, starting and \
             ending with a letter or digit; quote numbers",
            "b.yaml:5: sources[1].flock.naem: unknown key `naem`, did you mean `name`?",
            "b.yaml:5: sources[1].flock.meadow: expected a string, found a list",
            &format!(
                "b.yaml:6: sources[2].flock.gate_file: cannot read {}/no/such/gate: No such file or directory (os error 2)",
                home.display()
            ),
            "b.yaml:7: sources[3]: a source named `x` is already declared in b.yaml:6; set a unique `name`",
            "b.yaml:8: sources[4]: expected one kind of source, `flock`, found 0",
            "b.yaml:9: sources[5].labels.a: a label's value is a string of at most 1024 characters; quote numbers",
        ]
    );
    assert_eq!(specs.len(), 1);
}

#[test]
fn the_schema_has_the_keys_of_a_source() {
    let schema = schema::document("", KINDS, json!({}));
    let source = &schema["properties"]["sources"]["items"]["properties"];
    assert_eq!(source["flock"]["properties"].as_object().unwrap().len(), 3);
    for key in ["use", "labels", "interval"] {
        assert!(source[key]["description"].is_string(), "{key} is missing in {source}");
    }
}
