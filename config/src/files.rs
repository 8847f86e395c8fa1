//! Finds and reads the files of a configuration: the main one, and `conf.d/*.yaml` beside it.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use super::{
    location::{Children, Location, LocationTree, Source, Sources, Tree},
    merge::merge,
    problem::ConfigProblem,
    spelling, text, yaml,
};

/// The maximum total size of all configuration files, in bytes (SEMANTICS 19).
const MAX_BYTES: u64 = 64 << 20;
/// The maximum number of files in `conf.d/`.
const MAX_FILES: usize = 10_000;

/// Reads files within a shared budget of bytes and values.
pub(crate) struct Reader<'a> {
    pub(crate) sources: &'a mut Sources,
    pub(crate) budget: &'a mut usize,
    pub(crate) problems: &'a mut Vec<ConfigProblem>,
    pub(crate) parse: fn(&str, super::location::SourceId, &mut usize) -> yaml::Parsed,
    bytes: u64,
    aborted: bool,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(
        sources: &'a mut Sources,
        budget: &'a mut usize,
        problems: &'a mut Vec<ConfigProblem>,
    ) -> Self {
        Self { sources, budget, problems, parse: yaml::parse, bytes: MAX_BYTES, aborted: false }
    }

    /// Returns the merged document, or `None` if a file could not be read completely.
    pub(crate) fn read(&mut self, file: &Path) -> Option<Tree> {
        let main = self.read_file(file);
        let mut extras = Vec::new();
        for path in self.conf_d(file) {
            extras.extend(self.read_file(&path));
        }
        let mut tree = main?;
        for extra in extras {
            // A file that holds only comments adds nothing, even if it is the main file.
            if tree.value.is_null() {
                tree = extra;
            } else if !extra.value.is_null() {
                self.problems.extend(merge(&mut tree, extra, self.sources));
            }
        }
        (!self.aborted).then_some(tree)
    }

    /// Records the parser's errors and returns its tree.
    fn accept(&mut self, parsed: yaml::Parsed) -> Option<Tree> {
        self.aborted |= parsed.aborted;
        for error in parsed.errors {
            self.problems.push(ConfigProblem::at(
                self.sources,
                error.location,
                error.key,
                error.detail,
            ));
        }
        parsed.tree
    }

    /// Reads a single file, without `conf.d/`.
    pub(crate) fn read_file(&mut self, path: &Path) -> Option<Tree> {
        let name = path.display().to_string();
        let text = match self.text(path) {
            Ok(text) => text,
            Err(detail) => {
                self.problems.push(ConfigProblem::of_file(name, detail));
                self.aborted = true;
                return None;
            }
        };
        self.document(name, &text)
    }

    /// Parses the text of a file.
    pub(crate) fn document(&mut self, name: String, text: &str) -> Option<Tree> {
        let source = self.sources.add(Source::File(name));
        let parsed = (self.parse)(text, source, self.budget);
        let empty = !parsed.aborted && parsed.tree.is_none();
        let tree = self.accept(parsed).map(without_extensions).map(spelling::restore);
        if empty {
            let locations =
                LocationTree { location: Location { source, line: 1 }, children: Children::Leaf };
            return Some(Tree { value: serde_json::Value::Null, locations });
        }
        tree
    }

    fn text(&mut self, path: &Path) -> Result<String, String> {
        let mut bytes = Vec::new();
        let limited = File::open(path).and_then(|file| {
            if file.metadata()?.is_dir() {
                return Err(io::Error::from(io::ErrorKind::IsADirectory));
            }
            file.take(self.bytes + 1).read_to_end(&mut bytes)
        });
        limited.map_err(|e| format!("cannot be read: {e}"))?;
        let length = bytes.len() as u64;
        self.bytes = self.bytes.checked_sub(length).ok_or_else(|| {
            format!("the configuration is larger than {} MiB in total", MAX_BYTES >> 20)
        })?;
        text::decode(bytes)
    }

    /// Lists the files of `conf.d/`, sorted by name. Skips hidden entries, which Kubernetes creates in mounted
    /// ConfigMaps.
    fn conf_d(&mut self, file: &Path) -> Vec<PathBuf> {
        let directory = file.parent().unwrap_or(Path::new("")).join("conf.d");
        let entries = match std::fs::read_dir(&directory) {
            Ok(entries) => entries,
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Vec::new(),
            Err(e) => {
                self.reject(&directory, format!("cannot be listed: {e}"));
                return Vec::new();
            }
        };
        let mut paths: Vec<PathBuf> = entries
            .filter_map(|entry| Some(entry.ok()?.path()))
            .filter(|path| !is_hidden(path))
            .take(MAX_FILES + 1)
            .collect();
        if paths.len() > MAX_FILES {
            self.reject(&directory, format!("contains more than {MAX_FILES} files"));
            return Vec::new();
        }
        paths.sort_unstable();
        let extension = |path: &Path, wanted: &str| path.extension().is_some_and(|e| e == wanted);
        for path in paths.iter().filter(|path| extension(path, "yml")) {
            self.reject(path, "would not be read; rename it to .yaml".to_owned());
        }
        paths.retain(|path| extension(path, "yaml"));
        paths
    }

    fn reject(&mut self, path: &Path, detail: String) {
        self.problems.push(ConfigProblem::of_file(path.display().to_string(), detail));
        self.aborted = true;
    }
}

/// Removes top-level keys such as `x-base`, which only hold YAML anchors.
fn without_extensions(mut tree: Tree) -> Tree {
    if let serde_json::Value::Object(map) = &mut tree.value {
        map.retain(|key, _| !key.starts_with("x-"));
    }
    tree
}

fn is_hidden(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
}
