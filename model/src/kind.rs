//! What a kind of check is: the keys of its document, what it measures, and what follows from a declaration.
//!
//! Invariant: whoever reads, stores, describes or shows a check knows its kind by this alone, and none by name.

mod hidden;
mod key;
mod metric;
mod read;
pub mod schema;
mod table;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
mod types;
mod visit;

use std::fmt;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::{
    CheckSpec,
    check::{Runs, SOURCE},
    decode::{Fields, Problem, Problems, child, nearest, shown_key},
    origins::Place,
};

pub use key::{Absent, Blank, Form, Holds, Key, Section, Takes};
pub use metric::{Metric, can_have};
pub use read::{Context, Files};
pub use table::Table;
pub use types::{PATH, SCALAR, SCALARS};

/// A declaration of one kind, as its document says it. What is left out there has its default here.
pub trait Check: DeserializeOwned + 'static {
    /// The key that names the kind below `check:`.
    const NAME: &'static str;
    /// What it does, in a sentence.
    const ABOUT: &'static str;
    /// The keys of its document.
    const KEYS: &'static [Key];
    /// What it measures. What is reported or asked of others' programs is known to nobody before.
    const METRICS: Option<&'static [Metric]>;
    /// What the node's configuration says for all of them, if anything.
    const SECTION: Option<Section> = None;
    /// Whether it finds resources of its own, so that people declare it below `sources:`.
    const IS_SOURCE: bool = false;
    /// Whether it answers questions about money.
    const KNOWS_COST: bool = false;

    /// Refuses keys that cannot be used together. A key with a value that was refused itself is `null`.
    fn refuse(document: &Map<String, Value>, found: &mut Findings) {
        let _ = (document, found);
    }

    /// Leaves out what says nothing beside other keys, so that what means the same has one form.
    fn simplify(document: &mut Map<String, Value>) {
        let _ = document;
    }

    /// Tells what never works, or is never looked at, although the first release took it.
    fn concerns(&self, found: &mut Findings) {
        let _ = found;
    }

    /// Who runs it.
    fn runs(&self) -> Runs {
        Runs::Anywhere
    }

    /// The entries of the node's `secrets:` map that it sends, each with everybody who reads it there.
    fn sends(&self) -> Vec<(String, Place)> {
        Vec::new()
    }

    /// Whether nobody else reads what it sends than before: only then may secrets stay that a client was not shown.
    fn reaches_as(&self, former: &Self) -> bool {
        let _ = former;
        false
    }
}

/// A kind, as shared code knows it.
#[derive(Clone, Copy)]
pub struct Kind {
    /// The key that names it.
    pub name: &'static str,
    /// What it does, in a sentence.
    pub about: &'static str,
    /// The keys of its document.
    pub keys: &'static [Key],
    /// What it measures; `None` if nobody knows before.
    pub metrics: Option<&'static [Metric]>,
    /// What the node's configuration says for all checks of the kind, if anything.
    pub section: Option<Section>,
    /// Whether it finds resources of its own, so that people declare it below `sources:`.
    pub is_source: bool,
    /// Whether it answers questions about money.
    pub knows_cost: bool,
    refuse: Refuse,
    simplify: fn(&mut Map<String, Value>),
    concerns: fn(Value, &mut Findings),
    runs: fn(Value) -> Result<Runs, String>,
    sends: fn(Value) -> Vec<(String, Place)>,
    reaches_as: fn(Value, Value) -> bool,
}

impl Kind {
    /// That of these declarations.
    #[must_use]
    pub const fn of<C: Check>() -> Self {
        Self {
            name: C::NAME,
            about: C::ABOUT,
            keys: C::KEYS,
            metrics: C::METRICS,
            section: C::SECTION,
            is_source: C::IS_SOURCE,
            knows_cost: C::KNOWS_COST,
            refuse: C::refuse,
            simplify: C::simplify,
            concerns: |document, found| {
                if let Ok(check) = typed::<C>(document) {
                    check.concerns(found);
                }
            },
            runs: |document| typed::<C>(document).map(|check| check.runs()),
            sends: |document| typed::<C>(document).map(|check| check.sends()).unwrap_or_default(),
            reaches_as: |document, former| {
                let both = typed::<C>(document).ok().zip(typed::<C>(former).ok());
                both.is_some_and(|(check, former)| check.reaches_as(&former))
            },
        }
    }

