//! Resource limits on a process tree, using cgroups v1 (cgroups(7)). The limit on threads also works with v2, where
//! its control files are the same.
//!
//! Invariant: a group is removed when dropped. Its remaining processes are first moved to the parent group.

use std::{
    fs,
    path::{Path, PathBuf},
    process,
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use anyhow::{Context, Result, bail};
use harness::Launcher;

use super::{Mechanism, unavailable_reason};

/// A limit on memory.
pub(crate) const MEMORY: Mechanism =
    Mechanism { name: "cgroup memory", probe: || probe(Controller::Memory) };
/// A CPU quota.
pub(crate) const CPU: Mechanism =
    Mechanism { name: "cgroup cpu", probe: || probe(Controller::Cpu) };
/// A limit on threads.
pub(crate) const PIDS: Mechanism =
    Mechanism { name: "cgroup pids", probe: || probe(Controller::Pids) };

/// Mount point of cgroups v2.
const V2_MOUNT: &str = "/sys/fs/cgroup";

static NEXT: AtomicU32 = AtomicU32::new(0);
/// Number of attempts to remove a busy group.
const REMOVE_ATTEMPTS: u32 = 50;

/// The resource that a group limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Controller {
    /// Memory, page cache included.
    Memory,
    /// CPU time.
    Cpu,
    /// Threads.
    Pids,
}

/// A dedicated cgroup, initially empty.
#[derive(Debug)]
pub(crate) struct Group {
    directory: PathBuf,
}

