//! A node whose actions have exactly the permissions that the manual lists.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use axum::{
    Router,
    body::Bytes,
    http::{HeaderMap, Method, StatusCode, Uri},
};
use bellwether_tests::{
    Client, Config, Node,
    component::root,
    eventually,
    kubernetes::{
        User,
        objects::{FAILING, deployment, job, namespace},
    },
    operations::{action, with},
    proxy::Proxy,
};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::capacity::{self, FORECAST};
use crate::support::{Plane, WAIT_TIMEOUT, add_nodes, plane};

pub(super) struct Fixture {
    pub(super) node: Node,
    pub(super) client: Client,
    /// The source's connection to the API server.
    pub(super) source: Proxy,
    pub(super) plane: Plane,
}

impl Fixture {
    pub(super) async fn start() -> Result<Option<Self>> {
        let Some(plane) = plane().await? else { return Ok(None) };
        add_nodes(&plane, &["n1"]).await?;
        let (source, mut node) =
            (Proxy::start(plane.address()).await?, Node::prepare(&Config::new())?);
        let own = account_of_manual(&plane, node.dir()).await?;
        let lossy = lossy_proxy(&plane, node.dir()).await?;
        plane
            .allow(
                &json!([{"apiGroups": ["apps"], "resources": ["deployments"], "verbs": ["get"]}]),
            )
            .await?;
        let actions = json!(actions(&own, &lossy, &plane.kubeconfig(User::Reader, None)?));
        let kubeconfig = plane.kubeconfig(User::Admin, Some(source.address()))?;
        let keys = json!({"name": "test", "kubeconfig_file": kubeconfig});
        node.configure(
            &Config::new().extra(&format!(
                "sources: [{{kubernetes: {keys}}}]\nactions: {actions}\n{FORECAST}"
            )),
        )?;
        node.launch().await?;
        Ok(Some(Self { client: node.client(), node, source, plane }))
    }

    /// Creates a Deployment with one replica, and returns its resource id and API path once it is available.
    pub(super) async fn deploy(&self, name: &str) -> Result<(String, String)> {
        let mut object = deployment("shop", name, 1);
        object["metadata"]["labels"] = json!({"team": "shop"});
        let template = &mut object["spec"]["template"];
        template["metadata"]["labels"]["team"] = json!("shop");
        template["spec"]["containers"][0]["resources"] = json!({});
        self.plane.api().apply(&object).await?;
        let id = format!("deployment:test:shop:{name}");
        self.until(&id, "1 of 1").await?;
        Ok((id, format!("/apis/apps/v1/namespaces/shop/deployments/{name}")))
    }

    /// Returns the resource id and API path of a pod of a Deployment, once it is discovered.
    pub(super) async fn pod(&self, deployment: &str) -> Result<(String, String)> {
        let pods = "/api/v1/namespaces/shop/pods";
        eventually("a pod is discovered", WAIT_TIMEOUT, async || {
            let list =
                self.plane.api().get(&format!("{pods}?labelSelector=app={deployment}")).await?;
            let metadata = &list["items"][0]["metadata"];
            ensure!(metadata["deletionTimestamp"].is_null(), "it is terminating");
            let name = metadata["name"].as_str().context("no pod")?;
            let id = format!("pod:test:shop:{name}");
            self.client.resource(&id).await.map(|_| (id, format!("{pods}/{name}")))
        })
        .await
    }

    /// Waits until a resource contains the text.
    pub(super) async fn until(&self, id: &str, text: &str) -> Result<()> {
        eventually(id, WAIT_TIMEOUT, async || {
            let row = self.client.resource(id).await?;
            ensure!(row.to_string().contains(text), "{row}");
            Ok(())
        })
        .await
    }
}

fn actions(own: &Path, lossy: &Path, reader: &Path) -> Vec<Value> {
    let build = |name: &str, file: &Path, operation: &str| {
        let metadata =
            json!({"namespace": "shop", "generateName": "task-", "labels": {"team": "shop"}});
        let keys = match operation {
            "scale" => json!({"by": 5, "min": 1, "max": 2}),
            // A Job that has not failed is discovered only after a minute.
            "create" => {
                json!({"template": with(job("shop", "", FAILING), &json!({"metadata": metadata}))})
            }
            _ => json!({}),
        };
        action(
            name,
            ("kubernetes", &json!({"operation": operation, "kubeconfig_file": file})),
            keys,
        )
    };
    let heal =
        json!({"when": "critical", "verify": "1m", "resources": ["deployment:test:shop:web"]});
    let resize = json!({"operation": "scale", "to": 3, "min": 1, "max": 3, "kubeconfig_file": own});
    let mut all = vec![
        action("sleep", ("kubernetes", &json!({"to": 0, "min": 0})), resize.clone()),
        action("wake", ("kubernetes", &json!({"to": 1, "min": 0})), resize.clone()),
        with(build("heal", own, "restart"), &heal),
        with(build("resize", own, "scale"), &json!({"mode": "approve", "kubernetes": resize})),
        with(build("evict-once", own, "evict"), &json!({"cooldown": "1h"})),
        build("forbidden", reader, "restart"),
    ];
    all.extend(capacity::actions(own, lossy));
    for operation in ["restart", "scale", "cordon", "evict", "create", "delete"] {
        all.push(build(operation, own, operation));
        all.push(build(&format!("lossy-{operation}"), lossy, operation));
    }
    all
}

/// Applies the manual's `rbac.yaml`, and returns a kubeconfig for its account.
async fn account_of_manual(plane: &Plane, directory: &Path) -> Result<PathBuf> {
    for name in ["shop", "monitoring"] {
        plane.api().apply(&namespace(name)).await?;
    }
    let page = fs::read_to_string(root().join("docs/reference/actions.md"))?;
    let block = page.split("```").find_map(|block| block.strip_prefix("yaml\n# rbac.yaml"));
    let file = directory.join("rbac.yaml");
    fs::write(&file, block.context("the manual has no rbac.yaml")?)?;
    plane.kubectl(&["apply", "--filename", &file.to_string_lossy()])?;
    plane.kubeconfig_of_account("monitoring", "bellwether-actions")
}

/// Starts a proxy that replaces the response to each successful change with 504, and returns a kubeconfig for it.
async fn lossy_proxy(plane: &Plane, directory: &Path) -> Result<PathBuf> {
    let ((token, certificate), server) = (plane.credentials(), plane.address());
    let certificate = reqwest::Certificate::from_pem(certificate.as_bytes())?;
    let http = reqwest::Client::builder().tls_certs_only([certificate]).build()?;
    let forward = move |method: Method, uri: Uri, headers: HeaderMap, body: Bytes| async move {
        let is_change = method != Method::GET && uri.query().is_none();
        let request = http.request(method, format!("https://{server}{uri}")).headers(headers);
        let response = request.body(body).send().await.expect("the API server responds");
        if is_change && response.status().is_success() {
            return (StatusCode::GATEWAY_TIMEOUT, Bytes::new());
        }
        (response.status(), response.bytes().await.unwrap_or_default())
    };
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let kubeconfig = json!({
        "clusters": [{"name": "c", "cluster": {"server": format!("http://{}", listener.local_addr()?)}}],
        "users": [{"name": "u", "user": {"tokenFile": token}}],
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "c",
    });
    tokio::spawn(axum::serve(listener, Router::new().fallback(forward)).into_future());
    let file = directory.join("lossy.kubeconfig");
    fs::write(&file, kubeconfig.to_string())?;
    Ok(file)
}
