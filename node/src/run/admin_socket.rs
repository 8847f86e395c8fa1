//! The Unix socket with admin rights for root and the node's user, who can read the store anyway. It is used to create
//! the first token and to recover from a lockout.

use std::{
    fs, io,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use tokio::net::UnixListener;
use tracing::warn;

/// The socket's name in the data directory.
const NAME: &str = "api.sock";

/// Returns the absolute path of the socket.
pub(super) fn path(data_dir: &Path) -> PathBuf {
    std::path::absolute(data_dir).unwrap_or_else(|_| data_dir.to_owned()).join(NAME)
}

/// Binds the socket. On failure, logs a warning and returns `None`; the node runs without it.
pub(super) fn listen(data_dir: &Path) -> Option<UnixListener> {
    let path = path(data_dir);
    let listening = raft::make_private(data_dir).and_then(|()| bind(&path));
    let log_failure = |error: &io::Error| {
        warn!(path = %path.display(), %error, "cannot listen on the admin socket; `bellwether token` needs it to create the first token");
    };
    listening.inspect_err(log_failure).ok()
}

/// Replaces a socket left by an earlier process. That is safe, because only one process can own the store.
fn bind(path: &Path) -> io::Result<UnixListener> {
    if let Err(error) = fs::remove_file(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        return Err(error);
    }
    let listener = UnixListener::bind(path)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o600))?;
    Ok(listener)
}
