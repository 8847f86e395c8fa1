//! Sink errors, grouped by how to recover from them.

use std::{
    io::{Error, ErrorKind},
    path::{Path, PathBuf},
};

use client::error::own_fault;
use model::attempt::Attempt;

/// The reason that a sink operation failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SinkError {
    /// Nothing was acknowledged. Wait, read the sink's tail, and resend from there.
    #[error("{location} is not accepting events: {problem}; {remedy}")]
    Unavailable {
        /// The file or address.
        location: String,
        /// The problem.
        problem: String,
        /// The fix, for the operator.
        remedy: &'static str,
    },
    /// Like [`Self::Unavailable`], through a fault of this node that says nothing about the sink.
    #[error("cannot reach {location}: {problem}; {remedy}")]
    OwnSide {
        /// The address.
        location: String,
        /// The problem.
        problem: String,
        /// The fix, for the operator.
        remedy: &'static str,
    },
    /// The sink is misconfigured; retrying alone does not help.
    #[error("{location} cannot be a sink: {problem}; {remedy}")]
    Misconfigured {
        /// The address or topic.
        location: String,
        /// The problem.
        problem: String,
        /// The fix, for the operator.
        remedy: &'static str,
    },
    /// Another sink writes to this path. A retry succeeds once that sink has stopped.
    #[error("{0} is written by another sink or process; give each sink a path of its own")]
    InUse(PathBuf),
    /// The file was not written by a sink and is left untouched.
    #[error(
        "{0} contains something other than events; choose another path for the sink, or move it away"
    )]
    NotEvents(PathBuf),
    /// An auxiliary file of the sink belongs to another program and is left untouched.
    #[error("{0} was not created by a sink; choose another path for the sink, or move it away")]
    ForeignFile(PathBuf),
    /// The path is an untrusted symlink, whose creator would control which file is written.
    #[error(
        "{0} is a symlink created by another user in a directory that others can write to; set the sink's path \
         to the file itself"
    )]
    UntrustedSymlink(PathBuf),
    /// The sink is closed permanently.
    #[error("sink {0} is closed")]
    Closed(String),
}

impl From<client::tls::TlsFilesError> for SinkError {
    fn from(error: client::tls::TlsFilesError) -> Self {
        Self::Misconfigured {
            location: error.location,
            problem: error.problem,
            remedy: error.remedy,
        }
    }
}

impl SinkError {
    /// Creates the error for a failed connection. `remedy` applies unless this node is at fault.
    #[must_use]
    pub fn of(attempt: Attempt, location: String, problem: String, remedy: &'static str) -> Self {
        match own_fault(attempt) {
            Some(remedy) => Self::OwnSide { location, problem, remedy },
            None => Self::Unavailable { location, problem, remedy },
        }
    }

    /// Converts a file error, with a remedy that depends on its kind.
    #[must_use]
    pub fn io(path: &Path, error: &Error) -> Self {
        let location = path.display().to_string();
        Self::Unavailable { location, problem: error.to_string(), remedy: remedy(error.kind()) }
    }
}

fn remedy(kind: ErrorKind) -> &'static str {
    match kind {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge => {
            "free space there, or choose another path for the sink"
        }
        ErrorKind::PermissionDenied => "let the node's user write the file and its directory",
        ErrorKind::ReadOnlyFilesystem => "mount the file system read-write",
        ErrorKind::NotFound | ErrorKind::NotADirectory => "create the directory",
        _ => "check the disk; retrying automatically",
    }
}

#[cfg(test)]
mod tests {
    use model::{
        Miss,
        attempt::{Cause, Phase},
    };

    use super::*;

    #[test]
    fn only_a_failure_of_the_sink_names_its_remedy() {
        let message = |attempt| {
            SinkError::of(attempt, "db:5432".into(), "failed".into(), "start it").to_string()
        };
        assert!(message(Attempt::new(Phase::Connecting, Cause::Refused)).ends_with("start it"));
        assert_eq!(
            message(Attempt::missed(Miss::NoRoute)),
            "cannot reach db:5432: failed; the fault is on Bellwether's side: check its routes"
        );
    }
}
