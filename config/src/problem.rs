//! Configuration errors, each with its file, line and key.

use std::fmt;

use model::decode::ProblemCode;
use serde::Serialize;

use super::location::{Location, LocationTree, Source, Sources};

/// The maximum number of problems in text output. JSON output has all of them.
const MAX_SHOWN_PROBLEMS: usize = 200;

/// A single error or warning.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ConfigProblem {
    /// The file, or the environment variable or flag.
    pub source: String,
    /// The line number, if the source has lines.
    pub line: Option<u32>,
    /// The key, such as `resources[3].check.http.url`; empty for the whole document.
    pub key: String,
    /// The message, which may include the allowed values and the nearest known key.
    pub detail: String,
    /// See [`model::decode::Problem::code`].
    #[serde(skip)]
    pub code: Option<ProblemCode>,
    /// The sort key.
    #[serde(skip)]
    order: Option<Location>,
}

/// All errors of an invalid configuration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct InvalidConfig {
    /// Sorted by file and line; never empty.
    pub problems: Vec<ConfigProblem>,
}

impl ConfigProblem {
    /// Creates a problem that concerns a whole file, such as a read error.
    pub fn of_file(source: impl Into<String>, detail: impl Into<String>) -> Self {
        let (source, detail) = (source.into(), detail.into());
        Self { source, line: None, key: String::new(), detail, code: None, order: None }
    }

    /// Creates a problem at a location.
    pub(crate) fn at(
        sources: &Sources,
        location: Location,
        key: impl Into<String>,
        detail: impl Into<String>,
    ) -> Self {
        let line = match sources.get(location.source) {
            Source::File(_) => Some(location.line),
            Source::Override(_) => None,
        };
        let source = sources.name(location.source).to_owned();
        Self {
            source,
            line,
            key: key.into(),
            detail: detail.into(),
            code: None,
            order: Some(location),
        }
    }

    /// Converts a decoder's problem by resolving its pointer to a file and line.
    pub(crate) fn located(
        sources: &Sources,
        root: &LocationTree,
        problem: model::decode::Problem,
    ) -> Self {
        let found = root.find(&problem.pointer);
        Self::at(sources, found.location, found.key, problem.detail).with_code(problem.code)
    }

    pub(crate) fn with_code(self, code: Option<ProblemCode>) -> Self {
        Self { code, ..self }
    }
}

impl InvalidConfig {
    /// Sorts the problems by file and line.
    pub fn new(mut problems: Vec<ConfigProblem>) -> Self {
        problems.sort_by_key(|problem| problem.order);
        Self { problems }
    }
}

impl fmt::Display for ConfigProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.source)?;
        if let Some(line) = self.line {
            write!(f, ":{line}")?;
        }
        if !self.key.is_empty() {
            write!(f, ": {}", self.key)?;
        }
        write!(f, ": {}", self.detail)
    }
}

impl fmt::Display for InvalidConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for problem in self.problems.iter().take(MAX_SHOWN_PROBLEMS) {
            writeln!(f, "{problem}")?;
        }
        let more = self.problems.len().saturating_sub(MAX_SHOWN_PROBLEMS);
        if more > 0 {
            writeln!(f, "and {more} more; `-o json` lists all of them")?;
        }
        Ok(())
    }
}
