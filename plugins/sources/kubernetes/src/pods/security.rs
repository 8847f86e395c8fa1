//! The [Pod Security Standards], as the API server's admission plugin applies them, from version 1.19 to 1.37.
//!
//! A pod is evaluated while it is decoded, for all levels and versions, because its namespace's labels may change.
//!
//! [Pod Security Standards]: https://kubernetes.io/docs/concepts/security/pod-security-standards/

use std::{fmt, ops::Range};

use serde::Deserialize;

use self::Level::{Baseline, Restricted};
use super::{
    Pod,
    wire::{ContainerSpec, Spec},
};
use crate::Object;

/// The prefix of the annotations that select AppArmor profiles before Kubernetes 1.30.
pub(super) const APPARMOR_ANNOTATION: &str = "container.apparmor.security.beta.kubernetes.io/";

/// The end of a range of minor versions that is still open.
const NEVER: u16 = u16::MAX;
const ALWAYS: Range<u16> = 0..NEVER;

const BASELINE_CAPABILITIES: [&str; 12] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

/// A level of the standards. Each includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Level {
    Privileged,
    Baseline,
    Restricted,
}

/// A setting that a level forbids.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Violation {
    pub(crate) level: Level,
    /// The minor versions of the standards that forbid it.
    pub(crate) versions: Range<u16>,
    pub(crate) setting: &'static str,
    value: Box<str>,
    /// Empty for a setting of the pod.
    container: Box<str>,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.setting)?;
        if !self.value.is_empty() {
            write!(f, " {}", self.value)?;
        }
        if !self.container.is_empty() {
            write!(f, " in container {}", self.container)?;
        }
        Ok(())
    }
}

/// The `securityContext` of a pod or a container.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct SecurityContext {
    privileged: bool,
    allow_privilege_escalation: Option<bool>,
    run_as_non_root: Option<bool>,
    run_as_user: Option<i64>,
    proc_mount: Option<Box<str>>,
    capabilities: Capabilities,
    seccomp_profile: Option<Profile>,
    app_armor_profile: Option<Profile>,
    se_linux_options: SeLinux,
    windows_options: WindowsOptions,
    sysctls: Vec<Named>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Capabilities {
    add: Vec<String>,
    drop: Vec<String>,
}

#[derive(Deserialize)]
struct Profile {
    r#type: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct SeLinux {
    r#type: String,
    user: String,
    role: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct WindowsOptions {
    host_process: bool,
}

/// A sysctl or an operating system.
#[derive(Default, Deserialize)]
pub(super) struct Named {
    name: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Port {
    host_port: u32,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Lifecycle {
    post_start: Handler,
    pre_stop: Handler,
}

/// A probe or a lifecycle hook, which has at most one action.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Handler {
    #[serde(rename = "httpGet", alias = "tcpSocket")]
    action: Action,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Action {
    host: Box<str>,
}

/// Returns the violations of a pod's `spec`.
pub(super) fn violations(spec: &Spec) -> Box<[Violation]> {
    let mut inspection = Inspection {
        spec,
        container: "",
        windows_exempt_from: if spec.os.name == "windows" { 25 } else { NEVER },
        root_exempt_from: if spec.host_users == Some(false) { 35 } else { NEVER },
        found: Vec::new(),
    };
    inspection.pod();
    inspection.context(&spec.security_context);
    for container in spec.all_containers() {
        inspection.container = &container.name;
        inspection.context(&container.security_context);
        inspection.privileges(&container.security_context);
        inspection.required_settings(&container.security_context);
        inspection.host_access(container);
    }
    inspection.found.into()
}

impl Object<Pod> {
    /// Returns the violations that are not part of the `spec`.
    pub(crate) fn annotation_violations(&self) -> impl Iterator<Item = Violation> {
        self.annotations.iter().filter_map(|(key, profile)| {
            let container = key.strip_prefix(APPARMOR_ANNOTATION)?;
            let is_confined =
                matches!(&**profile, "" | "runtime/default") || profile.starts_with("localhost/");
            (!is_confined).then(|| Violation {
                level: Baseline,
                versions: ALWAYS,
                setting: "AppArmor annotation",
                value: profile.clone(),
                container: container.into(),
            })
        })
    }
}

struct Inspection<'a> {
    spec: &'a Spec,
    container: &'a str,
    /// The version from which this pod need not have the settings that only Linux supports.
    windows_exempt_from: u16,
    /// The version from which it may run as root, because it has a user namespace.
    root_exempt_from: u16,
    found: Vec<Violation>,
}

impl Inspection<'_> {
    fn forbid(&mut self, level: Level, versions: Range<u16>, setting: &'static str, value: &str) {
        if !versions.is_empty() {
            let container = self.container.into();
            self.found.push(Violation { level, versions, setting, value: value.into(), container });
        }
    }

