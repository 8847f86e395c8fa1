//! Private network namespaces, joined by veth links.
//!
//! Invariant: the test itself runs in such a namespace, so no packet can reach the machine's networks. Namespaces have
//! no names and end with their processes, so even a killed test leaves nothing behind.

use std::{
    ffi::OsStr,
    fs,
    path::PathBuf,
    process::{Command, Output},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use tempfile::NamedTempFile;

use crate::{Launcher, control::skip, process::Process};

/// The variable that tells a test that it is isolated. Its value is the namespace that the test has left.
const OUTER_NAMESPACE: &str = "BELLWETHER_OUTER_NAMESPACE";
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs the calling test again in a new process, in a namespace that has only a loopback interface, and runs `test`
/// there. Code before this call runs twice, so it may fetch components. The test is skipped if namespaces are not
/// available.
///
/// # Errors
///
/// Fails with the test's output.
pub async fn isolated(test: impl AsyncFnOnce(Namespace) -> Result<()>) -> Result<()> {
    let here = Namespace { pid: std::process::id(), _holder: None };
    if let Some(outer) = std::env::var_os(OUTER_NAMESPACE) {
        ensure!(identity(here.pid)?.as_os_str() != outer, "{OUTER_NAMESPACE} must not be set");
        here.run("ip link set lo up")?;
        return Box::pin(test(here)).await;
    }
    // libtest names the thread after the test.
    let name = std::thread::current().name().context("not the thread of a test")?.to_owned();
    let mut probe = Command::new("unshare");
    probe.args(["--net", "ip", "link", "add", "near", "type", "veth", "peer", "name", "far"]);
    if let Err(error) = probe.output().map_err(anyhow::Error::from).and_then(checked) {
        skip(&name, &format!("needs root and iproute2 for network namespaces: {error}"));
        return Ok(());
    }
    rerun(&name)
}

#[expect(clippy::print_stderr, reason = "libtest shows it if the test fails")]
fn rerun(name: &str) -> Result<()> {
    let mut command = Command::new("unshare");
    command.arg("--net").arg(std::env::current_exe()?);
    command.args([name, "--exact", "--include-ignored", "--nocapture"]);
    let output = command.env(OUTER_NAMESPACE, identity(std::process::id())?).output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    // Skips must reach the summary even though the test passes.
    let (skips, log): (Vec<_>, Vec<_>) = errors.lines().partition(|l| l.starts_with("skipped: "));
    skips.into_iter().for_each(crate::control::note);
    eprintln!("{}", log.join("\n"));
    ensure!(output.status.success(), "the test failed in its namespace: {}", output.status);
    // libtest also succeeds if the name selects nothing.
    let has_run = String::from_utf8_lossy(&output.stdout).contains(" 1 passed;");
    ensure!(has_run, "{name} did not run in its namespace");
    Ok(())
}

/// A network namespace.
#[derive(Debug)]
pub struct Namespace {
    pid: u32,
    /// The process that keeps the namespace alive, and its log.
    _holder: Option<(Process, NamedTempFile)>,
}

impl Namespace {
    /// Creates another namespace, which has only a loopback interface.
    ///
    /// # Errors
    ///
    /// Fails if this process is not permitted to.
    pub async fn another(&self) -> Result<Self> {
        let (log, mut command) = (NamedTempFile::new()?, Command::new("unshare"));
        command.args(["--net", "sleep", "infinity"]);
        let mut holder = Process::start("unshare", &mut command, log.path())?;
        let (pid, own) = (holder.pid(), identity(std::process::id())?);
        let has_left = || std::future::ready(identity(pid).is_ok_and(|other| other != own));
        holder.until_ready(START_TIMEOUT, has_left).await?;
        let namespace = Self { pid, _holder: Some((holder, log)) };
        namespace.run("ip link set lo up")?;
        Ok(namespace)
    }

    /// Links this namespace to another. Each end is an interface name and an address, as in `("eth0", "192.0.2.1/24")`.
    ///
    /// # Errors
    ///
    /// Fails if the kernel rejects a name or an address.
    pub fn link(&self, near: (&str, &str), other: &Self, far: (&str, &str)) -> Result<()> {
        let peer = format!("peer name {} netns {}", far.0, other.pid);
        self.run(&format!("ip link add name {} type veth {peer}", near.0))?;
        for (namespace, (name, address)) in [(self, near), (other, far)] {
            namespace
                .run(&format!("ip address add {address} dev {name}; ip link set dev {name} up"))?;
        }
        Ok(())
    }

    /// Makes the namespace an IPv4 router.
    ///
    /// # Errors
    ///
    /// Fails if `/proc/sys` is read-only.
    pub fn forward(&self) -> Result<()> {
        self.run("echo 1 >/proc/sys/net/ipv4/ip_forward").map(drop)
    }

    /// Runs a shell script in the namespace, such as `ip route add default via 192.0.2.1`, and returns its output.
    ///
    /// # Errors
    ///
    /// Fails with the script's standard error.
    pub fn run(&self, script: &str) -> Result<String> {
        checked(self.command("sh").args(["-ec", script]).output()?).context(script.to_owned())
    }

    /// Returns a command that runs a program in the namespace.
    #[must_use]
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("nsenter");
        command.args([self.nsenter_flag().as_str(), "--"]).arg(program);
        command
    }

    /// Makes the launcher start its node or agent in the namespace.
    pub fn confine(&self, launcher: &mut Launcher) {
        launcher.wrap(["nsenter", self.nsenter_flag().as_str(), "--"]);
    }

    fn nsenter_flag(&self) -> String {
        format!("--net=/proc/{}/ns/net", self.pid)
    }
}

fn identity(pid: u32) -> Result<PathBuf> {
    Ok(fs::read_link(format!("/proc/{pid}/ns/net"))?)
}

fn checked(output: Output) -> Result<String> {
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8(output.stdout)?)
}
