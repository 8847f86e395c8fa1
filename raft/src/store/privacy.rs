//! Keeps the data directory to its owner: declarations in it have passwords and tokens.
//!
//! Invariant: the directory and the store in it are entered by their owner alone, and so are the files, because
//! backups keep a file's mode and leave that of the directory behind.
//!
//! RocksDB makes its files readable for everybody, and cannot be told otherwise. The process's umask would hold for
//! event files, too, which others may be meant to read. So the directory says it, by its default access list.

use std::{
    fs::{self, DirBuilder, File, OpenOptions, Permissions},
    io::{self, Write as _},
    os::unix::fs::{
        DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _,
    },
    path::Path,
};

use rustix::{
    fs::{OFlags, XattrFlags, setxattr},
    process::geteuid,
};
use tracing::{info, warn};
use uuid::Uuid;

/// What group and others may do.
const OTHERS: u32 = 0o077;
/// Of a directory in which everybody has files.
const STICKY: u32 = 0o1000;
/// The files of a data directory that are the node's, whoever else has some there.
const OURS: [&str; 4] = ["CLUSTER", "JOIN", "LOCK", "SYNCED"];
/// Below it: logs and state.
pub(crate) const STORE: &str = "raft";
/// Below it, too: samples.
pub const HISTORY: &str = "history";

/// For files that are opened where others could have put a link or a pipe.
pub(crate) fn as_it_is() -> i32 {
    (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed()
}

/// Makes a directory for its owner alone. One that is there is left as it is.
///
/// # Errors
/// It cannot be made, or something else is there.
pub fn make_private(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory.parent().unwrap_or(directory))?;
    match DirBuilder::new().mode(0o700).create(directory) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && directory.is_dir() => Ok(()),
        made => made.map(|()| pass_on(directory)),
    }
}

/// Puts a file in the place of another: a crash leaves that one or this.
///
/// # Errors
/// It cannot be written.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<File> {
    // A name of its own: what stands beside the file may be somebody else's.
    let fresh = path.with_extension(format!("{}.new", Uuid::new_v4().simple()));
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&fresh)?;
    let written = file.write_all(bytes).and_then(|()| file.sync_all());
    if let Err(error) = written.and_then(|()| fs::rename(&fresh, path)) {
        let _ = fs::remove_file(&fresh);
        return Err(error);
    }
    File::open(path.parent().unwrap_or(Path::new(".")))?.sync_all()?;
    Ok(file)
}

/// Closes a data directory that other users of the machine can read, and says so. Where that is refused, as on a
/// volume that belongs to somebody else, what is secret in it is closed all the same.
pub(crate) fn close(directory: &Path) {
    let place = directory.display();
    let whole = refuse_shared(directory).and_then(|()| narrow_directory(directory));
    let is_ours = |name: &str| whole.is_ok() || OURS.contains(&name);
    let stores = [STORE, HISTORY].map(|name| directory.join(name));
    let below = stores
        .iter()
        .filter(|store| store.is_dir())
        .flat_map(|store| [narrow_directory(store), narrow_files(store, |_| true)]);
    let parts: Vec<_> = [narrow_files(directory, is_ours)].into_iter().chain(below).collect();
    let was_open = whole.as_ref().is_ok_and(|changed| *changed);
    let changed = was_open || parts.iter().flatten().any(|changed| *changed);
    if let Some(error) = parts.iter().find_map(|part| part.as_ref().err()) {
        warn!(%place, %error, "other users of this machine may be able to read data_dir; make the node's user its owner");
    } else if let Err(error) = whole {
        warn!(%place, %error, "data_dir stays open to other users of this machine; its store is closed to them");
    } else if changed {
        info!(
            %place,
            "data_dir was open to other users of this machine, and is closed now; event files that others read \
             belong elsewhere: set `path` of the file sink"
        );
    }
}

/// Closing a directory that others live in, such as /tmp, would lock them out.
fn refuse_shared(directory: &Path) -> io::Result<()> {
    let found = fs::metadata(directory)?;
    let known = [0, found.uid(), geteuid().as_raw()];
    let mut is_shared =
        found.mode() & STICKY != 0 || fs::canonicalize(directory)?.parent().is_none();
    for entry in fs::read_dir(directory)? {
        is_shared |= entry?.metadata().is_ok_and(|entry| !known.contains(&entry.uid()));
    }
    if is_shared {
        return Err(io::Error::other(
            "other users have files there; give the node a directory of its own",
        ));
    }
    Ok(())
}

/// Takes group and others their rights. Says whether they had any.
fn narrow_directory(directory: &Path) -> io::Result<bool> {
    let mode = fs::metadata(directory)?.mode();
    if mode & OTHERS != 0 {
        fs::set_permissions(directory, Permissions::from_mode(mode & 0o7777 & !OTHERS))?;
    }
    pass_on(directory);
    Ok(mode & OTHERS != 0)
}

/// The same of the files in a directory.
fn narrow_files(directory: &Path, is_ours: impl Fn(&str) -> bool) -> io::Result<bool> {
    let mut changed = false;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_name().to_str().is_some_and(&is_ours) {
            changed |= narrow_file(&entry)?;
        }
    }
    Ok(changed)
}

