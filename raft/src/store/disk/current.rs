//! Validates RocksDB's `CURRENT` file before the database is opened.
//!
//! Invariant: a `CURRENT` that names no existing manifest is reported as corruption. RocksDB would report a missing
//! file, which suggests the wrong remedy.

use std::{fs, io, path::Path};

const CURRENT: &str = "CURRENT";

/// Checks the `CURRENT` file of a closed database. A new directory has none.
pub(super) fn check(directory: &Path) -> io::Result<()> {
    let current = directory.join(CURRENT);
    let named = match fs::read(&current) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        named => named?,
    };
    let name = String::from_utf8_lossy(&named);
    let manifest = name.strip_suffix('\n').filter(|name| name.starts_with("MANIFEST-"));
    if manifest.is_some_and(|manifest| directory.join(manifest).is_file()) {
        return Ok(());
    }
    let what = format!(
        "{} names {:?}, which is not an existing manifest",
        current.display(),
        name.trim_end()
    );
    Err(io::Error::new(io::ErrorKind::InvalidData, what))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::disk::RocksDisk;

    #[test]
    fn any_flipped_bit_in_current_is_an_error_that_names_the_file() {
        let directory = tempfile::tempdir().unwrap();
        drop(RocksDisk::open(directory.path()).unwrap());
        let current = directory.path().join(CURRENT);
        let intact = fs::read(&current).unwrap();
        for bit in 0..intact.len() * 8 {
            let mut bytes = intact.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            fs::write(&current, &bytes).unwrap();
            let rejected = RocksDisk::open(directory.path()).err().unwrap();
            assert_eq!(rejected.kind(), io::ErrorKind::InvalidData, "bit {bit}: {rejected}");
            assert!(rejected.to_string().contains("CURRENT names"), "bit {bit}: {rejected}");
        }
        fs::write(&current, &intact).unwrap();
        assert!(RocksDisk::open(directory.path()).is_ok());
    }

    #[test]
    fn a_new_directory_needs_no_current_file() {
        check(tempfile::tempdir().unwrap().path()).unwrap();
    }
}
