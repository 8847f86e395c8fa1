//! One error or warning in a document.

/// One error or warning in a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The location, as an RFC 6901 JSON pointer.
    pub pointer: String,
    /// The problem and the allowed values.
    pub detail: String,
    /// Set if a program reacts to this kind of problem.
    pub code: Option<ProblemCode>,
}

impl Problem {
    /// Creates a problem without a code.
    #[must_use]
    pub fn new(pointer: String, detail: String) -> Self {
        Self { pointer, detail, code: None }
    }
}

/// A kind of problem to which a program reacts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProblemCode {
    /// The key takes a string, and has a value of another type.
    ExpectedString,
    /// A file or directory is missing or inaccessible on this machine.
    UnreadableFile,
    /// No secret has this name, but one has a similar name.
    MisspelledSecret,
    /// The file contains no document.
    EmptyFile,
}

impl ProblemCode {
    const ALL: [Self; 4] =
        [Self::ExpectedString, Self::UnreadableFile, Self::MisspelledSecret, Self::EmptyFile];

    /// Returns the name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ExpectedString => "expected_string",
            Self::UnreadableFile => "unreadable_file",
            Self::MisspelledSecret => "misspelled_secret",
            Self::EmptyFile => "empty_file",
        }
    }

    /// Returns `None` for the code of a later version.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|code| code.as_str() == name)
    }
}

/// A [`Problem`] whose location is not known yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidValue {
    /// See [`Problem::detail`].
    pub detail: String,
    /// See [`Problem::code`].
    pub code: Option<ProblemCode>,
}

impl InvalidValue {
    /// Creates an error with a code.
    #[must_use]
    pub fn new(code: ProblemCode, detail: String) -> Self {
        Self { detail, code: Some(code) }
    }

    /// Returns the problem at a JSON pointer.
    #[must_use]
    pub fn at(self, pointer: impl Into<String>) -> Problem {
        Problem { pointer: pointer.into(), detail: self.detail, code: self.code }
    }
}

impl From<String> for InvalidValue {
    fn from(detail: String) -> Self {
        Self { detail, code: None }
    }
}
