//! Decides which programs, files, sockets and queries a central declaration may use on this machine.
//!
//! Invariant: paths are compared with their symbolic links resolved, before every run. A rejection names the line that
//! would allow the check, and does not reveal whether the path exists.

#[cfg(test)]
mod tests;

use std::{
    collections::BTreeSet,
    path::{Component, Path, PathBuf},
    sync::Arc,
};

use client::file_threads::CHECK_FILE_THREADS;
use config::Sections;
use model::{
    CheckSpec,
    kind::{FileContent, Key, PATH, Table, ValueType},
};
use serde_json::{Value, json};
use tail::files::resolve;

use crate::kinds::KINDS;

const PATHS: ValueType = ValueType::List(1_000, &PATH);
const LISTS: [&str; 3] = ["files", "sockets", "libraries"];

/// The section `allow`.
pub(crate) const KEY: Key = Key::new(
    "allow",
    ValueType::Object(&[
        logs::FILES,
        logs::JOURNAL,
        logs::JOURNAL_DIRECTORY,
        logs::SYSLOG,
        Key::new("sockets", PATHS, "Unix sockets that sources may use, or their directories."),
        Key::new("libraries", PATHS, "Shared libraries that sources may load."),
        Key::new("queries", ValueType::Bool, "Allow the `queries` of database checks."),
    ]),
    "The things on this machine that the cluster's declarations may name.",
);

/// A path, with the name of the list that has it or must have it.
type Listed = (&'static str, PathBuf);

/// All that the agent's file allows.
pub(crate) struct AllowList {
    paths: Vec<Listed>,
    queries: bool,
    /// A `log` check verifies these itself, for each file that its patterns match.
    pub(crate) logs: logs::Allow,
    /// The entries of sections such as `commands`.
    entries: BTreeSet<(&'static str, String)>,
    file: PathBuf,
}

/// The permissions that one check needs.
pub(crate) struct Access {
    list: Arc<AllowList>,
    /// The paths to verify, or a rejection that does not depend on the file system.
    paths: Result<Vec<Listed>, String>,
}

impl AllowList {
    pub(crate) fn decode(table: &Table<'_>, sections: &Sections, file: PathBuf) -> Self {
        let absolute = |_: &str, value: &Value| {
            let path = PathBuf::from(value.as_str().unwrap_or_default());
            let expected = || "expected an absolute path without `..`".to_owned();
            Some(path).filter(|path| is_plain(path)).ok_or_else(expected)
        };
        let list = |name| table.list(name, absolute).into_iter().map(move |path| (name, path));
        let entries = sections
            .iter()
            .flat_map(|(section, entries)| entries.keys().map(|name| (*section, name.clone())));
        let paths = LISTS.into_iter().flat_map(list).collect();
        let logs = logs::Allow::decode(table);
        Self { paths, logs, queries: table.value("queries"), entries: entries.collect(), file }
    }

    pub(crate) fn access(self: &Arc<Self>, check: &CheckSpec) -> Access {
        Access { list: Arc::clone(self), paths: self.paths_to_verify(check) }
    }

    /// Returns the permissions for reading the files that a scrape job names.
    pub(crate) fn files(self: &Arc<Self>, files: Vec<PathBuf>) -> Access {
        let paths = files.into_iter().map(|path| ("files", path)).collect();
        Access { list: Arc::clone(self), paths: require_plain(paths) }
    }

    fn paths_to_verify(&self, check: &CheckSpec) -> Result<Vec<Listed>, String> {
        if let Some((section, _, name)) = KINDS.entry(check)
            && !self.entries.contains(&(section.name, name.clone()))
        {
            let line = format!("{}: {{ {}: {{ path: PROGRAM }} }}", section.name, json!(name));
            return Err(self.rejection(&line));
        }
        if has_code(check) && !self.queries {
            return Err(self.rejection("allow: { queries: true }"));
        }
        let paths = named_paths(check);
        require_plain(paths)
    }

    /// Blocks on the file system.
    fn verify(&self, (list, path): &Listed) -> Result<(), String> {
        let resolved = resolve(path);
        let mut allowed = self.paths.iter().filter(|(name, _)| name == list);
        if allowed.any(|(_, allowed)| resolved.starts_with(resolve(allowed))) {
            return Ok(());
        }
        Err(self.rejection(&format!("allow: {{ {list}: [{}] }}", json!(path))))
    }

    fn rejection(&self, line: &str) -> String {
        let file = self.file.display();
        format!("the agent does not allow this; add `{line}` to its {file} and reload it")
    }
}

impl Access {
    /// Returns the reason for users, unless the check may run now. Waits as long as a mount hangs.
    pub(crate) async fn verify(&self) -> Result<(), String> {
        for listed in self.paths.clone()? {
            let (list, name) = (Arc::clone(&self.list), listed.1.display().to_string());
            let verified = CHECK_FILE_THREADS.run(&name, move || list.verify(&listed)).await;
            verified.map_err(|panic| panic.to_string())??;
        }
        Ok(())
    }
}

fn require_plain(paths: Vec<Listed>) -> Result<Vec<Listed>, String> {
    match paths.iter().find(|(_, path)| !is_plain(path)) {
        Some((_, path)) => Err(format!(
            "an agent opens only absolute paths without `..`; change {path:?} in the declaration"
        )),
        None => Ok(paths),
    }
}

fn named_paths(check: &CheckSpec) -> Vec<Listed> {
    let mut paths = Vec::new();
    KINDS.files(&mut check.clone(), |pointer, content, path| {
        let list = match content {
            FileContent::Runtime if pointer.ends_with("socket") => "sockets",
            FileContent::Runtime => "libraries",
            _ => "files",
        };
        paths.push((list, PathBuf::from(&*path)));
    });
    paths
}

/// Returns true if the check contains text that its target executes.
fn has_code(check: &CheckSpec) -> bool {
    fn is_code(key: &Key) -> bool {
        matches!(key.value_type, ValueType::Code(_)) || key.value_type.keys().iter().any(is_code)
    }
    let (document, keys) = (check.document(), KINDS.of(check).map_or(&[][..], |kind| kind.keys));
    keys.iter().any(|key| is_code(key) && document.get(key.name).is_some())
}

fn is_plain(path: &Path) -> bool {
    path.is_absolute() && path.components().all(|part| part != Component::ParentDir)
}
