//! Silent disk corruption: a flipped bit, a truncated or zeroed tail, or appended garbage.
//!
//! Invariant: only the files of a stopped node are corrupted. They are either a copy, or belong to one node of a
//! cluster, which is replaced afterwards.

use std::{
    fs,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use rand::{Rng, RngExt};

/// One corruption of one file, whose path is relative to the root of the copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Corruption {
    /// No corruption. A control case, in which the comparison must find no difference.
    Nothing,
    /// A bit flips.
    Flip {
        /// The file.
        file: PathBuf,
        /// Offset of the byte.
        byte: u64,
        /// The bit, from 0 to 7.
        bit: u8,
    },
    /// The file is truncated.
    Truncate {
        /// The file.
        file: PathBuf,
        /// Number of bytes to remove, up to the whole file.
        bytes: u64,
    },
    /// The tail reads as zeros, like blocks that were allocated but never written.
    Zeros {
        /// The file.
        file: PathBuf,
        /// Offset of the first zeroed byte.
        from: u64,
    },
    /// Garbage is appended.
    Garbage {
        /// The file.
        file: PathBuf,
        /// The bytes to append.
        bytes: Vec<u8>,
    },
}

impl Corruption {
    /// Chooses a random bit of a file to flip.
    ///
    /// # Errors
    ///
    /// Fails if the file is empty or its size cannot be read.
    pub(crate) fn random_bit_flip(
        root: &Path,
        file: PathBuf,
        random: &mut impl Rng,
    ) -> Result<Self> {
        let len = fs::metadata(root.join(&file))?.len();
        ensure!(len > 0, "{} is empty", file.display());
        Ok(Self::Flip { file, byte: random.random_range(0..len), bit: random.random_range(0..8) })
    }

    /// Applies the corruption to the files under `root`.
    ///
    /// # Errors
    ///
    /// Returns the I/O error.
    pub(crate) fn apply(&self, root: &Path) -> Result<()> {
        match self {
            Self::Nothing => Ok(()),
            Self::Flip { file, byte, bit } => flip(&root.join(file), *byte, *bit),
            Self::Truncate { file, bytes } => {
                let file = fs::File::options().write(true).open(root.join(file))?;
                Ok(file.set_len(file.metadata()?.len().saturating_sub(*bytes))?)
            }
            Self::Zeros { file, from } => {
                let file = fs::File::options().write(true).open(root.join(file))?;
                let len = file.metadata()?.len();
                file.set_len(*from.min(&len))?;
                Ok(file.set_len(len)?)
            }
            Self::Garbage { file, bytes } => {
                let file = fs::File::options().write(true).open(root.join(file))?;
                Ok(file.write_all_at(bytes, file.metadata()?.len())?)
            }
        }
    }

    /// Returns the affected file, if any.
    #[must_use]
    pub(crate) fn file(&self) -> Option<&Path> {
        match self {
            Self::Nothing => None,
            Self::Flip { file, .. }
            | Self::Truncate { file, .. }
            | Self::Zeros { file, .. }
            | Self::Garbage { file, .. } => Some(file),
        }
    }
}

impl std::fmt::Display for Corruption {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Nothing => write!(f, "no corruption"),
            Self::Flip { file, byte, bit } => {
                write!(f, "{}: bit {bit} of byte {byte} flipped", file.display())
            }
            Self::Truncate { file, bytes } => {
                write!(f, "{}: truncated by {bytes} bytes", file.display())
            }
            Self::Zeros { file, from } => {
                write!(f, "{}: zeroed from byte {from}", file.display())
            }
            Self::Garbage { file, bytes } => {
                write!(f, "{}: {} bytes of garbage appended", file.display(), bytes.len())
            }
        }
    }
}

/// Recursively copies a directory's contents into an existing directory.
///
/// # Errors
///
/// Returns the I/O error.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            fs::create_dir_all(&target)?;
            copy(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

/// Returns the sorted relative paths of all files under a directory.
///
/// # Errors
///
/// Returns the I/O error.
pub(crate) fn files(root: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    walk(root, root, &mut found)?;
    found.sort();
    Ok(found)
}

fn walk(root: &Path, directory: &Path, found: &mut Vec<PathBuf>) -> Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            walk(root, &path, found)?;
        } else {
            found.push(path.strip_prefix(root)?.to_owned());
        }
    }
    Ok(())
}

fn flip(path: &Path, byte: u64, bit: u8) -> Result<()> {
    let file = fs::File::options().read(true).write(true).open(path);
    let file = file.with_context(|| format!("cannot open {}", path.display()))?;
    let mut found = [0];
    file.read_exact_at(&mut found, byte)?;
    Ok(file.write_all_at(&[found[0] ^ (1 << bit)], byte)?)
}

#[cfg(test)]
mod tests {
    use rand::{SeedableRng, rngs::StdRng};

    use super::*;

    #[test]
    fn corruption_affects_only_the_copy() {
        let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        fs::create_dir(from.path().join("raft")).unwrap();
        let file = PathBuf::from("raft/000004.log");
        let original = from.path().join(&file);
        fs::write(&original, "0123456789").unwrap();
        copy(from.path(), to.path()).unwrap();
        for (corruption, left) in [
            (Corruption::Nothing, "0123456789"),
            (Corruption::Flip { file: file.clone(), byte: 1, bit: 0 }, "0023456789"),
            (Corruption::Truncate { file: file.clone(), bytes: 7 }, "002"),
            (Corruption::Garbage { file: file.clone(), bytes: b"xy".to_vec() }, "002xy"),
            (Corruption::Zeros { file: file.clone(), from: 3 }, "002\0\0"),
            (Corruption::Truncate { file: file.clone(), bytes: 70 }, ""),
        ] {
            corruption.apply(to.path()).unwrap();
            assert_eq!(fs::read_to_string(to.path().join(&file)).unwrap(), left, "{corruption}");
        }
        assert_eq!(fs::read(&original).unwrap(), b"0123456789");
        assert_eq!(files(from.path()).unwrap(), [file]);
    }

    #[test]
    fn random_bit_is_within_the_file() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("a"), "abc").unwrap();
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..100 {
            let corruption =
                Corruption::random_bit_flip(root.path(), "a".into(), &mut random).unwrap();
            assert!(
                matches!(corruption, Corruption::Flip { byte: 0..3, bit: 0..8, .. }),
                "{corruption}"
            );
        }
    }
}
