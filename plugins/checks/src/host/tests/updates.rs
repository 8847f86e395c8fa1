//! Findings for pending updates and reboots.

use std::{fs::File, sync::Arc, time::UNIX_EPOCH};

use kit::findings::Verdict;

use crate::{host::updates::Updates, machine::fake::FakeHost};

const RELEASE: &str = "/var/lib/apt/lists/mirror_dists_bookworm-security_InRelease";
/// In the format of apt 2.6.1.
const UPGRADABLE: &str = "Listing...
apt/oldstable,oldstable-security 2.6.2 amd64 [upgradable from: 2.6.1]
apt/now 2.6.1 amd64 [installed,upgradable to: 2.6.2]

fixed/testing-security 9 amd64
fixed/oldstable 3 amd64 [upgradable from: 2]
fixed/oldstable-security,now 2 amd64 [installed,upgradable to: 3]

superseded/oldstable-updates 3 amd64 [upgradable from: 1]
superseded/oldstable-security 2 amd64
superseded/now 1 amd64 [installed,upgradable to: 3]
";

async fn verdict(host: &FakeHost, rule: &str) -> String {
    let verdicts = Arc::new(Updates::new(host.root())).assess().await;
    format!("{:?}", verdicts.iter().find(|(id, _)| id.ends_with(rule)).unwrap().1)
}

fn debian(apt: &str) -> FakeHost {
    let host = FakeHost::new();
    host.write("/var/lib/dpkg/status", "Package: apt");
    host.write(RELEASE, "");
    host.write(&RELEASE.replace("InRelease", "main_binary-amd64_Packages.lz4"), "");
    host.install("apt", apt);
    host.install("apt-mark", "echo apt");
    host
}

#[tokio::test]
async fn apt_reports_held_and_superseded_fixes_and_runs_again_only_after_a_change() {
    let host = debian(&format!("echo '{UPGRADABLE}'"));
    let updates = Arc::new(Updates::new(host.root()));
    let pending =
        Verdict::Fail("security updates for 2 packages: apt (held), superseded".to_owned());
    assert_eq!(Arc::clone(&updates).assess().await[0].1, pending);
    host.install("apt", "echo Listing...");
    assert_eq!(Arc::clone(&updates).assess().await[0].1, pending);
    File::open(host.root().path("/var/lib/dpkg/status")).unwrap().set_modified(UNIX_EPOCH).unwrap();
    assert_eq!(updates.assess().await[0].1, Verdict::Pass);
}

#[tokio::test]
async fn old_lists_missing_lists_and_errors_never_pass() {
    assert!(verdict(&FakeHost::new(), "updates").await.contains("neither apt nor dnf"));
    assert!(verdict(&debian("exit 100"), "updates").await.starts_with("NotAssessed(\"`apt list"));
    let host = debian("echo Listing...");
    File::open(host.root().path(RELEASE)).unwrap().set_modified(UNIX_EPOCH).unwrap();
    assert!(verdict(&host, "updates").await.contains("older than 7 days"));
    std::fs::remove_file(host.root().path(RELEASE)).unwrap();
    assert!(verdict(&host, "updates").await.contains("no list of security updates"));
}

#[tokio::test]
async fn dnf_passes_only_if_the_repositories_with_updates_publish_advisories() {
    let host = FakeHost::new();
    host.write("/var/lib/rpm/rpmdb.sqlite", "x");
    host.write("/var/cache/dnf/app-stream-0d3c/repodata/34ec-updateinfo.xml.gz", "");
    for (security, repository, expected) in [
        ("upgrade:acme", "app-stream", "1 package: acme"),
        ("Not root", "app-stream", "Pass"),
        ("", "baseos", "baseos has updates"),
    ] {
        let script = format!(
            "case \"$*\" in *--security) echo {security};; *) echo upgrade:{repository};; esac"
        );
        host.install("dnf", &script);
        assert!(verdict(&host, "updates").await.contains(expected), "{expected}");
    }
}

#[tokio::test]
async fn a_newer_kernel_of_the_same_flavour_or_the_marker_requires_a_reboot() {
    for (running, file, expected) in [
        ("6.1.0-9-amd64", "/lib/modules/6.1.0-18-amd64/kernel/a", "Fail"),
        ("6.1.0-18-amd64", "/lib/modules/6.1.0-18-amd64/kernel/a", "Pass"),
        ("6.1.0-9-amd64", "/lib/modules/6.1.0-18-rt-amd64/kernel/a", "NotAssessed"),
        ("5.14.0-362.el9.x86_64", "/lib/modules/5.14.0-362.8.1.el9_3.x86_64/kernel/a", "Fail"),
        ("6.1.0-9-amd64", "/run/reboot-required", "Fail"),
    ] {
        let host = FakeHost::new();
        host.write("/proc/sys/kernel/osrelease", running);
        host.write(file, "");
        assert!(verdict(&host, "reboot-required").await.starts_with(expected), "{file}");
    }
}
