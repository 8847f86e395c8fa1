//! Builds the tree from the parser's events, without recursion.

use std::{borrow::Cow, collections::HashMap, ops::ControlFlow};

use model::decode::shown_key;
use saphyr::{Scalar, ScalarStyle};
use saphyr_parser::{Event, Tag};
use serde_json::{Map, Number, Value};

use super::{
    super::{
        place::{Inner, Place, SourceId, Spot, Tree},
        places::Places,
    },
    Fault, MAX_DEPTH, MAX_FAULTS, Parsed, weight,
};

/// Aliases may copy this many values, and [`COPIES_PER_VALUE`] more for each value that is written out. That keeps
/// memory proportional to the size of the file.
const FREE_COPIES: usize = 50_000;
const COPIES_PER_VALUE: usize = 30;

/// Builds a tree from parser events.
pub(super) struct Builder<'b> {
    source: SourceId,
    budget: &'b mut usize,
    frames: Vec<Frame>,
    anchors: HashMap<usize, (Tree, usize)>,
    /// The number of values that aliases may still copy.
    copies_left: usize,
    /// The line at which the current document began.
    document_line: u32,
    /// The finished documents, each with its first line.
    documents: Vec<(u32, Tree)>,
    parsed: Parsed,
    /// Set for files of Prometheus and Alertmanager: `1.10` stays text, and several documents are one `List`.
    pub(super) as_written: bool,
}

/// A list or mapping that is still open.
struct Frame {
    anchor: usize,
    spot: Spot,
    nodes: usize,
    kind: Kind,
}

enum Kind {
    List(Vec<Value>, Vec<Place>),
    /// `merged` holds the mappings from `<<`, whose entries apply only to keys that are not otherwise set.
    Map {
        values: Map<String, Value>,
        places: Entries,
        key: Key,
        merged: Vec<Tree>,
    },
}

/// The role of the next value within a mapping.
enum Key {
    /// A key.
    Wanted,
    /// The value of this key.
    Have(String, Spot),
    /// The value of a `<<` merge key.
    Merged,
    /// The value of a rejected key.
    Refused,
}

type Flow = ControlFlow<()>;
type Entries = Vec<(Box<str>, Place)>;

impl<'b> Builder<'b> {
    pub(super) fn new(source: SourceId, budget: &'b mut usize) -> Self {
        let (frames, anchors) = (Vec::new(), HashMap::new());
        Self {
            source,
            budget,
            frames,
            anchors,
            copies_left: FREE_COPIES,
            document_line: 1,
            documents: Vec::new(),
            parsed: Parsed::default(),
            as_written: false,
        }
    }

    /// Handles the next event, which starts at `line`.
    pub(super) fn take(&mut self, event: Event<'_>, line: u32) -> Flow {
        let spot = Spot { source: self.source, line };
        match event {
            Event::Nothing | Event::StreamStart | Event::StreamEnd | Event::DocumentEnd => {
                Flow::Continue(())
            }
            Event::DocumentStart(_) => {
                self.document_line = line;
                Flow::Continue(())
            }
            Event::Scalar(text, style, anchor, tag) => {
                let nodes = weight(&text);
                self.charge_written(nodes, spot)?;
                let (value, inner) = self.scalar(&text, style, tag.as_deref(), spot);
                self.deliver(Tree { value, place: Place { spot, inner } }, anchor, nodes)
            }
            Event::SequenceStart(anchor, tag) => {
                self.refuse_tag(tag.as_deref(), spot);
                self.open(anchor, spot, Kind::List(Vec::new(), Vec::new()))
            }
            Event::MappingStart(anchor, tag) => {
                self.refuse_tag(tag.as_deref(), spot);
                let (values, places) = (Map::new(), Entries::new());
                let (key, merged) = (Key::Wanted, Vec::new());
                self.open(anchor, spot, Kind::Map { values, places, key, merged })
            }
            Event::SequenceEnd | Event::MappingEnd => self.close(),
            Event::Alias(anchor) => self.alias(anchor, spot),
        }
    }

    /// Records a fatal error and stops parsing.
    pub(super) fn break_off(&mut self, line: u32, detail: impl Into<String>) -> Flow {
        self.fault(Spot { source: self.source, line }, "", detail);
        self.parsed.broken = true;
        Flow::Break(())
    }

    /// Returns the result.
    pub(super) fn finish(mut self) -> Parsed {
        if !self.parsed.broken {
            self.parsed.tree = self.root();
        }
        self.parsed
    }

