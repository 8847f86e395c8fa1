//! Findings for pending security updates and reboots.
//!
//! Invariant: package lists are never refreshed. apt and dnf report no updates without them, so a pass needs recent ones.

use std::{
    collections::BTreeSet,
    fs,
    sync::Arc,
    time::{Duration, SystemTime},
};

use client::Budget;
use kit::findings::Verdict;
use tokio::{sync::Mutex, task::spawn_blocking, time::Instant};

use crate::{
    assessor::{Cached, Verdicts},
    machine::{Root, Tool},
};

/// A query took 1.5 CPU-seconds on Debian 12. It also runs whenever the packages or their lists change.
const PERIOD: Duration = Duration::from_secs(3_600);
/// Leaves room for a small, busy host.
const TIMEOUT: Duration = Duration::from_secs(120);
/// The `Valid-Until` of Debian's security archive.
const MAX_LIST_AGE: Duration = Duration::from_secs(7 * 86_400);
/// Packages that are named in the evidence, which is one line.
const MAX_NAMES: usize = 15;
const DPKG_DATABASE: &str = "/var/lib/dpkg/status";
const RPM_DATABASES: [&str; 2] = ["/var/lib/rpm/rpmdb.sqlite", "/var/lib/rpm/Packages"];
/// The caches of dnf 4 and 5.
const DNF_CACHES: [&str; 2] = ["/var/cache/dnf", "/var/cache/libdnf5"];

/// Assesses the host, for all of its checks.
pub(super) struct Updates {
    root: Root,
    tool: Tool,
    last: Mutex<Option<(Packages, Cached)>>,
}

/// The state of the package manager's files.
#[derive(PartialEq)]
struct Packages {
    uses_apt: bool,
    /// The modification time of the database of installed packages.
    changed_at: Option<SystemTime>,
    /// The time of the newest list of security updates.
    listed_at: Option<SystemTime>,
    /// The ids of dnf's repositories that publish advisories.
    with_advisories: BTreeSet<String>,
}

impl Updates {
    pub(super) fn new(root: Root) -> Self {
        Self { root, tool: Tool::default(), last: Mutex::new(None) }
    }

    pub(super) async fn assess(self: Arc<Self>) -> Verdicts {
        let mut last = self.last.lock().await;
        let root = self.root.clone();
        let files = spawn_blocking(move || (Packages::read(&root), reboot(&root)));
        let (packages, reboot) = files.await.expect("reading files does not panic");
        let cached = match last.take() {
            Some((before, cached)) if before == packages && !cached.is_expired() => cached,
            _ => Cached::new(
                self.query(&packages).await.unwrap_or_else(Verdict::NotAssessed),
                PERIOD,
            ),
        };
        let updates = cached.verdict.clone();
        *last = Some((packages, cached));
        vec![("host-security-updates", updates), ("host-reboot-required", reboot)]
    }

    async fn query(&self, packages: &Packages) -> Result<Verdict, String> {
        if packages.changed_at.is_none() {
            return Err("the host uses neither apt nor dnf".to_owned());
        }
        let refresh = if packages.uses_apt { "apt-get update" } else { "dnf makecache" };
        let listed_at = packages.listed_at.ok_or_else(|| {
            format!("the host has no list of security updates; enable a security repository and run `{refresh}`")
        })?;
        let pending =
            if packages.uses_apt { self.apt().await? } else { self.dnf(packages).await? };
        if !pending.is_empty() {
            return Ok(Verdict::Fail(format!("security updates for {}", enumerate(&pending))));
        }
        if listed_at.elapsed().is_ok_and(|age| age > MAX_LIST_AGE) {
            return Err(format!("the package lists are older than 7 days; run `{refresh}` daily"));
        }
        Ok(Verdict::Pass)
    }

    /// Unlike a simulated upgrade, this list has held and phased packages.
    async fn apt(&self) -> Result<BTreeSet<String>, String> {
        let list = self.run("apt", &["list", "--upgradable", "--all-versions"]).await?;
        let pending = apt_security_updates(&list);
        let held = self.run("apt-mark", &["showhold"]).await?;
        let mark = |name: &str| {
            let is_held = held.lines().any(|line| line == name);
            if is_held { format!("{name} (held)") } else { name.to_owned() }
        };
        Ok(pending.into_iter().map(mark).collect())
    }

    async fn dnf(&self, packages: &Packages) -> Result<BTreeSet<String>, String> {
        let pending = self.dnf_upgrades("name", Some("--security")).await?;
        if pending.is_empty() {
            let repositories = self.dnf_upgrades("repoid", None).await?;
            if let Some(id) = repositories.difference(&packages.with_advisories).next() {
                return Err(format!(
                    "the repository {id} has updates, but publishes no advisories"
                ));
            }
        }
        Ok(pending)
    }

    /// Returns the values of one field of the available upgrades.
    async fn dnf_upgrades(
        &self,
        field: &str,
        filter: Option<&str>,
    ) -> Result<BTreeSet<String>, String> {
        // The prefix sets the values apart from the messages of plugins.
        let format = format!("--queryformat=upgrade:%{{{field}}}\\n");
        let strict = "--setopt=*.skip_if_unavailable=false";
        let mut args = vec!["--quiet", "--cacheonly", strict, "repoquery", "--upgrades", &format];
        args.extend(filter);
        let list = self.run("dnf", &args).await?;
        Ok(list
            .lines()
            .filter_map(|line| line.strip_prefix("upgrade:"))
            .map(str::to_owned)
            .collect())
    }

