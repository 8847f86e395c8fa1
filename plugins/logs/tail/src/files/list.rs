//! Lists the files that match the patterns, and their rotated copies.
//!
//! Invariant: every entry is a regular file that is allowed with its links resolved, or a rotated copy beside one.
//! Messages reveal nothing about other paths.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fs,
    io::{self, ErrorKind},
    os::unix::fs::{DirEntryExt, MetadataExt},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use super::{Files, Record, content::Stamp};

/// The files of one check, including rotated ones: 100 logs with 20 generations.
pub(super) const MAX_FILES: usize = 2_000;
/// Bounds the search of a directory for rotated copies to about 10 MB of names.
const MAX_DIRECTORY_ENTRIES: usize = 100_000;
/// The compressed formats that cannot be read.
const OTHER_ARCHIVES: [&str; 5] = [".xz", ".zst", ".bz2", ".lz4", ".zip"];
/// A date has at least a year and a month. A shorter number after a hyphen, as in `worker-2.log`, names another log.
const MIN_DATE_DIGITS: usize = 6;

/// A path that a program writes to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Log {
    pub(super) path: String,
    pub(super) pattern: String,
}

/// The relation of a file to its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Role {
    Live,
    /// It has the name of a rotated copy.
    Rotated,
    /// It has only the inode of a known file, so its content must prove that it is that file.
    Renamed,
}

pub(super) struct Entry {
    pub(super) path: String,
    pub(super) log: Log,
    pub(super) role: Role,
    pub(super) stamp: Stamp,
}

impl Entry {
    pub(super) fn is_compressed(&self) -> bool {
        self.path.ends_with(".gz")
    }
}

#[derive(Default)]
pub(super) struct Listing {
    /// The files, in the order in which they were written.
    pub(super) entries: Vec<Entry>,
    /// The patterns that may have files, although none could be listed.
    pub(super) unlisted: Vec<String>,
    pub(super) problem: Option<String>,
    allowed: Vec<PathBuf>,
}

impl Listing {
    pub(super) fn of(files: &Files<'_>, records: &[Record]) -> Self {
        let allowed = files.allowed.iter().map(|path| resolve(path)).collect();
        let mut listing = Self { allowed, ..Self::default() };
        let mut logs = Vec::new();
        for pattern in files.patterns {
            let before = logs.len();
            let result = listing.expand(pattern, &mut logs);
            let is_empty = logs.len() == before;
            if let Err(problem) = result {
                listing.unlisted.extend(is_empty.then(|| pattern.clone()));
                listing.report(problem);
            } else if is_empty && !files.allow_missing {
                listing.report(format!("no file matches {pattern}"));
            }
        }
        // A log may be absent just after its rotation, or a link may point to its successor by now.
        let is_current = |record: &&Record| {
            files.patterns.contains(&record.log.pattern) && listing.allows(&record.log.path)
        };
        let known: Vec<_> = records.iter().filter(is_current).collect();
        logs.extend(known.iter().map(|record| record.log.clone()));
        listing.add_files(&logs, &known);
        listing.entries.sort_by_key(|entry| (entry.stamp.modified_at, entry.role == Role::Live));
        listing
    }

    fn allows(&self, resolved: impl AsRef<Path>) -> bool {
        self.allowed.iter().any(|allowed| resolved.as_ref().starts_with(allowed))
    }

    fn report(&mut self, problem: String) {
        self.problem.get_or_insert(problem);
    }

    /// Adds the logs that match a pattern. A problem with one of them does not hide the others.
    fn expand(&self, pattern: &str, logs: &mut Vec<Log>) -> Result<(), String> {
        let prefix = fixed_prefix(pattern);
        if !self.allows(resolve(&prefix)) {
            return Err(format!(
                "the node does not allow this; add `allow: {{ files: [{prefix:?}] }}` to its own file, or the \
                 target if that path is a link, and reload it"
            ));
        }
        let failed = |error: &io::Error| format!("cannot list {pattern}: {error}");
        // `glob` takes a path that it may not access for an absent one.
        prefix.try_exists().map_err(|error| failed(&error))?;
        let mut result = Ok(());
        for found in glob::glob(pattern).map_err(|error| error.to_string())? {
            if logs.len() >= MAX_FILES {
                return Err(too_many_files());
            }
            match found.map_err(io::Error::from).and_then(fs::canonicalize) {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => result = Err(failed(&error)),
                Ok(path) if !self.allows(&path) => {
                    result = Err(format!("{pattern} matches a link that leaves `allow.files`"));
                }
                Ok(path) if path.is_dir() => {}
                Ok(path) => match path.to_str() {
                    Some(path) if OTHER_ARCHIVES.iter().any(|end| path.ends_with(end)) => {}
                    Some(path) => logs.push(Log { path: path.into(), pattern: pattern.into() }),
                    None => result = Err(format!("{pattern} matches a path that is not UTF-8")),
                },
            }
        }
        result
    }

