//! Decodes `sinks:`, the destinations of events.

use std::path::{Path, PathBuf};

use kit::sink::SinkKind;
use model::{
    decode::{Fields, Problems, text},
    kind::{Context, Holds},
    spec::Origin,
};
use serde_json::{Value, json};

use super::{
    omitted::{self, Omitted},
    place::{Inner, Place, Tree},
    places::Places,
    secrets::{PEM_CERTIFICATE, PEM_KEY, readable},
};

/// The maximum number of sinks.
pub(crate) const MAX_SINKS: usize = 16;
/// Reserved sink kinds that this version does not implement.
const LATER: [&str; 2] = ["kafka", "webhook"];

/// A destination for events.
#[derive(Debug, Clone, PartialEq)]
pub struct Sink {
    /// The name, under which the sink's cursors are stored.
    pub name: String,
    /// The kind of sink.
    pub kind: SinkKind,
    /// The kind-specific settings.
    pub document: Value,
}

/// Adds the default sink, a file in the data directory, if the configuration has no `sinks`.
pub(crate) fn put_default(tree: &mut Tree) {
    let data_dir = tree.place.find("/node/data_dir").spot;
    let (Value::Object(values), Inner::Map(places)) = (&mut tree.value, &mut tree.place.inner)
    else {
        return;
    };
    if values.get("sinks").is_some_and(|sinks| !sinks.is_null()) {
        return;
    }
    let written = values.get("node").and_then(|node| node.get("data_dir")).and_then(Value::as_str);
    let path = format!("{}/events.jsonl", written.unwrap_or("./data"));
    values.insert("sinks".to_owned(), json!([{"file": {"path": path}}]));
    // The file inherits the location of `data_dir`, so that its path is resolved in the same way.
    let within = |key: &str, place| {
        let inner = Inner::Map(Places::new(vec![(key.into(), place)]));
        Place { spot: data_dir, inner }
    };
    let sink = within("file", within("path", Place::leaf(data_dir)));
    places.insert("sinks", Place { spot: data_dir, inner: Inner::List(vec![sink]) });
}

/// Decodes the list. `place` resolves relative paths.
pub(crate) fn decode(
    root: &mut Fields<'_>,
    kinds: &[SinkKind],
    omitted: Omitted<'_>,
    place: &dyn Fn(&str, &str) -> PathBuf,
    problems: &Problems,
) -> Vec<Sink> {
    let mut sinks: Vec<Sink> = Vec::new();
    for (pointer, value) in root.list("sinks", MAX_SINKS) {
        let Some(sink) = sink(value, &pointer, kinds, omitted, place, problems) else { continue };
        if sinks.iter().any(|other| other.name == sink.name) {
            let detail = format!("a sink named `{}` already exists; set a unique `name`", sink.name);
            problems.report(&pointer, detail);
        }
        if let Some((key, detail)) = sinks.iter().find_map(|other| sink.clash(other)) {
            problems.report(format!("{pointer}/{}/{key}", sink.kind.name), detail);
        }
        sinks.push(sink);
    }
    sinks
}

impl Sink {
    /// Returns the key and the error if two sinks conflict.
    fn clash(&self, other: &Self) -> Option<(&'static str, &'static str)> {
        let is_same = self.kind == other.kind;
        is_same.then(|| self.kind.clash(&self.document, &other.document)).flatten()
    }
}

fn sink(
    value: &Value,
    pointer: &str,
    kinds: &[SinkKind],
    omitted: Omitted<'_>,
    place: &dyn Fn(&str, &str) -> PathBuf,
    problems: &Problems,
) -> Option<Sink> {
    let mut fields = Fields::new(value, pointer, problems)?;
    let name = fields.optional("name", text(63));
    fields.later(&LATER);
    if omitted::reject(omitted, value, pointer, problems) {
        return None;
    }
    let set: Vec<_> =
        kinds.iter().filter_map(|kind| Some((kind, fields.raw(kind.name)?))).collect();
    fields.finish();
    let names: Vec<&str> = kinds.iter().map(|kind| kind.name).collect();
    if set.len() > 1 {
        let names = names.join("` or `");
        problems.report(pointer, format!("set only one of `{names}`; each sink needs its own list item"));
    }
    let is_later = LATER.iter().any(|later| value.get(later).is_some_and(|value| !value.is_null()));
    if set.is_empty() && !is_later {
        problems.report(
            pointer,
            "the kind of sink is missing, such as `file: { path: ./data/events.jsonl }`",
        );
    }
    let (kind, value) = set.first()?;
    let files = |at: &str, holds: Holds, path: String| file(&place(at, &path), holds);
    let secrets = Default::default();
    let context =
        Context { origin: Origin::Config, node: "", secrets: &secrets, files: Some(&files) };
    let document = kind.read(&context, (value, &format!("{pointer}/{}", kind.name)), problems)?;
    Some(Sink { name: name.unwrap_or_else(|| kind.name.to_owned()), kind: **kind, document })
}

/// Validates a file that a sink refers to, and returns its path.
fn file(path: &Path, holds: Holds) -> Result<String, String> {
    match holds {
        Holds::Output if path.is_dir() => return Err(format!("{} is a directory", path.display())),
        Holds::Output | Holds::Files => {}
        Holds::Anything => readable(path, None)?,
        Holds::Authorities | Holds::Certificates => readable(path, Some(PEM_CERTIFICATE))?,
        Holds::PrivateKey => readable(path, Some(PEM_KEY))?,
    }
    Ok(path.to_string_lossy().into_owned())
}
