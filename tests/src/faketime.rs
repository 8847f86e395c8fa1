//! Finds libfaketime, which tests preload to set a node's wall clock.

use std::path::{Path, PathBuf};

/// File name of the thread-safe library.
pub const LIBRARY: &str = "libfaketimeMT.so.1";
/// Directories in which distributions install it.
const DIRECTORIES: [&str; 5] = [
    "/usr/lib/x86_64-linux-gnu/faketime",
    "/usr/lib/aarch64-linux-gnu/faketime",
    "/usr/lib64/faketime",
    "/usr/lib/faketime",
    "/usr/local/lib/faketime",
];

/// Path of the library, if it is installed.
#[must_use]
pub fn library() -> Option<PathBuf> {
    DIRECTORIES.iter().map(|dir| Path::new(dir).join(LIBRARY)).find(|path| path.is_file())
}