    /// Returns the only document. Several Kubernetes objects or rule files are wrapped in a `List`, as `kubectl get`
    /// does.
    fn root(&mut self) -> Option<Tree> {
        let mut documents = std::mem::take(&mut self.documents);
        // Helm and editors leave empty documents around `---`.
        let empty = documents.extract_if(.., |(_, tree)| tree.value.is_null()).last();
        let Some(&(line, _)) = documents.get(1) else {
            return documents.pop().or(empty).map(|(_, tree)| tree);
        };
        let is_item =
            |tree: &Tree| ["kind", "groups"].iter().any(|key| tree.value.get(key).is_some());
        if !(self.as_written && documents.iter().all(|(_, tree)| is_item(tree))) {
            let detail = if self.as_written {
                "a file may contain only one document, unless each is a Kubernetes object or has `groups`"
            } else {
                "a file may contain only one document; move the second one to conf.d/"
            };
            let _ = self.break_off(line, detail);
            return None;
        }
        let spot = Spot { source: self.source, line: 1 };
        let (items, places) =
            documents.into_iter().map(|(_, tree)| (tree.value, tree.place)).unzip();
        let value = Value::from_iter([("kind", "List".into()), ("items", Value::Array(items))]);
        let items = Place { spot, inner: Inner::List(places) };
        let places = Places::new(vec![("kind".into(), Place::leaf(spot)), ("items".into(), items)]);
        Some(Tree { value, place: Place { spot, inner: Inner::Map(places) } })
    }

    fn open(&mut self, anchor: usize, spot: Spot, kind: Kind) -> Flow {
        if self.frames.len() >= MAX_DEPTH {
            return self.break_off(spot.line, format!("nests deeper than {MAX_DEPTH} levels"));
        }
        self.charge_written(1, spot)?;
        self.frames.push(Frame { anchor, spot, nodes: 1, kind });
        Flow::Continue(())
    }

    fn close(&mut self) -> Flow {
        let frame = self.frames.pop().expect("the parser balances start and end events");
        let (value, inner) = match frame.kind {
            Kind::List(values, places) => (Value::Array(values), Inner::List(places)),
            Kind::Map { mut values, mut places, merged, .. } => {
                merged.into_iter().for_each(|from| merge(&mut values, &mut places, from));
                (Value::Object(values), Inner::Map(Places::new(places)))
            }
        };
        let tree = Tree { value, place: Place { spot: frame.spot, inner } };
        self.deliver(tree, frame.anchor, frame.nodes)
    }

    fn alias(&mut self, anchor: usize, spot: Spot) -> Flow {
        let Some(nodes) = self.anchors.get(&anchor).map(|(_, nodes)| *nodes) else {
            return self.break_off(spot.line, "an alias cannot be used inside its own anchor");
        };
        self.charge_copy(nodes, spot)?;
        let mut tree = self.anchors[&anchor].0.clone();
        tree.place.spot = spot;
        if self.frames.len() + depth(&tree.value) > MAX_DEPTH {
            return self.break_off(spot.line, format!("nests deeper than {MAX_DEPTH} levels"));
        }
        self.deliver(tree, 0, nodes)
    }

    fn charge_written(&mut self, nodes: usize, spot: Spot) -> Flow {
        self.copies_left = self.copies_left.saturating_add(nodes.saturating_mul(COPIES_PER_VALUE));
        self.charge(nodes, spot)
    }

    fn charge_copy(&mut self, nodes: usize, spot: Spot) -> Flow {
        let Some(left) = self.copies_left.checked_sub(nodes) else {
            let detail = format!(
                "aliases expand the file to more than {COPIES_PER_VALUE} times its size; nest fewer aliases, or write the values out"
            );
            return self.break_off(spot.line, detail);
        };
        self.copies_left = left;
        self.charge(nodes, spot)
    }

    /// Deducts `nodes` values from the budget before they are built or copied.
    fn charge(&mut self, nodes: usize, spot: Spot) -> Flow {
        let Some(left) = self.budget.checked_sub(nodes) else {
            return self.break_off(spot.line, "has too many values after aliases are expanded");
        };
        *self.budget = left;
        Flow::Continue(())
    }

    /// Adds a finished value to its parent collection.
    fn deliver(&mut self, tree: Tree, anchor: usize, nodes: usize) -> Flow {
        let line = tree.place.spot.line;
        if anchor > 0 {
            self.charge_copy(nodes, tree.place.spot)?;
            self.anchors.insert(anchor, (tree.clone(), nodes));
        }
        let Some(frame) = self.frames.last_mut() else {
            self.documents.push((self.document_line, tree));
            return Flow::Continue(());
        };
        frame.nodes += nodes;
        if let Some(fault) = frame.put(tree) {
            self.parsed.faults.push(fault);
        }
        if self.parsed.faults.len() >= MAX_FAULTS {
            return self.break_off(line, "too many errors; the rest of the file was not read");
        }
        Flow::Continue(())
    }