    /// Reads the document of a check that stands at `pointer`; every problem is reported.
    fn read(
        &self,
        context: &Context<'_>,
        value: &Value,
        pointer: &str,
        problems: &Problems,
    ) -> Option<CheckSpec> {
        let mut document = document(self.keys, self.refuse, context, (value, pointer), problems)?;
        document.as_object_mut().into_iter().for_each(self.simplify);
        match (self.runs)(document.clone()) {
            Ok(runs) => Some(CheckSpec::new(self.name, &document, runs)),
            Err(detail) => {
                problems.report(pointer, detail);
                None
            }
        }
    }
}

impl fmt::Debug for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// What of a document cannot be used together. A key with a value that was refused itself is `null`.
pub type Refuse = fn(&Map<String, Value>, &mut Findings);

/// Reads a document that stands at a pointer by its keys, and reports every problem.
pub fn document(
    keys: &'static [Key],
    refuse: Refuse,
    context: &Context<'_>,
    (value, pointer): (&Value, &str),
    problems: &Problems,
) -> Option<Value> {
    let before = problems.len();
    let document = read::Reader { context, problems }.object(keys, value, pointer)?;
    let mut found = Findings::at(pointer);
    refuse(&document, &mut found);
    found.problems.into_iter().for_each(|one| problems.report(one.pointer, one.detail));
    (problems.len() == before).then_some(Value::Object(document))
}

/// A document as its declaration.
fn typed<C: Check>(document: Value) -> Result<C, String> {
    serde_json::from_value(document).map_err(|error| error.to_string())
}

/// What is wrong with a check, each with its place.
#[derive(Debug)]
pub struct Findings {
    at: String,
    problems: Vec<Problem>,
}

impl Findings {
    fn at(pointer: &str) -> Self {
        Self { at: pointer.to_owned(), problems: Vec::new() }
    }

    /// Says it of a key, such as `url`, or `headers/Host` for one within.
    pub fn add(&mut self, key: &str, detail: impl Into<String>) {
        let pointer = key.splitn(2, '/').fold(self.at.clone(), |at, key| child(&at, key));
        self.problems.push(Problem { pointer, detail: detail.into() });
    }
}

impl Section {
    /// Reads the map, each entry by its name.
    #[must_use]
    pub fn read(&self, value: &Value, problems: &Problems) -> Map<String, Value> {
        read::section(self, value, &child("", self.name), problems)
    }
}

