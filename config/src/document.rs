//! Loads a configuration: reads the files, applies overrides and decodes the result.

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
};

use model::{
    Kinds,
    decode::{Fields, Problem, ProblemCode, Problems},
};
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::{
    ConfigProblem, Context, InvalidConfig, MAX_VALUES, dashboard_files,
    files::Reader,
    location::{Location, LocationTree, Source, Sources, Tree},
    overrides::{self, Overridable},
    sinks, templates,
};

/// A parsed and merged configuration that knows the file and line of each value.
#[derive(Debug)]
pub struct Document {
    tree: Tree,
    sources: Sources,
    /// The number of values that templates may still add.
    budget: usize,
    /// Errors so far. They are reported together with those of decoding.
    problems: Vec<ConfigProblem>,
    /// The directory of the main file.
    base: PathBuf,
    ignores_unreadable: bool,
}

/// A valid configuration.
#[derive(Debug)]
pub struct Loaded<T> {
    /// The result of the program's decoder.
    pub value: T,
    /// The merged document, with overrides applied and templates expanded.
    pub document: Value,
    /// `sha256:` and the hexadecimal SHA-256 of the document.
    pub digest: String,
    /// Settings that are accepted for compatibility but have no effect.
    pub ineffective: Vec<ConfigProblem>,
    /// Warnings from the decoders, such as a missing secret file of a receiver.
    pub warnings: Vec<ConfigProblem>,
    /// Notes on settings that may be unintended, in the order of the lines.
    pub notes: Vec<ConfigProblem>,
}

impl Document {
    /// Reads a file and the `conf.d/*.yaml` beside it.
    ///
    /// # Errors
    /// A file is unreadable or is not YAML.
    pub fn read(file: &Path) -> Result<Self, InvalidConfig> {
        let base = file.parent().map(Path::to_owned).unwrap_or_default();
        Ok(Self { base, ..Self::build(MAX_VALUES, |reader| reader.read(file))? })
    }

    /// Parses a text, which messages call `name`.
    ///
    /// # Errors
    /// The text is not YAML.
    pub fn parse(name: &str, text: &str) -> Result<Self, InvalidConfig> {
        Self::build(MAX_VALUES, |reader| reader.document(name.to_owned(), text))
    }

