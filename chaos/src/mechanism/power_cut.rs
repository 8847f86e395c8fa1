//! Simulates a power cut of a file system: unsynced data is lost and nothing more is written.
//!
//! It uses ext4's shutdown ioctl (`EXT4_IOC_SHUTDOWN` in the kernel's `fs/ext4/ext4.h`) without flushing the journal.
//! As in a real power cut, blocks that were written but not synced may or may not survive.

use std::{fs, path::Path};

use anyhow::{Result, ensure};

use super::{Mechanism, SmallFs, run_tool, unavailable_reason};

/// ext4's shutdown ioctl.
pub const POWER_CUT: Mechanism = Mechanism { name: "power cut", probe };

/// Python script that issues `_IOR('X', 125, __u32)` with the flag that skips the journal flush. Safe Rust cannot issue
/// a raw ioctl.
///
/// A sync in progress during the shutdown may report success although its commit was discarded. The script therefore
/// stops the process first, so that it never gets that result. As in a real power cut, every sync result that it did
/// get is true.
const SHUTDOWN: &str = "import fcntl, os, signal, struct, sys
disk = os.open(sys.argv[1], os.O_RDONLY)
for pid in sys.argv[2:]:
    os.kill(int(pid), signal.SIGSTOP)
fcntl.ioctl(disk, 0x8004587d, struct.pack('I', 2))";
const PROBE_FS_BYTES: u64 = 32 << 20;

/// Cuts the power of the file system mounted at `at`, and stops the process that uses it. The caller must kill that
/// process.
///
/// # Errors
///
/// Fails if the script fails.
pub fn cut(at: &Path, process: Option<u32>) -> Result<()> {
    let (at, pid) = (at.to_string_lossy(), process.map(|pid| pid.to_string()));
    let mut words = vec!["-I", "-S", "-c", SHUTDOWN, &at];
    words.extend(pid.as_deref());
    run_tool("python3", &words)
}

fn probe() -> Result<(), String> {
    self_test().map_err(|reason| {
        unavailable_reason(&reason, "loop devices, ext4's shutdown ioctl, and python3")
    })
}

fn self_test() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let at = dir.path().join("disk");
    fs::create_dir(&at)?;
    let mut made = SmallFs::create(&at, PROBE_FS_BYTES)?;
    let synced = fs::File::create(at.join("synced"))?;
    synced.sync_all()?;
    fs::write(at.join("not synced"), "text")?;
    cut(&at, None)?;
    ensure!(fs::write(at.join("after"), "text").is_err(), "the file system is still writable");
    drop(synced);
    made.unmount()?;
    made.mount()?;
    ensure!(at.join("synced").exists(), "synced data was lost");
    let lost = fs::read(at.join("not synced")).unwrap_or_default().is_empty();
    ensure!(lost, "unsynced data survived");
    Ok(())
}
