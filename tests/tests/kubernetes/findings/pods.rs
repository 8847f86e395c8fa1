//! Generated pods must violate the same checks for us as for the admission plugin.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use bellwether_tests::{
    control::{note, seeded},
    kubernetes::{
        Api, Part, User,
        objects::{IMAGE, namespace},
    },
};
use rand::{RngExt, rngs::StdRng};
use serde_json::{Value, json};

use super::{findings, new_plane, text, watch};

const PODS: usize = 500;
const LEVELS: [&str; 2] = ["baseline", "restricted"];
const VERSIONS: [&str; 5] = ["latest", "v1.31", "v1.28", "v1.24", "v1.21"];
/// The words that identify each check, in the API server's message and in our evidence.
const CHECKS: [&str; 15] = [
    "hostNetwork|hostPID|hostIPC",
    "hostPath|volume",
    "hostPort",
    "hostProcess",
    "privileged",
    "capabilities",
    "AppArmor|appArmor",
    "seLinuxOptions",
    "procMount",
    "seccompProfile",
    "sysctl",
    "probe or",
    "allowPrivilegeEscalation",
    "runAsNonRoot",
    "runAsUser",
];

fn checks(message: &str) -> BTreeSet<&'static str> {
    CHECKS.into_iter().filter(|words| words.split('|').any(|word| message.contains(word))).collect()
}

struct Generator {
    rng: StdRng,
    /// The probability that a field deviates from a compliant pod.
    deviation: f64,
    is_windows: bool,
}

impl Generator {
    /// Picks one of the listed values for each field, usually the first. `null` omits the field.
    fn pick(&mut self, choices: &[&Value]) -> Value {
        let mut object = json!({});
        for (field, values) in choices.iter().filter_map(|one| one.as_object()).flatten() {
            let count = values.as_array().map_or(0, Vec::len);
            let index = if self.rng.random_bool(self.deviation) {
                self.rng.random_range(0..count)
            } else {
                0
            };
            if !values[index].is_null() {
                object[field] = values[index].clone();
            }
        }
        object
    }

    fn context(&mut self, is_inherited: bool, own: &Value) -> Value {
        let non_root =
            json!({"runAsNonRoot": [(!is_inherited).then_some(true), null, true, false]});
        if self.is_windows {
            return self.pick(&[&non_root]);
        }
        let confined = json!({"type": "RuntimeDefault"});
        let local = json!({"type": "Localhost", "localhostProfile": "own"});
        let linux = json!({
            "runAsUser": [null, 0, 1000],
            "seccompProfile": [(!is_inherited).then_some(&confined), null, local, {"type": "Unconfined"}],
            "appArmorProfile": [null, confined, local, {"type": "Unconfined"}],
            "seLinuxOptions": [null, {"type": "container_t"}, {"type": "container_engine_t"}, {"type": "spc_t"},
                {"user": "u"}, {"role": "r"}, {"level": "s0"}],
        });
        self.pick(&[&non_root, &linux, own])
    }

    fn container(&mut self, name: &str, is_inherited: bool) -> Value {
        let remote = json!({"port": 80, "host": "192.0.2.1"});
        let adding = |name: &str| json!({"drop": ["ALL"], "add": [name]});
        let mut container = self.pick(&[&json!({
            "name": [name],
            "image": [IMAGE],
            "ports": [null, [{"containerPort": 80}], [{"containerPort": 81, "hostPort": 81}]],
            "startupProbe": [null, {"httpGet": {"port": 80}}, {"httpGet": remote}, {"tcpSocket": remote}],
            "lifecycle": [null, {"preStop": {"httpGet": remote}}],
        })]);
        let own = json!({
            "privileged": [null, false, true],
            "allowPrivilegeEscalation": [false, null, true],
            "procMount": [null, "Default", "Unmasked"],
            "capabilities": [{"drop": ["ALL"]}, null, {"drop": ["all"]}, adding("NET_BIND_SERVICE"), adding("CHOWN"),
                adding("NET_RAW"), adding("CAP_CHOWN")],
        });
        let mut context = self.context(is_inherited, &own);
        // Validation requires this.
        if context["privileged"] == true {
            context["allowPrivilegeEscalation"] = true.into();
        }
        container["securityContext"] = context;
        container
    }

