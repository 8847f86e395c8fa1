//! A dedicated ext4 file system on a loop device, which can fill up or lose power without affecting the rest of the
//! machine.
//!
//! Invariant: dropping the value unmounts the file system, even while it is in use. `mount` sets up the loop device to
//! be released with the mount.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use rustix::{
    fs::{FallocateFlags, fallocate, statvfs},
    io::Errno,
};

use super::{Mechanism, run_tool, unavailable_reason};

/// Loop devices and ext4.
pub const SMALL_FS: Mechanism = Mechanism { name: "loop-mounted file system", probe };

const PROBE_FS_BYTES: u64 = 32 << 20;
/// Allocation unit of the file system.
const BLOCK: u64 = 4 << 10;

/// A loop-mounted ext4 file system.
#[derive(Debug)]
pub struct SmallFs {
    image: PathBuf,
    at: PathBuf,
    mounted: bool,
}

impl SmallFs {
    /// Creates a file system of `bytes` and mounts it at `at`. Its sparse image file is next to that directory.
    ///
    /// # Errors
    ///
    /// Fails if `mkfs.ext4` or `mount` fails.
    pub fn create(at: &Path, bytes: u64) -> Result<Self> {
        let image = at.with_extension("ext4");
        fs::File::create(&image)?.set_len(bytes)?;
        // Reserve no blocks for root, because the node may run as root.
        let image_name = image.to_string_lossy();
        run_tool("mkfs.ext4", &["-q", "-F", "-m", "0", &image_name])?;
        let mut made = Self { image, at: at.to_owned(), mounted: false };
        made.mount()?;
        Ok(made)
    }

    /// Returns the mount point.
    #[must_use]
    pub fn at(&self) -> &Path {
        &self.at
    }

    /// Mounts the file system, which replays its journal.
    ///
    /// # Errors
    ///
    /// Fails if `mount` fails.
    pub fn mount(&mut self) -> Result<()> {
        ensure!(!self.mounted, "{} is mounted already", self.at.display());
        if is_held(&self.image) {
            self.replace()?;
        }
        let (image, at) = (self.image.to_string_lossy(), self.at.to_string_lossy());
        run_tool("mount", &["-t", "ext4", "-o", "loop,noatime", &image, &at])?;
        self.mounted = true;
        Ok(())
    }

    /// Unmounts the file system, which must not be in use.
    ///
    /// # Errors
    ///
    /// Fails if `umount` fails.
    pub fn unmount(&mut self) -> Result<()> {
        run_tool("umount", &[&self.at.to_string_lossy()])?;
        self.mounted = false;
        Ok(())
    }

    /// Replaces the image with a copy. While something still holds the old image (such as a mount namespace created in
    /// the meantime), mounting it would return the file system that is cached in memory.
    fn replace(&self) -> Result<()> {
        let copy = self.image.with_extension("copy");
        run_tool(
            "cp",
            &["--sparse=always", &self.image.to_string_lossy(), &copy.to_string_lossy()],
        )?;
        Ok(fs::rename(copy, &self.image)?)
    }
}

impl Drop for SmallFs {
    fn drop(&mut self) {
        if self.mounted {
            // Lazy unmount: open files stay valid, but the mount point disappears.
            let _ = run_tool("umount", &["-l", &self.at.to_string_lossy()]);
        }
        let _ = fs::remove_file(&self.image);
    }
}

/// A file that uses up the disk space. Dropping it frees the space.
#[derive(Debug)]
pub struct Filler {
    path: PathBuf,
    file: fs::File,
}

impl Filler {
    /// Fills the file system at `at`, leaving `left` bytes free.
    ///
    /// # Errors
    ///
    /// Returns any I/O error other than `ENOSPC`.
    pub fn fill(at: &Path, left: u64) -> Result<Self> {
        let path = at.join("filler");
        let file = fs::File::create(&path)?;
        let filler = Self { path, file };
        filler.fill_again(left)?;
        Ok(filler)
    }

    /// Also uses up any space that was freed since the last fill.
    ///
    /// # Errors
    ///
    /// Returns any I/O error other than `ENOSPC`.
    pub fn fill_again(&self, left: u64) -> Result<()> {
        let (mut taken, mut piece) = (self.file.metadata()?.len(), u64::MAX);
        while piece >= BLOCK {
            piece = piece.min(free_bytes(&self.path)?.saturating_sub(left)) / BLOCK * BLOCK;
            if piece == 0 {
                break;
            }
            match fallocate(&self.file, FallocateFlags::empty(), taken, piece) {
                Ok(()) => taken += piece,
                // The file's own extent tables also need space.
                Err(Errno::NOSPC) => piece /= 2,
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}

impl Drop for Filler {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

/// Returns the available bytes of the file system that contains `at`.
///
/// # Errors
///
/// Returns the I/O error.
pub fn free_bytes(at: &Path) -> Result<u64> {
    let found = statvfs(at)?;
    Ok(found.f_bavail * found.f_frsize)
}

/// Returns true if a loop device is still backed by the image.
fn is_held(image: &Path) -> bool {
    let Ok(devices) = fs::read_dir("/sys/block") else { return false };
    devices.flatten().any(|device| {
        let file = fs::read_to_string(device.path().join("loop/backing_file"));
        file.is_ok_and(|file| Path::new(file.trim_end()) == image)
    })
}

fn probe() -> Result<(), String> {
    self_test().map_err(|reason| unavailable_reason(&reason, "loop devices, mkfs.ext4 and mount"))
}

fn self_test() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let at = dir.path().join("disk");
    fs::create_dir(&at)?;
    let made = SmallFs::create(&at, PROBE_FS_BYTES)?;
    fs::write(made.at().join("file"), "text").context("cannot write to the mounted file system")
}