    fn scalar(
        &mut self,
        text: &str,
        style: ScalarStyle,
        tag: Option<&Tag>,
        spot: Spot,
    ) -> (Value, Inner) {
        if self.refuse_tag(tag, spot) {
            return (Value::Null, Inner::Leaf);
        }
        let tag = tag.map(Cow::Borrowed);
        let value = match Scalar::parse_from_cow_and_metadata(text.into(), style, tag.as_ref()) {
            Some(Scalar::FloatingPoint(_)) if self.as_written => text.into(),
            Some(Scalar::Null) => Value::Null,
            Some(Scalar::Boolean(flag)) => Value::Bool(flag),
            Some(Scalar::Integer(number)) => Value::Number(number.into()),
            Some(Scalar::FloatingPoint(number)) => match Number::from_f64(number.into_inner()) {
                Some(number) => Value::Number(number),
                None => self.refused(spot, format!("{text:.40} is not a finite number")),
            },
            Some(Scalar::String(text)) => Value::String(text.into_owned()),
            None => {
                let shown = format!("{text:.40}");
                self.refused(spot, format!("{shown:?} does not match its YAML tag, or the tag is not supported (such as !!binary: only \
                 UTF-8 text is accepted)"))
            }
        };
        let printed = (value.is_number() || value.is_boolean()).then(|| value.to_string());
        match printed.filter(|printed| printed != text) {
            None => (value, Inner::Leaf),
            Some(_) if self.as_written => (text.into(), Inner::Leaf),
            Some(_) => (value, Inner::Spelled(text.into())),
        }
    }

    fn refused(&mut self, spot: Spot, detail: String) -> Value {
        self.fault(spot, "", detail);
        Value::Null
    }

    fn refuse_tag(&mut self, tag: Option<&Tag>, spot: Spot) -> bool {
        let Some(tag) = tag.filter(|tag| !tag.is_yaml_core_schema()) else { return false };
        let detail = format!(
            "the tag `{tag}` is not supported; to keep a secret out of this file, use a key such as *_file"
        );
        self.fault(spot, "", detail);
        true
    }

    fn fault(&mut self, spot: Spot, key: &str, detail: impl Into<String>) {
        self.parsed.faults.push(Fault { spot, key: key.to_owned(), detail: detail.into() });
    }
}

impl Frame {
    fn put(&mut self, tree: Tree) -> Option<Fault> {
        match &mut self.kind {
            Kind::List(values, places) => {
                values.push(tree.value);
                places.push(tree.place);
                None
            }
            Kind::Map { values, places, key, merged } => {
                match std::mem::replace(key, Key::Wanted) {
                    Key::Refused => None,
                    Key::Merged => take_merged(tree, merged),
                    Key::Wanted => {
                        let (next, fault) = read_key(tree, values, places);
                        *key = next;
                        fault
                    }
                    Key::Have(name, spot) => {
                        // Errors in a value are reported at the line of its key.
                        let place = Place { spot, ..tree.place };
                        places.push((name.as_str().into(), place));
                        values.insert(name, tree.value);
                        None
                    }
                }
            }
        }
    }
}

fn read_key(tree: Tree, values: &Map<String, Value>, places: &Entries) -> (Key, Option<Fault>) {
    let spot = tree.place.spot;
    let fault = |key: &str, detail: String| {
        (Key::Refused, Some(Fault { spot, key: key.to_owned(), detail }))
    };
    match tree.value {
        Value::String(name) if name == "<<" => (Key::Merged, None),
        Value::String(name) if values.contains_key(&name) => {
            let first = places.iter().find(|(known, _)| **known == *name);
            let line = first.map_or(spot.line, |(_, first)| first.spot.line);
            fault(&shown_key(&name), format!("is set twice, first in line {line}"))
        }
        Value::String(name) => (Key::Have(name, spot), None),
        scalar @ (Value::Null | Value::Bool(_) | Value::Number(_)) => {
            fault("", format!("a key must be a string; quote it: \"{scalar}\""))
        }
        Value::Array(_) | Value::Object(_) => fault("", "a key must be a string".to_owned()),
    }
}

/// Collects the value of `<<`: a mapping, or a list of mappings in which the first has precedence
/// (<https://yaml.org/type/merge.html>).
fn take_merged(tree: Tree, merged: &mut Vec<Tree>) -> Option<Fault> {
    let spot = tree.place.spot;
    let found = match (tree.value, tree.place.inner) {
        (Value::Array(values), Inner::List(places)) => {
            values.into_iter().zip(places).map(|(value, place)| Tree { value, place }).collect()
        }
        (value, inner) => vec![Tree { value, place: Place { spot, inner } }],
    };
    if found.iter().all(|tree| tree.value.is_object()) {
        merged.extend(found);
        return None;
    }
    let detail = "takes a mapping, or a list of them, such as `<<: *base`".to_owned();
    Some(Fault { spot, key: "<<".to_owned(), detail })
}

fn merge(values: &mut Map<String, Value>, places: &mut Entries, from: Tree) {
    let (Value::Object(more), Inner::Map(mut spots)) = (from.value, from.place.inner) else {
        return;
    };
    for (key, value) in more {
        if !values.contains_key(&key) {
            let place = spots.take(&key).unwrap_or(Place::leaf(from.place.spot));
            places.push((key.as_str().into(), place));
            values.insert(key, value);
        }
    }
}

fn depth(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        Value::Object(map) => 1 + map.values().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}