    pub(crate) fn build(
        mut budget: usize,
        read: impl FnOnce(&mut Reader<'_>) -> Option<Tree>,
    ) -> Result<Self, InvalidConfig> {
        let (mut sources, mut problems) = (Sources::default(), Vec::new());
        match read(&mut Reader::new(&mut sources, &mut budget, &mut problems)) {
            Some(tree) => Ok(Self {
                tree,
                sources,
                budget,
                problems,
                base: PathBuf::new(),
                ignores_unreadable: false,
            }),
            None => Err(InvalidConfig::new(problems)),
        }
    }

    /// Applies the `BELLWETHER_SECTION__KEY` variables. One that is not in `known` is an error.
    pub fn apply_environment(
        &mut self,
        known: &[Overridable],
        environment: &[(OsString, OsString)],
    ) {
        let found =
            overrides::apply_environment(&mut self.tree, &mut self.sources, known, environment);
        self.problems.extend(found);
    }

    /// Sets a section's key to the value of a command-line flag.
    pub fn apply_flag(&mut self, flag: &str, path: (&str, &str), value: &str) {
        overrides::apply_flag(&mut self.tree, &mut self.sources, flag, path, value);
    }

    /// The keys among `known` that a variable or a flag has set, such as `node.name`.
    #[must_use]
    pub fn overridden(&self, known: &[Overridable]) -> Vec<String> {
        overrides::overridden(&self.tree, &self.sources, known)
    }

    /// Reads the `file` of each item of `dashboards`. Decoding reports the errors.
    pub fn include_dashboards(&mut self) {
        let mut reader = Reader::new(&mut self.sources, &mut self.budget, &mut self.problems);
        dashboard_files::inline(&mut self.tree, &self.base, &mut reader);
    }

    /// Adds a file sink in `node.data_dir`, unless `sinks` is set.
    pub fn add_default_sink(&mut self) {
        sinks::add_default(&mut self.tree);
    }

    /// The values, for replacing scalars. Keys and items must not be added or removed: their positions would be lost.
    pub fn value_mut(&mut self) -> &mut Value {
        &mut self.tree.value
    }

    /// Fails with an error at a JSON pointer, in addition to those found so far.
    #[must_use]
    pub fn reject(mut self, pointer: &str, detail: &str) -> InvalidConfig {
        let found = self.tree.locations.find(pointer);
        self.problems.push(ConfigProblem::at(&self.sources, found.location, found.key, detail));
        InvalidConfig::new(self.problems)
    }

    /// Accepts references to keys and certificates that this machine cannot read. Their settings may be absent from the
    /// decoded value, but the document is complete.
    pub fn ignore_unreadable(&mut self) {
        self.ignores_unreadable = true;
    }

    /// Expands templates and passes the top-level keys to `decode`. Keys that it does not read are errors.
    ///
    /// # Errors
    /// Every problem, each with its file, line and key.
    pub fn decode<T>(
        mut self,
        kinds: Kinds,
        decode: impl FnOnce(&mut Fields<'_>, &Context<'_>) -> T,
    ) -> Result<Loaded<T>, InvalidConfig> {
        let [errors, ineffective, notes] = <[Problems; 3]>::default();
        let unexpanded = templates::expand(&mut self.tree, kinds, &mut self.budget, &notes);
        let Some(mut root) = Fields::new(&self.tree.value, "", &errors) else {
            let detail =
                "this is not a configuration; expected keys such as `cluster` and `resources`";
            return Err(self.reject("", detail));
        };
        let context = Context {
            problems: &errors,
            notes: &notes,
            ineffective: &ineffective,
            kinds,
            locations: &self.tree.locations,
            sources: &self.sources,
            base: &self.base,
        };
        let value = decode(&mut root, &context);
        root.finish();
        let locate = |found| templates::locate(&self.sources, &self.tree, found);
        let warnings = locate(errors.take_warnings());
        self.problems.extend(locate(unexpanded));
        let mut errors = errors.into_vec();
        if self.ignores_unreadable {
            errors.retain(|error| error.code != Some(ProblemCode::UnreadableFile));
        }
        self.problems.extend(locate(errors));
        if !self.problems.is_empty() {
            return Err(InvalidConfig::new(self.problems));
        }
        let ineffective = locate(ineffective.into_vec());
        let notes = InvalidConfig::new(locate(notes.into_vec())).problems;
        templates::remove_section(&mut self.tree);
        let document = self.tree.value;
        Ok(Loaded { value, digest: digest(&document), document, ineffective, warnings, notes })
    }
}

/// The result of [`decode_expanded`].
#[derive(Debug)]
pub struct Decoded<T> {
    /// The result of the decoder, in which invalid values count as absent.
    pub value: T,
    /// The errors, each with its JSON pointer.
    pub errors: Vec<Problem>,
    /// The warnings, each with its JSON pointer.
    pub warnings: Vec<Problem>,
}

/// Decodes a document that has no file, such as a stored one. Relative paths start at `base`.
pub fn decode_expanded<T>(
    base: &Path,
    kinds: Kinds,
    decode: impl FnOnce(&Context<'_>) -> T,
) -> Decoded<T> {
    let [errors, ignored] = <[Problems; 2]>::default();
    let mut sources = Sources::default();
    let location = Location { source: sources.add(Source::File(String::new())), line: 1 };
    let value = decode(&Context {
        problems: &errors,
        notes: &ignored,
        ineffective: &ignored,
        kinds,
        locations: &LocationTree::leaf(location),
        sources: &sources,
        base,
    });
    Decoded { value, warnings: errors.take_warnings(), errors: errors.into_vec() }
}

fn digest(document: &Value) -> String {
    let digest = Sha256::digest(document.to_string());
    format!("sha256:{}", model::hexadecimal(&digest))
}
