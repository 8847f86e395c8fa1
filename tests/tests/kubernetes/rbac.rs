//! The RBAC manifest grants everything that the source needs, and nothing more.

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Config, Node, eventually,
    kubernetes::{
        ControlPlane,
        objects::{namespace, node, pod},
    },
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::JoinSet};

use crate::support::{WAIT_TIMEOUT, plane};

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/kubernetes/rbac.yaml");
/// The name and namespace of the manifest's service account.
const ACCOUNT: &str = "bellwether";
/// The name of its `ClusterRole`, and of its `Role` in kube-system.
const ROLE: &str = "bellwether.bellwether";
const RBAC: &str = "rbac.authorization.k8s.io";

/// One resource type that the manifest grants read access to.
struct Permission {
    group: String,
    resource: String,
}

impl Permission {
    fn all(rules: &Value) -> Result<Vec<Self>> {
        let mut permissions = Vec::new();
        for rule in rules.as_array().context("no rules")? {
            let group = rule["apiGroups"][0].as_str().context("a rule has no API group")?;
            for resource in rule["resources"].as_array().context("a rule has no resources")? {
                let resource = resource.as_str().context("no name")?.to_owned();
                permissions.push(Self { group: group.to_owned(), resource });
            }
        }
        Ok(permissions)
    }

    /// Returns `rules` without this permission.
    fn removed_from(&self, rules: &Value) -> Value {
        let mut rules = rules.as_array().cloned().unwrap_or_default();
        for rule in rules.iter_mut().filter(|rule| rule["apiGroups"][0] == self.group.as_str()) {
            if let Some(resources) = rule["resources"].as_array_mut() {
                resources.retain(|resource| *resource != self.resource.as_str());
            }
        }
        rules.retain(|rule| rule["resources"] != json!([]));
        Value::Array(rules)
    }

    /// The name of the service account, and of the source, that is missing this permission.
    fn name(&self) -> String {
        let group = if self.group.is_empty() { "core" } else { &self.group };
        format!("without-{group}-{}", self.resource).replace(['/', '.'], "-")
    }

    /// The text by which the source must report this permission as missing.
    fn text(&self) -> String {
        format!("apiGroups [{:?}], resources [{}]", self.group, self.resource)
    }
}

/// Creates a service account bound to these roles.
async fn add_account(plane: &ControlPlane, name: &str, roles: &[(&str, &str)]) -> Result<()> {
    let account = json!({"kind": "ServiceAccount", "name": name, "namespace": ACCOUNT});
    let metadata = json!({"name": name, "namespace": ACCOUNT});
    let object = json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata});
    plane.api().apply(&object).await?;
    for (kind, role) in roles {
        let space = (*kind == "Role").then_some("kube-system");
        let binding = json!({
            "apiVersion": format!("{RBAC}/v1"),
            "kind": format!("{kind}Binding"),
            "metadata": {"name": name, "namespace": space},
            "roleRef": {"apiGroup": RBAC, "kind": kind, "name": role},
            "subjects": [account],
        });
        plane.api().apply(&binding).await?;
    }
    Ok(())
}

/// For each permission in the manifest, creates a service account that has all the others.
async fn add_accounts(plane: &ControlPlane) -> Result<Vec<Permission>> {
    let root = format!("/apis/{RBAC}/v1");
    let role = plane.api().get(&format!("{root}/clusterroles/{ROLE}")).await?;
    let mut permissions = Permission::all(&role["rules"])?;
    for permission in &permissions {
        let (name, rules) = (permission.name(), permission.removed_from(&role["rules"]));
        let role = json!({"apiVersion": format!("{RBAC}/v1"), "kind": "ClusterRole",
            "metadata": {"name": name}, "rules": rules});
        plane.api().apply(&role).await?;
        add_account(plane, &name, &[("ClusterRole", &name), ("Role", ROLE)]).await?;
    }
    let path = format!("{root}/namespaces/kube-system/roles/{ROLE}");
    for permission in Permission::all(&plane.api().get(&path).await?["rules"])? {
        add_account(plane, &permission.name(), &[("ClusterRole", ROLE)]).await?;
        permissions.push(permission);
    }
    Ok(permissions)
}

/// Creates a pod with a volume claim, on a node whose kubelet closes every connection.
async fn mount_claim(plane: &ControlPlane) -> Result<JoinSet<()>> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    // Without labels kwok does not manage the node, so it retains this address.
    let mut disks = node("disks");
    disks["metadata"]["labels"] = json!({});
    plane.api().apply(&disks).await?;
    let addresses = json!([{"type": "InternalIP", "address": address.ip()}]);
    let daemons = json!({"kubeletEndpoint": {"Port": address.port()}});
    let status = json!({"status": {"addresses": addresses, "daemonEndpoints": daemons}});
    plane.api().patch("/api/v1/nodes/disks/status", &status).await?;
    plane.api().apply(&namespace("shop")).await?;
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let metadata = json!({"name": "data", "namespace": "shop"});
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec});
    plane.api().apply(&claim).await?;
    let mut db = pod("shop", "db", "disks");
    db["spec"]["volumes"] =
        json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    plane.api().apply(&db).await?;
    let mut kubelet = JoinSet::new();
    kubelet.spawn(async move { while listener.accept().await.is_ok() {} });
    Ok(kubelet)
}

/// Waits until a source's health reason satisfies the predicate.
async fn until(node: &Node, source: &str, predicate: impl Fn(&str) -> bool) -> Result<()> {
    eventually(source, WAIT_TIMEOUT, async || {
        let row = node.client().resource(&format!("source:{source}")).await?;
        ensure!(row["reason"].as_str().is_some_and(&predicate), "{row}");
        Ok::<_, anyhow::Error>(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_the_manifest_permits_what_a_source_needs_and_nothing_else()
-> Result<()> {
    let Some(plane) = plane().await? else { return Ok(()) };
    plane.kubectl(&["apply", "--filename", MANIFEST])?;
    let _kubelet = mount_claim(&plane).await?;
    let permissions = add_accounts(&plane).await?;
    let names = permissions.iter().map(Permission::name).chain([ACCOUNT.to_owned()]);
    let sources = names.map(|name| {
        let kubeconfig = plane.kubeconfig_of_account(ACCOUNT, &name)?;
        Ok(json!({"kubernetes": {"name": name, "kubeconfig_file": kubeconfig}}))
    });
    let sources = Value::Array(sources.collect::<Result<_>>()?);
    let config = Config::new().timing("1s", "500ms").extra(&format!("sources: {sources}"));
    let node = Node::start(&config).await?;
    for permission in &permissions {
        until(&node, &permission.name(), |reason| reason.contains(&permission.text())).await?;
    }
    // By now, any missing permission would have been reported too.
    let all = " kinds, metrics.k8s.io is not installed";
    until(&node, ACCOUNT, |reason| reason.ends_with(all)).await?;
    let row = node.client().resource(&format!("source:{ACCOUNT}")).await?;
    ensure!(row["health_status"] == "HEALTHY", "{row}");
    Ok(())
}
