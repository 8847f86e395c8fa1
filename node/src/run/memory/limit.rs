//! Reads the memory limit of this process's cgroup (v1 or v2).
//!
//! See `cgroups(7)` and the kernel's `admin-guide/cgroup-v2.rst`.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// Larger limits mean unlimited: cgroup v1 reports a number near 2⁶³.
const UNLIMITED: u64 = 1 << 60;
const ROOT: &str = "/sys/fs/cgroup";

/// Returns the lowest limit of the cgroup and its ancestors, in bytes.
pub(super) fn cgroup_limit() -> Option<u64> {
    let membership = fs::read_to_string("/proc/self/cgroup").ok()?;
    let files = files(&membership, Path::new(ROOT));
    files.iter().filter_map(|file| parse(&fs::read_to_string(file).ok()?)).min()
}

/// Lists every file that can hold a limit. In a container, the path may only exist on the host; the root is then the
/// container's own cgroup.
fn files(membership: &str, root: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for line in membership.lines() {
        let mut parts = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(path)) = (parts.next(), parts.next()) else { continue };
        let (root, name) = match controllers {
            "" => (root.to_owned(), "memory.max"),
            some if some.split(',').any(|one| one == "memory") => {
                (root.join("memory"), "memory.limit_in_bytes")
            }
            _ => continue,
        };
        let group = root.join(path.trim_start_matches('/'));
        let groups = group.ancestors().take_while(|group| group.starts_with(&root));
        files.extend(groups.map(|group| group.join(name)));
    }
    files
}

fn parse(text: &str) -> Option<u64> {
    text.trim().parse().ok().filter(|limit| *limit < UNLIMITED)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_parsed_and_unlimited_is_none() {
        assert_eq!(parse("536870912\n"), Some(512 << 20));
        assert_eq!(parse("max\n"), None);
        assert_eq!(parse("9223372036854771712\n"), None);
        assert_eq!(parse(""), None);
    }

    #[test]
    fn both_versions_are_looked_up_from_the_group_to_the_root() {
        let membership = "9:cpu,cpuacct:/x\n8:memory:/docker/abc\n0::/system.slice/b.service\n";
        let displayed: Vec<String> =
            files(membership, Path::new("/c")).iter().map(|f| f.display().to_string()).collect();
        assert_eq!(
            displayed,
            [
                "/c/memory/docker/abc/memory.limit_in_bytes",
                "/c/memory/docker/memory.limit_in_bytes",
                "/c/memory/memory.limit_in_bytes",
                "/c/system.slice/b.service/memory.max",
                "/c/system.slice/memory.max",
                "/c/memory.max",
            ]
        );
        assert_eq!(files("no such line", Path::new("/c")), Vec::<PathBuf>::new());
    }
}