impl Group {
    /// Creates a group.
    ///
    /// # Errors
    ///
    /// Fails if the controller is not mounted or this process may not create groups.
    pub(crate) fn new(controller: Controller) -> Result<Self> {
        let parent = parent(controller)?;
        let number = NEXT.fetch_add(1, Ordering::SeqCst);
        let directory = parent.join(format!("bellwether-chaos-{}-{number}", process::id()));
        fs::create_dir(&directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        Ok(Self { directory })
    }

    /// Writes a control file, such as `pids.max`.
    ///
    /// # Errors
    ///
    /// Fails if the kernel rejects the value.
    pub(crate) fn set(&self, file: &str, value: &impl ToString) -> Result<()> {
        let path = self.directory.join(file);
        fs::write(&path, value.to_string())
            .with_context(|| format!("cannot write {}", path.display()))
    }

    /// Reads a control file that holds a number.
    ///
    /// # Errors
    ///
    /// Fails if the file is missing or holds no number.
    pub(crate) fn read(&self, file: &str) -> Result<u64> {
        let text = fs::read_to_string(self.directory.join(file))?;
        text.trim().parse().with_context(|| format!("{file} holds {text:?}"))
    }

    /// Reads one counter from a key-value file, such as `cpu.stat`.
    ///
    /// # Errors
    ///
    /// Fails if the file or the key is missing.
    pub(crate) fn count(&self, file: &str, name: &str) -> Result<u64> {
        let text = fs::read_to_string(self.directory.join(file))?;
        let mut lines = text.lines().filter_map(|line| line.split_once(' '));
        let found = lines.find_map(|(known, count)| (known == name).then_some(count));
        let found = found.with_context(|| format!("{file} has no {name}: {text}"))?;
        found.trim().parse().with_context(|| format!("{name} is {found}"))
    }

    /// Makes the launcher start the node in this group.
    pub(crate) fn confine(&self, launcher: &mut Launcher) {
        let script = "echo $$ > \"$0\" && exec \"$@\"";
        let members = self.members().display().to_string();
        launcher.wrap(["sh", "-c", script, members.as_str()]);
    }

    fn members(&self) -> PathBuf {
        self.directory.join("cgroup.procs")
    }

    fn release(&self) {
        let parent_procs = self.directory.parent().map(|parent| parent.join("cgroup.procs"));
        let members = fs::read_to_string(self.members()).unwrap_or_default();
        for member in members.lines() {
            let _ = parent_procs.as_ref().map(|parent_procs| fs::write(parent_procs, member));
        }
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        for _ in 0..REMOVE_ATTEMPTS {
            self.release();
            if fs::remove_dir(&self.directory).is_ok() || !self.directory.exists() {
                return;
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        crate::progress::log_line(&format!("cannot remove the group {}", self.directory.display()));
    }
}

impl Controller {
    fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Cpu => "cpu",
            Self::Pids => "pids",
        }
    }
}

/// Returns the group under which new groups are created: this process's group in v1, and the root in v2, where no
/// other group may have both processes and children with limits.
fn parent(controller: Controller) -> Result<PathBuf> {
    let mounts = fs::read_to_string("/proc/self/mounts")?;
    let name = controller.name();
    let Some(mount) = mount_of(&mounts, name) else {
        if controller == Controller::Pids && is_enabled_in_v2(name) {
            return Ok(PathBuf::from(V2_MOUNT));
        }
        bail!("the cgroup v1 controller {name} is not mounted");
    };
    let own = own_group(&fs::read_to_string("/proc/self/cgroup")?, name).unwrap_or_default();
    let directory = Path::new(&mount).join(own.trim_start_matches('/'));
    Ok(if directory.is_dir() { directory } else { PathBuf::from(mount) })
}

fn is_enabled_in_v2(controller: &str) -> bool {
    let enabled = fs::read_to_string(Path::new(V2_MOUNT).join("cgroup.subtree_control"));
    enabled.is_ok_and(|names| names.split_whitespace().any(|name| name == controller))
}

/// Finds a controller's mount point in text in proc_mounts(5) format.
fn mount_of(mounts: &str, controller: &str) -> Option<String> {
    mounts.lines().find_map(|line| {
        let fields: Vec<&str> = line.split(' ').collect();
        let [_, point, kind, options, ..] = fields[..] else { return None };
        let has = options.split(',').any(|option| option == controller);
        (kind == "cgroup" && has).then(|| point.to_owned())
    })
}

fn own_group(groups: &str, controller: &str) -> Option<String> {
    groups.lines().find_map(|line| {
        let (_, rest) = line.split_once(':')?;
        let (controllers, path) = rest.split_once(':')?;
        controllers.split(',').any(|c| c == controller).then(|| path.to_owned())
    })
}

fn probe(controller: Controller) -> Result<(), String> {
    let made = Group::new(controller);
    made.map(drop).map_err(|reason| unavailable_reason(&reason, "cgroups v1"))
}

#[cfg(test)]
mod tests {
    use harness::control::skip;

    use super::*;

    #[test]
    fn the_mount_and_the_group_of_a_controller_are_found() {
        let mounts = "tmpfs /sys/fs/cgroup tmpfs rw 0 0\n\
                      cgroup /sys/fs/cgroup/cpu,cpuacct cgroup rw,relatime,cpu,cpuacct 0 0\n\
                      cgroup2 /sys/fs/cgroup/unified cgroup2 rw,memory 0 0\n";
        assert_eq!(mount_of(mounts, "cpu").as_deref(), Some("/sys/fs/cgroup/cpu,cpuacct"));
        assert_eq!(mount_of(mounts, "memory"), None);
        let groups = "4:memory:/a:b\n1:cpu,cpuacct:/\n0::/\n";
        assert_eq!(own_group(groups, "memory").as_deref(), Some("/a:b"));
        assert_eq!(own_group(groups, "cpu").as_deref(), Some("/"));
    }

    #[test]
    fn a_group_is_gone_after_it_was_dropped() {
        let group = match Group::new(Controller::Pids) {
            Ok(group) => group,
            Err(reason) => return skip("mechanism::cgroup", &format!("{reason:#}")),
        };
        let directory = group.directory.clone();
        group.set("pids.max", &7).unwrap();
        assert_eq!(group.read("pids.max").unwrap(), 7);
        drop(group);
        assert!(!directory.exists());
    }
}