fn narrow_file(entry: &fs::DirEntry) -> io::Result<bool> {
    let is_open = |found: &fs::Metadata| found.is_file() && found.mode() & OTHERS != 0;
    if !is_open(&entry.metadata()?) {
        return Ok(false);
    }
    // By what was opened: a name can be made to mean another file meanwhile.
    let file = OpenOptions::new().read(true).custom_flags(as_it_is()).open(entry.path())?;
    let found = file.metadata()?;
    if is_open(&found) {
        file.set_permissions(Permissions::from_mode(found.mode() & 0o7777 & !OTHERS))?;
    }
    Ok(true)
}

/// Has what is made in a directory from now on be its owner's alone, whatever mode it is made with: acl(5). A file
/// system without such lists leaves it at the directory's own mode.
fn pass_on(directory: &Path) {
    const VERSION: u32 = 2;
    const OWNER: (u16, u16) = (0x01, 7);
    const GROUP: (u16, u16) = (0x04, 0);
    const OTHER: (u16, u16) = (0x20, 0);
    let entry = |(tag, rights): (u16, u16)| {
        let [tag, rights] = [tag, rights].map(u16::to_le_bytes);
        [tag.as_slice(), &rights, &u32::MAX.to_le_bytes()].concat()
    };
    let list = [VERSION.to_le_bytes().to_vec(), entry(OWNER), entry(GROUP), entry(OTHER)].concat();
    let _ = setxattr(directory, "system.posix_acl_default", &list, XattrFlags::empty());
}

#[cfg(test)]
mod tests {
    use std::{os::unix::fs::symlink, path::PathBuf};

    use super::*;
    use crate::store::disk::{Batch, Disk as _, RocksDisk, Space, Write};

    fn mode(path: &Path) -> u32 {
        fs::symlink_metadata(path).unwrap().mode() & 0o777
    }

    fn open_up(path: &Path, mode: u32) {
        fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }

    /// A data directory as the release made it: everybody can read it.
    fn released(parent: &Path) -> PathBuf {
        let directory = parent.join("data");
        fs::create_dir_all(directory.join(STORE)).unwrap();
        for name in ["CLUSTER", "events.jsonl", "raft/000004.sst"] {
            fs::write(directory.join(name), name).unwrap();
            open_up(&directory.join(name), 0o644);
        }
        open_up(&directory.join(STORE), 0o755);
        open_up(&directory, 0o755);
        directory
    }

    #[test]
    fn what_others_could_read_is_closed_and_what_a_link_leads_to_is_left() {
        let parent = tempfile::tempdir().unwrap();
        let directory = released(parent.path());
        let elsewhere = parent.path().join("elsewhere");
        fs::write(&elsewhere, "").unwrap();
        open_up(&elsewhere, 0o644);
        symlink(&elsewhere, directory.join("link")).unwrap();
        close(&directory);
        assert_eq!([mode(&directory), mode(&directory.join(STORE))], [0o700; 2]);
        for name in ["CLUSTER", "events.jsonl", "raft/000004.sst"] {
            assert_eq!(mode(&directory.join(name)), 0o600, "{name}");
        }
        assert_eq!(mode(&elsewhere), 0o644);
    }

    #[test]
    fn a_directory_that_others_have_files_in_stays_open_and_its_store_does_not() {
        let parent = tempfile::tempdir().unwrap();
        let directory = released(parent.path());
        open_up(&directory, 0o1777);
        close(&directory);
        assert_eq!(fs::metadata(&directory).unwrap().mode() & 0o7777, 0o1777);
        assert_eq!(
            [mode(&directory.join(STORE)), mode(&directory.join("CLUSTER"))],
            [0o700, 0o600]
        );
        assert_eq!(mode(&directory.join("events.jsonl")), 0o644);
    }

    #[test]
    fn what_the_store_writes_later_is_its_owners_alone() {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("a/b");
        make_private(&directory).unwrap();
        assert_eq!(mode(&directory), 0o700);
        assert_ne!(mode(&parent.path().join("a")), 0o700, "only what was asked for");
        let disk = RocksDisk::open(&directory).unwrap();
        disk.write(&Batch(vec![Write::Put(Space::State, b"key".to_vec(), b"value".to_vec())]))
            .unwrap();
        disk.sync().unwrap();
        let probe = directory.join("probe");
        fs::write(&probe, "").unwrap();
        if mode(&probe) != 0o600 {
            let _ = writeln!(io::stderr(), "skipped: what_the_store_writes: no access lists here");
            return;
        }
        for entry in fs::read_dir(&directory).unwrap() {
            let path = entry.unwrap().path();
            assert_eq!(mode(&path), 0o600, "{}", path.display());
        }
    }

    #[test]
    fn a_file_is_replaced_without_touching_what_stands_beside_it() {
        let directory = tempfile::tempdir().unwrap();
        let [path, beside] = ["CLUSTER", "CLUSTER.new"].map(|name| directory.path().join(name));
        fs::write(&beside, "somebody else's").unwrap();
        for text in ["one", "two"] {
            replace(&path, text.as_bytes()).unwrap();
            assert_eq!(fs::read_to_string(&path).unwrap(), text);
        }
        assert_eq!(fs::read_to_string(&beside).unwrap(), "somebody else's");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2);
        assert_eq!(mode(&path), 0o600);
    }
}
