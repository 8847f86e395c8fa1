//! The property that the fuzz target `import` checks.

use model::Kinds;

use crate::{blackbox, gatus, kuma, output::problems, parse};

/// Asserts that any input is rejected, or converted to a valid configuration.
///
/// # Panics
/// If the configuration is invalid.
pub fn import(bytes: &[u8], kinds: Kinds) {
    let Ok(files) = parse(bytes).map(|file| [file]) else { return };
    let all = [
        gatus::convert(&files, &|_| None),
        blackbox::convert(&files, Vec::new(), &|_| Ok(Vec::new())),
        kuma::convert_backup(bytes, kinds),
        kuma::convert_database(&files[0], kinds),
    ];
    for conversion in all.into_iter().flatten() {
        let Ok(report) = conversion.finish(kinds, &|_, _| Err("not stored".to_owned())) else {
            continue;
        };
        let found = problems(&report.configuration, kinds);
        assert!(found.is_empty(), "{found:?} in:\n{}", report.configuration);
    }
}