    fn add_files(&mut self, logs: &[Log], known: &[&Record]) {
        let mut found = BTreeMap::new();
        for log in logs {
            let role = if log.path.ends_with(".gz") { Role::Rotated } else { Role::Live };
            found.entry(log.path.clone()).or_insert((log, role));
        }
        let logs: Vec<_> = found.values().map(|(log, _)| *log).collect();
        let neighbours = self.neighbours(&logs);
        // In reverse, `a.log` claims `a.log.1.gz` after `a.log.1` has.
        for log in logs.into_iter().rev() {
            let stem = without_extension(&log.path);
            let similar = neighbours.range(stem.to_owned()..).map(|(path, _)| path);
            let similar = similar.take_while(|path| path.starts_with(stem));
            for path in similar.filter(|path| is_rotation(path, &log.path)) {
                found.insert(path.clone(), (log, Role::Rotated));
            }
        }
        let inodes: HashMap<_, _> = known.iter().map(|one| (one.stamp.file.inode, one)).collect();
        for (path, inode) in neighbours {
            if let Some(record) = inodes.get(&inode).filter(|_| self.allows(&path)) {
                found.entry(path).or_insert((&record.log, Role::Renamed));
            }
        }
        let mut seen = HashSet::new();
        for (path, (log, role)) in found {
            // The original is removed once its compression is complete.
            if path.strip_suffix(".gz").is_some_and(|original| Path::new(original).exists()) {
                continue;
            }
            match fs::symlink_metadata(&path) {
                Ok(_) if self.entries.len() == MAX_FILES => return self.report(too_many_files()),
                Ok(metadata) if !seen.insert((metadata.dev(), metadata.ino())) => {}
                Ok(metadata) if metadata.is_file() => {
                    let stamp = Stamp::from(&metadata);
                    self.entries.push(Entry { path, log: log.clone(), role, stamp });
                }
                Ok(metadata) if role != Role::Live || metadata.is_symlink() => {}
                Ok(_) => self.report(format!("{path} is not a regular file")),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => self.report(format!("cannot read {path}: {error}")),
            }
        }
    }

    /// Returns the paths in the directories of the logs, with their inodes. If a directory cannot be listed, a rotation
    /// in it is reported as a gap.
    fn neighbours(&mut self, logs: &[&Log]) -> BTreeMap<String, u64> {
        let directories: HashSet<_> =
            logs.iter().filter_map(|log| Path::new(&log.path).parent()).collect();
        let mut entries = directories.into_iter().flat_map(fs::read_dir).flatten().flatten();
        let named = |entry: fs::DirEntry| Some((entry.path().to_str()?.to_owned(), entry.ino()));
        let neighbours = entries.by_ref().take(MAX_DIRECTORY_ENTRIES).filter_map(named).collect();
        if entries.next().is_some() {
            self.report(format!("the directories have more than {MAX_DIRECTORY_ENTRIES} entries"));
        }
        neighbours
    }
}

fn too_many_files() -> String {
    format!("there are more than {MAX_FILES} files, including rotated ones; split the check")
}

/// Returns the components of a pattern before its first wildcard.
#[must_use]
pub fn fixed_prefix(pattern: &str) -> PathBuf {
    let is_fixed = |part: &&std::ffi::OsStr| !part.to_string_lossy().contains(['*', '?', '[']);
    Path::new(pattern).iter().take_while(is_fixed).collect()
}

/// Resolves the symbolic links in the part of a path that exists.
#[must_use]
pub fn resolve(path: &Path) -> PathBuf {
    let resolved = |head: &Path| {
        let mut resolved = head.canonicalize().ok()?;
        resolved.extend(path.strip_prefix(head).ok()?);
        Some(resolved)
    };
    path.ancestors().find_map(resolved).unwrap_or_else(|| path.to_owned())
}

fn without_extension(path: &str) -> &str {
    path.rsplit_once('.').filter(|(_, end)| !end.contains('/')).map_or(path, |(stem, _)| stem)
}

/// Recognises `a.log.1`, `a.log-20260131`, `a.1.log` and `a-2026-01-31.log` for `a.log`, each also with `.gz`.
pub(super) fn is_rotation(path: &str, log: &str) -> bool {
    let path = path.strip_suffix(".gz").unwrap_or(path);
    let stem = without_extension(log);
    let infix = || path.strip_prefix(stem)?.strip_suffix(&log[stem.len()..]);
    path.strip_prefix(log).or_else(infix).is_some_and(|added| {
        let digits = added.bytes().filter(u8::is_ascii_digit).count();
        let is_number = added.starts_with('.') && digits > 0;
        let is_date = added.starts_with(['-', '_']) && digits >= MIN_DATE_DIGITS;
        (is_number || is_date) && added.chars().all(|c| c.is_ascii_digit() || ".-_:T".contains(c))
    })
}