    fn pod(&mut self) {
        let spec = self.spec;
        for (setting, is_set) in [
            ("hostNetwork", spec.host_network),
            ("hostPID", spec.host_pid),
            ("hostIPC", spec.host_ipc),
        ] {
            if is_set {
                self.forbid(Baseline, ALWAYS, setting, "");
            }
        }
        for volume in &spec.volumes {
            if let Some(source) = &volume.host_path {
                self.forbid(Baseline, ALWAYS, "hostPath", &source.path);
            } else if !volume.has_unrestricted_type() {
                self.forbid(Restricted, ALWAYS, "restricted type of volume", &volume.name);
            }
        }
        for Named { name } in &spec.security_context.sysctls {
            self.forbid(Baseline, 0..sysctl_safe_from(name), "sysctl", name);
        }
    }

    /// Checks the settings that pods and containers have in common. That of a pod counts even if every container
    /// overrides it, because a container that is added later would inherit it.
    fn context(&mut self, context: &SecurityContext) {
        for (setting, profile) in [
            ("seccompProfile", &context.seccomp_profile),
            ("appArmorProfile", &context.app_armor_profile),
        ] {
            if let Some(profile) = profile
                && !matches!(profile.r#type.as_str(), "RuntimeDefault" | "Localhost")
            {
                self.forbid(Baseline, ALWAYS, setting, &profile.r#type);
            }
        }
        let options = &context.se_linux_options;
        let allowed_from = match options.r#type.as_str() {
            "" | "container_t" | "container_init_t" | "container_kvm_t" => 0,
            "container_engine_t" => 31,
            _ => NEVER,
        };
        self.forbid(Baseline, 0..allowed_from, "seLinuxOptions.type", &options.r#type);
        for (setting, value) in
            [("seLinuxOptions.user", &options.user), ("seLinuxOptions.role", &options.role)]
        {
            if !value.is_empty() {
                self.forbid(Baseline, ALWAYS, setting, value);
            }
        }
        if context.windows_options.host_process {
            self.forbid(Baseline, ALWAYS, "hostProcess", "");
        }
        if context.run_as_non_root == Some(false) {
            self.forbid(Restricted, 0..self.root_exempt_from, "runAsNonRoot is false", "");
        }
        if context.run_as_user == Some(0) {
            self.forbid(Restricted, 23..self.root_exempt_from, "runAsUser is 0", "");
        }
    }

    fn privileges(&mut self, context: &SecurityContext) {
        if context.privileged {
            self.forbid(Baseline, ALWAYS, "privileged", "");
        }
        for name in &context.capabilities.add {
            if BASELINE_CAPABILITIES.contains(&name.as_str()) {
                self.forbid(Restricted, 22..self.windows_exempt_from, "capabilities.add", name);
            } else if name != "NET_BIND_SERVICE" {
                self.forbid(Baseline, ALWAYS, "capabilities.add", name);
            }
        }
        if let Some(mount) = context.proc_mount.as_deref().filter(|mount| *mount != "Default") {
            self.forbid(Baseline, 0..self.root_exempt_from, "procMount", mount);
            self.forbid(Restricted, self.root_exempt_from..NEVER, "procMount", mount);
        }
    }

    fn required_settings(&mut self, context: &SecurityContext) {
        let inherited = &self.spec.security_context;
        let until = self.windows_exempt_from;
        if context.allow_privilege_escalation != Some(false) {
            self.forbid(Restricted, 0..until, "allowPrivilegeEscalation is not false", "");
        }
        if context.capabilities.drop.iter().all(|name| name != "ALL") {
            self.forbid(Restricted, 22..until, "capabilities.drop is not ALL", "");
        }
        if context.seccomp_profile.is_none() && inherited.seccomp_profile.is_none() {
            self.forbid(Restricted, 0..until, "seccompProfile is not set", "");
        }
        if context.run_as_non_root.or(inherited.run_as_non_root).is_none() {
            self.forbid(Restricted, 0..self.root_exempt_from, "runAsNonRoot is not set", "");
        }
    }

    fn host_access(&mut self, container: &ContainerSpec) {
        for port in container.ports.iter().filter(|port| port.host_port != 0) {
            self.forbid(Baseline, ALWAYS, "hostPort", &port.host_port.to_string());
        }
        for Handler { action } in [
            &container.liveness_probe,
            &container.readiness_probe,
            &container.startup_probe,
            &container.lifecycle.post_start,
            &container.lifecycle.pre_stop,
        ] {
            if !action.host.is_empty() {
                self.forbid(Baseline, 34..NEVER, "probe or hook with host", &action.host);
            }
        }
    }
}

fn sysctl_safe_from(name: &str) -> u16 {
    match name {
        "kernel.shm_rmid_forced"
        | "net.ipv4.ip_local_port_range"
        | "net.ipv4.ip_unprivileged_port_start"
        | "net.ipv4.ping_group_range"
        | "net.ipv4.tcp_syncookies" => 0,
        "net.ipv4.ip_local_reserved_ports" => 27,
        "net.ipv4.tcp_fin_timeout"
        | "net.ipv4.tcp_keepalive_intvl"
        | "net.ipv4.tcp_keepalive_probes"
        | "net.ipv4.tcp_keepalive_time" => 29,
        "net.ipv4.tcp_rmem" | "net.ipv4.tcp_wmem" => 32,
        "net.ipv4.tcp_notsent_lowat" | "net.ipv4.tcp_slow_start_after_idle" => 37,
        _ => NEVER,
    }
}
