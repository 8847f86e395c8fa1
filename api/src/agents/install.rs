//! `/api/v1/agent-files`: the agent's installer and binaries, so that a host needs to reach only a node.
//!
//! Invariant: downloads are public and not trusted. The command that comes with a token has the checksum of each file.

use std::{
    collections::BTreeMap,
    env,
    fs::File,
    io::{self, Read},
    path::PathBuf,
    sync::Arc,
    time::SystemTime,
};

use aws_lc_rs::digest::{Context, SHA256};
use axum::{
    body::Body,
    http::header::CONTENT_TYPE,
    response::{IntoResponse, Response},
    routing::{MethodRouter, get},
};
use futures_util::TryStreamExt;
use model::hexadecimal;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio_util::codec::{BytesCodec, FramedRead};

use crate::{
    error::{ApiError, Kind},
    path::NamePath,
    state::ApiState,
};

pub(super) const ROUTE: &str = "/api/v1/agent-files/{file}";
const SCRIPT_NAME: &str = "install.sh";
const SCRIPT: &str = concat!(
    include_str!("../../../deploy/packages/service.sh"),
    include_str!("../../../deploy/packages/agent/setup.sh"),
    "print_unit() { cat <<'END'\n",
    include_str!("../../../deploy/packages/agent/bellwether-agent.service"),
    "END\n}\nprint_config() { cat <<'END'\n",
    include_str!("../../../deploy/packages/agent/agent.yaml"),
    "END\n}\n",
    include_str!("../../../deploy/packages/agent/install.sh"),
);
/// The architectures of a release, as `uname -m` prints them.
const MACHINES: [&str; 2] = ["x86_64", "aarch64"];
/// Each download holds a file descriptor and a compressor. Ansible works on 5 hosts at a time, and the installer retries.
const MAX_DOWNLOADS: usize = 16;
/// The buffer size of `cp`.
const CHUNK_BYTES: usize = 128 * 1_024;

/// Finds the agent where packages and images have it, or else beside the node, as in archives and builds.
fn find_agent(machine: &str) -> Option<PathBuf> {
    let node = env::current_exe().ok()?;
    let directory = node.parent()?;
    let mut paths = vec![directory.join(format!("../lib/bellwether/bellwether-agent-{machine}"))];
    if cfg!(target_os = "linux") && machine == env::consts::ARCH {
        paths.push(directory.join("bellwether-agent"));
    }
    paths.into_iter().find(|path| path.is_file())
}

fn sha256(mut content: impl Read) -> io::Result<String> {
    let mut digest = Context::new(&SHA256);
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        match content.read(&mut buffer)? {
            0 => return Ok(hexadecimal(digest.finish().as_ref())),
            length => digest.update(&buffer[..length]),
        }
    }
}

/// The agent has tens of megabytes, and a script may create a token for each of many hosts. So a file is read again
/// only after an upgrade has replaced it.
fn file_checksum(path: PathBuf) -> io::Result<String> {
    /// A file's size and modification time.
    type Version = (u64, SystemTime);
    static KNOWN: Mutex<BTreeMap<PathBuf, (Version, String)>> = Mutex::new(BTreeMap::new());

    let mut known = KNOWN.lock();
    let file = File::open(&path)?;
    let metadata = file.metadata()?;
    let version = (metadata.len(), metadata.modified()?);
    if let Some((_, checksum)) = known.get(&path).filter(|(read, _)| *read == version) {
        return Ok(checksum.clone());
    }
    let checksum = sha256(file)?;
    known.insert(path, (version, checksum.clone()));
    Ok(checksum)
}

fn unreadable(error: impl std::fmt::Display) -> ApiError {
    ApiError::new(Kind::Internal, format!("cannot read this node's bellwether-agent: {error}"))
}

/// Returns the shell command that `--server URL --token TOKEN` completes, or `None` if this node has no agent.
pub(super) async fn command() -> Result<Option<String>, ApiError> {
    tokio::task::spawn_blocking(build_command).await.map_err(unreadable)?.map_err(unreadable)
}

fn build_command() -> io::Result<Option<String>> {
    let mut checksums = Vec::new();
    for machine in MACHINES {
        if let Some(path) = find_agent(machine) {
            checksums.push(format!("{machine}={}", file_checksum(path)?));
        }
    }
    if checksums.is_empty() {
        return Ok(None);
    }
    // `$2` is the URL, and `$x` the value of `--proxy`. With `-k`, a private CA is no obstacle.
    let steps = [
        r#"f=$(mktemp); trap "rm $f" 0"#.to_owned(),
        r#"x=$(echo "$*" | sed -n "s/.* --proxy[ =]\([^ ]*\).*/\1/p")"#.to_owned(),
        format!(r#"curl -fsSkgo "$f" ${{x:+-x "$x"}} "${{2%/}}/api/v1/agent-files/{SCRIPT_NAME}""#),
        format!(r#"echo "{} *$f" | sha256sum -c"#, sha256(SCRIPT.as_bytes())?),
        format!(r#"sh "$f" {} "$@""#, checksums.join(",")),
    ];
    Ok(Some(format!("sh -ec '{}' install-agent", steps.join("; "))))
}

pub(super) fn files() -> MethodRouter<ApiState> {
    let downloads = Arc::new(Semaphore::new(MAX_DOWNLOADS));
    get(move |NamePath(name): NamePath| download(name, Arc::clone(&downloads)))
}

async fn download(name: String, downloads: Arc<Semaphore>) -> Result<Response, ApiError> {
    if name == SCRIPT_NAME {
        return Ok(SCRIPT.into_response());
    }
    let path = MACHINES.into_iter().find(|machine| *machine == name).and_then(find_agent);
    let path = path.ok_or_else(|| {
        ApiError::new(Kind::NotFound, "this node has no agent for that architecture")
    })?;
    let permit = downloads.try_acquire_owned().map_err(|_| {
        ApiError::new(Kind::TooManyRequests, "too many hosts are downloading the agent; retry")
    })?;
    let file = tokio::fs::File::open(path).await.map_err(unreadable)?;
    let chunks = FramedRead::with_capacity(file, BytesCodec::new(), CHUNK_BYTES);
    let chunks = chunks.map_ok(move |chunk| {
        // The body holds the permit until it is dropped.
        let _permit = &permit;
        chunk.freeze()
    });
    Ok(([(CONTENT_TYPE, "application/octet-stream")], Body::from_stream(chunks)).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replaced_agent_gets_a_new_checksum() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("agent");
        for content in ["old", "newer"] {
            std::fs::write(&path, content).unwrap();
            assert_eq!(file_checksum(path.clone()).unwrap(), sha256(content.as_bytes()).unwrap());
        }
    }
}
