//! The sessions that `bellwether login` stores, in one file per server.
//!
//! Invariant: a file's name is derived from the server's scheme, host, port and path, so a session is never sent to
//! another server.

use std::{
    env,
    fs::{self, DirBuilder},
    io::{self, Write},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use model::hexadecimal;
use reqwest::Url;
use sha2::{Digest, Sha256};
use tempfile::NamedTempFile;

use crate::client::SOCKET;

/// The file for one server's session. It may not exist.
pub(crate) struct SessionFile {
    directory: PathBuf,
    name: String,
}

impl SessionFile {
    /// Returns `None` for a Unix socket, which needs no session, and if the user has no home directory.
    pub(crate) fn of(server: &Url) -> Option<Self> {
        let state = state_home()?;
        (server.scheme() != SOCKET).then(|| Self::below(&state, server))
    }

    fn below(state: &Path, server: &Url) -> Self {
        let origin = server.origin().ascii_serialization();
        let base = format!("{origin}{}", server.path().trim_end_matches('/'));
        let name = hexadecimal(&Sha256::digest(base));
        Self { directory: state.join("bellwether/sessions"), name }
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.directory.join(&self.name)
    }

    /// Returns the token. An unreadable file counts as absent, so that commands that need no session still work.
    pub(crate) fn read(&self) -> Option<String> {
        fs::read_to_string(self.path()).ok()
    }

    pub(crate) fn write(&self, token: &str) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
        // A temporary file has the mode 0600 from the start.
        let mut file = NamedTempFile::new_in(&self.directory)?;
        file.write_all(token.as_bytes())?;
        file.persist(self.path())?;
        Ok(())
    }
}

/// Returns the user's directory for state, or `None` without a home directory.
pub(crate) fn state_home() -> Option<PathBuf> {
    // The XDG Base Directory Specification treats a relative path as unset.
    let variable = |name| env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
    variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn session_is_private_and_belongs_to_one_server() {
        let state = tempfile::tempdir().unwrap();
        let file = |url: &str| SessionFile::below(state.path(), &url.parse().unwrap());
        let stored = file("https://a.example/ops");
        stored.write("bw_1").unwrap();

        assert_eq!(fs::metadata(stored.path()).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(file("https://A.example:443/ops/").read().as_deref(), Some("bw_1"));
        for other in [
            "http://a.example/ops",
            "https://b.example/ops",
            "https://a.example:444/ops",
            "https://a.example",
        ] {
            assert_eq!(file(other).read(), None, "{other}");
        }
    }
}