/// The kinds that a build has.
#[derive(Debug, Clone, Copy, Default)]
pub struct Kinds(&'static [Kind]);

impl Kinds {
    /// These.
    #[must_use]
    pub const fn new(kinds: &'static [Kind]) -> Self {
        Self(kinds)
    }

    /// All of them.
    pub fn iter(self) -> impl Iterator<Item = &'static Kind> {
        self.0.iter()
    }

    fn get(self, name: &str) -> Option<&'static Kind> {
        self.iter().find(|kind| kind.name == name)
    }

    /// Those that find resources of their own.
    pub fn sources(self) -> impl Iterator<Item = &'static Kind> {
        self.iter().filter(|kind| kind.is_source)
    }

    /// That of a check.
    #[must_use]
    pub fn of(self, check: &CheckSpec) -> Option<&'static Kind> {
        self.get(check.kind())
    }

    /// Whether any node may make such a check for another: not if it finds resources, or needs what a node's own
    /// configuration names.
    #[must_use]
    pub fn can_travel(self, check: &CheckSpec) -> bool {
        let kind = self.of(check).filter(|kind| !kind.is_source && kind.section.is_none());
        kind.is_some() && check.is_for_anybody()
    }

    /// Reads `{ http: { … } }` and the like.
    pub(crate) fn read(
        self,
        context: &Context<'_>,
        fields: &Fields<'_>,
        problems: &Problems,
    ) -> Option<CheckSpec> {
        let (name, value) = fields.variant()?;
        let pointer = fields.at(name);
        if name == SOURCE {
            problems.report(pointer, "is what a source has found: nobody else declares it");
            return None;
        }
        let Some(kind) = self.get(name) else {
            let known: Vec<&str> = self.iter().map(|kind| kind.name).collect();
            let detail = format!("unknown check `{}`{}", shown_key(name), nearest(name, &known));
            problems.report(pointer, detail);
            return None;
        };
        kind.read(context, value, &pointer, problems)
    }

    /// What a check measures; `None` if nobody knows before.
    #[must_use]
    pub fn metrics(self, check: &CheckSpec) -> Option<&'static [Metric]> {
        self.of(check)?.metrics
    }

    /// What is wrong with a check although it is taken, each with its place below the resource's declaration.
    #[must_use]
    pub fn concerns(self, check: &CheckSpec) -> Vec<Problem> {
        let find = || {
            let mut found = Findings::at(&child("/check", check.kind()));
            if let Some(kind) = self.of(check) {
                (kind.concerns)(check.document(), &mut found);
            }
            found.problems
        };
        check.concerns(find).to_vec()
    }

    /// The entries of the node's `secrets:` map that a check sends, each with everybody who reads it there.
    #[must_use]
    pub fn sends(self, check: &CheckSpec) -> Vec<(String, Place)> {
        self.of(check).map(|kind| (kind.sends)(check.document())).unwrap_or_default()
    }

    /// The sections that kinds have in the node's configuration.
    pub fn sections(self) -> impl Iterator<Item = &'static Section> {
        self.iter().filter_map(|kind| kind.section.as_ref())
    }

    /// The entry of its kind's section that a check names, with its place in the document.
    #[must_use]
    pub fn entry(self, check: &CheckSpec) -> Option<(&'static Section, String, String)> {
        let kind = self.of(check)?;
        let section = kind.section.as_ref()?;
        let mut found = None;
        visit::visit(kind.keys, &mut check.document(), "", &mut |takes, pointer, value| {
            if let (Takes::Entry, Some(name)) = (takes, value.as_str()) {
                found = Some((section, pointer.to_owned(), name.to_owned()));
            }
        });
        found
    }

    /// Short keys that may stand beside a resource's name, such as `url`, each with the kinds that have it. The first
    /// is meant if there is no check.
    #[must_use]
    pub fn targets(self) -> Vec<(&'static str, Vec<&'static str>)> {
        let mut targets: Vec<(&str, Vec<&str>)> = Vec::new();
        for kind in self.iter() {
            for key in kind.keys.iter().filter(|key| key.is_target) {
                match targets.iter_mut().find(|(name, _)| *name == key.name) {
                    Some((_, kinds)) => kinds.push(kind.name),
                    None => targets.push((key.name, vec![kind.name])),
                }
            }
        }
        targets
    }
}

/// The declaration of a check, for whoever runs it.
///
/// # Errors
/// Says what this version does not know of it: a later one may have stored it.
pub fn open<C: Check>(check: &CheckSpec) -> Result<C, String> {
    let document = check.document();
    let is_unknown = |key: &&String| C::KEYS.iter().all(|known| known.name != **key);
    let unknown = document.as_object().and_then(|keys| keys.keys().find(is_unknown));
    if let Some(key) = unknown {
        let key = shown_key(key);
        return Err(format!("this node's version does not know `{key}` of `{}` checks", C::NAME));
    }
    typed(document).map_err(|error| format!("this node's version cannot read the check: {error}"))
}
