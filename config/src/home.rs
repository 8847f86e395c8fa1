//! Expands `~/` in paths.

use std::path::PathBuf;

/// Replaces a leading `~/` with the current user's home directory.
pub fn expand_home(written: &str) -> PathBuf {
    let parts = written.strip_prefix("~/").zip(std::env::home_dir());
    parts.map_or_else(|| written.into(), |(rest, home)| home.join(rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leading_tilde_slash_is_expanded() {
        let home = std::env::home_dir().expect("the test user has a home directory");
        assert_eq!(expand_home("~/.kube/config"), home.join(".kube/config"));
        for written in ["~other/a", "a/~/b", "~", "./~/a"] {
            assert_eq!(expand_home(written), PathBuf::from(written));
        }
    }
}