    async fn run(&self, program: &str, args: &[&str]) -> Result<String, String> {
        let budget = Budget::until(Instant::now() + TIMEOUT);
        let output = self.tool.query(&self.root, (program, args), budget).await;
        let output = output.ok_or_else(|| {
            format!("cannot run {program}: it is not installed, or the monitor runs in a container")
        })?;
        match output.error {
            Some(error) => Err(format!("`{program} {}` failed: {error}", args.join(" "))),
            None => Ok(output.stdout),
        }
    }
}

impl Packages {
    fn read(root: &Root) -> Self {
        let modified = |path: &str| {
            fs::metadata(root.path(path)).ok().filter(|file| file.len() > 0)?.modified().ok()
        };
        let mut with_advisories = BTreeSet::new();
        if let Some(changed_at) = modified(DPKG_DATABASE) {
            // These files have the archive's time, so a mirror that has stopped is stale too.
            let newest = |kind| newest_file(root, "/var/lib/apt/lists", &["-security_", kind]);
            let listed_at = newest("_Packages").and(newest("Release"));
            return Self {
                uses_apt: true,
                changed_at: Some(changed_at),
                listed_at,
                with_advisories,
            };
        }
        let mut listed_at = None;
        for cache in DNF_CACHES {
            for name in root.list(cache) {
                let dir = format!("{cache}/{name}/repodata");
                if let Some((id, _hash)) = name.rsplit_once('-')
                    && newest_file(root, &dir, &["updateinfo"]).is_some()
                {
                    with_advisories.insert(id.to_owned());
                    listed_at = listed_at.max(newest_file(root, &dir, &[]));
                }
            }
        }
        let changed_at = RPM_DATABASES.into_iter().find_map(modified);
        Self { uses_apt: false, changed_at, listed_at, with_advisories }
    }
}

/// Returns the latest modification time of the files whose names contain all `words`.
fn newest_file(root: &Root, dir: &str, words: &[&str]) -> Option<SystemTime> {
    let files = fs::read_dir(root.path(dir)).ok()?.flatten();
    let named = files
        .filter(|file| words.iter().all(|word| file.file_name().to_string_lossy().contains(word)));
    named.filter_map(|file| file.metadata().ok()?.modified().ok()).max()
}

/// Reads lines such as `apt/stable,stable-security 2.6.2 amd64 [upgradable from: 2.6.1]`, newest version first. Every
/// version from the candidate down to the installed one counts, because an ordinary update can supersede a fix.
pub(super) fn apt_security_updates(list: &str) -> BTreeSet<&str> {
    let mut pending = BTreeSet::new();
    let mut is_upgrade = false;
    for line in list.lines() {
        is_upgrade =
            (is_upgrade || line.contains("[upgradable from")) && !line.contains("[installed");
        let first_word = line.split(' ').next().unwrap_or_default();
        let Some((name, suites)) = first_word.split_once('/') else {
            is_upgrade = false;
            continue;
        };
        if is_upgrade && suites.split(',').any(|suite| suite.ends_with("-security")) {
            pending.insert(name);
        }
    }
    pending
}

fn reboot(root: &Root) -> Verdict {
    if root.has("/run/reboot-required") {
        let names = root.text("/run/reboot-required.pkgs");
        let names: BTreeSet<String> = names.lines().map(str::to_owned).collect();
        let cause =
            if names.is_empty() { String::new() } else { format!(", for {}", enumerate(&names)) };
        return Verdict::Fail(format!("/run/reboot-required exists{cause}"));
    }
    // Only Ubuntu always writes that file.
    let running = root.value("/proc/sys/kernel/osrelease");
    let flavour = |release: &str| release.replace(|c: char| !c.is_ascii_alphabetic(), "");
    let installed = root.list("/lib/modules").into_iter().filter(|release| {
        flavour(release) == flavour(&running) && root.has(&format!("/lib/modules/{release}/kernel"))
    });
    match installed.max_by_key(|release| version(release)) {
        Some(newest) if version(&newest) > version(&running) => {
            Verdict::Fail(format!("kernel {running} is running, but {newest} is installed"))
        }
        Some(_) => Verdict::Pass,
        None => Verdict::NotAssessed(format!(
            "/lib/modules has no kernel like {running} to compare it with"
        )),
    }
}

/// Returns the leading numbers of a kernel release such as `5.14.0-362.8.1.el9_3.x86_64`.
fn version(release: &str) -> Vec<u64> {
    release.split(['.', '-', '+']).map_while(|part| part.parse().ok()).collect()
}

fn enumerate(names: &BTreeSet<String>) -> String {
    let first: Vec<&str> = names.iter().take(MAX_NAMES).map(String::as_str).collect();
    let plural = if names.len() == 1 { "" } else { "s" };
    let more = if names.len() > MAX_NAMES { ", …" } else { "" };
    format!("{} package{plural}: {}{more}", names.len(), first.join(", "))
}