    fn pod(&mut self, name: &str) -> Value {
        self.deviation = self.rng.random_range(0.0..0.2);
        self.is_windows = self.rng.random_bool(0.15);
        let is_inherited: bool = self.rng.random();
        let volume = |kind: &str, source: Value| json!([{"name": "data", kind: source}]);
        let sysctl = |name: &str| json!([{"name": name, "value": "1"}]);
        let mut spec = self.pick(&[&json!({
            "hostNetwork": [null, true],
            "hostPID": [null, false, true],
            "hostIPC": [null, false, true],
            "volumes": [null, volume("hostPath", json!({"path": "/"})), volume("emptyDir", json!({})),
                volume("nfs", json!({"server": "nas", "path": "/"})), volume("csi", json!({"driver": "a.b"})),
                volume("secret", json!({"secretName": "a"})), volume("downwardAPI", json!({}))],
        })]);
        let sysctls = json!({"sysctls": [null, sysctl("kernel.shm_rmid_forced"), sysctl("kernel.msgmax"),
            sysctl("net.ipv4.ip_local_reserved_ports"), sysctl("net.ipv4.tcp_fin_timeout"), sysctl("net.ipv4.tcp_rmem")]});
        spec["securityContext"] = self.context(!is_inherited, &sysctls);
        spec["containers"] =
            json!([self.container("a", is_inherited), self.container("b", is_inherited)]);
        spec["initContainers"] = json!([self.container("c", is_inherited)]);
        spec["initContainers"][0]["restartPolicy"] = "Always".into();
        if self.is_windows {
            spec["os"] = json!({"name": "windows"});
            if self.rng.random_bool(0.2) {
                spec["hostNetwork"] = true.into();
                spec["securityContext"]["windowsOptions"] = json!({"hostProcess": true});
            }
        } else {
            spec["hostUsers"] = self.rng.random::<bool>().into();
        }
        let profiles = json!({"container.apparmor.security.beta.kubernetes.io/a": [null, "runtime/default", "unconfined"]});
        let metadata = json!({"name": name, "annotations": self.pick(&[&profiles])});
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
    }
}

async fn add_namespace(
    api: &Api,
    name: &str,
    mode: &str,
    level: &str,
    version: &str,
) -> Result<()> {
    let mut object = namespace(name);
    let labels = &mut object["metadata"]["labels"];
    labels[format!("pod-security.kubernetes.io/{mode}")] = level.into();
    labels[format!("pod-security.kubernetes.io/{mode}-version")] = version.into();
    api.apply(&object).await.map(drop)
}

/// Returns the error of creating a pod, which must contain `expected`; empty if there is none.
async fn rejection(api: &Api, pod: &mut Value, namespace: &str, expected: &str) -> Result<String> {
    pod["metadata"]["namespace"] = namespace.into();
    let Err(error) = api.apply(pod).await else { return Ok(String::new()) };
    ensure!(error.to_string().contains(expected), "{error}");
    Ok(error.to_string())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=findings`"]
async fn integration_findings_generated_pods_violate_the_same_checks_as_for_the_api_server()
-> Result<()> {
    let Some(plane) = new_plane(&[Part::Store, Part::Server]).await? else { return Ok(()) };
    let api = plane.api();
    let watched: Vec<_> = (0..VERSIONS.len()).map(|n| format!("n{n}")).collect();
    for (name, version) in watched.iter().zip(VERSIONS) {
        add_namespace(api, name, "audit", "restricted", version).await?;
        for level in LEVELS {
            add_namespace(api, &format!("{name}-{level}"), "enforce", level, version).await?;
        }
    }
    let mut generator =
        Generator { rng: seeded("pod security").1, deviation: 0.0, is_windows: false };
    let mut pods = Vec::new();
    while pods.len() < PODS {
        let mut pod = generator.pod(&format!("p{}", pods.len()));
        let namespace = &watched[pods.len() % watched.len()];
        if rejection(api, &mut pod, namespace, "is invalid").await?.is_empty() {
            pods.push((namespace, pod));
        }
    }
    let kubeconfig = plane.kubeconfig(User::Admin, None)?;
    let node =
        watch(&json!({"name": "test", "kubeconfig_file": kubeconfig, "namespaces": watched}))
            .await?;
    // A level includes the one before it.
    let mut failures = Vec::new();
    let mut violated = BTreeSet::new();
    for level in LEVELS {
        let query = format!("state=pass,fail&rule=pod-security-{level}");
        let results = findings(&node, &query, |items| items.len() == PODS).await?;
        failures.extend(results.into_iter().filter(|item| item["state"] == "fail"));
        let mut rejected = 0;
        for (namespace, pod) in &mut pods {
            let id = format!("pod:test:{namespace}:{}", text(&pod["metadata"]["name"]));
            let ours: String = failures
                .iter()
                .filter(|item| item["resource_id"] == id)
                .map(|item| text(&item["evidence"]))
                .collect();
            let theirs =
                rejection(api, pod, &format!("{namespace}-{level}"), "violates PodSecurity")
                    .await?;
            ensure!(
                ours.is_empty() == theirs.is_empty() && checks(&ours) == checks(&theirs),
                "{pod}\nours: {ours}\ntheirs: {theirs}"
            );
            rejected += usize::from(!theirs.is_empty());
            violated.extend(checks(&theirs));
        }
        note(&format!("{level}: {rejected} of {PODS} pods are rejected"));
    }
    ensure!(violated.len() == CHECKS.len(), "the pods violate only {violated:?}");
    Ok(())
}
