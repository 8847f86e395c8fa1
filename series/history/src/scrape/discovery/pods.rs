//! The running pods of a Kubernetes cluster, with the labels that Prometheus gives them.

use std::time::Duration;

use client::http::describe_chain;
use reqwest::Method;
use serde_json::Value;
use series::Labels;

use super::ADDRESS;
use crate::{Endpoint, endpoint};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_RESPONSE_BYTES: usize = 32 << 20;
const MAX_PAGES: usize = 1_000;
const META: &str = "__meta_kubernetes_pod_";

pub(super) async fn find(
    server: &Endpoint,
    namespaces: &[String],
    annotated: bool,
) -> Result<Vec<Labels>, String> {
    let scopes = namespaces.iter().map(|name| format!("/api/v1/namespaces/{name}/pods"));
    let mut found = Vec::new();
    for path in scopes.chain(namespaces.is_empty().then(|| "/api/v1/pods".to_owned())) {
        let mut next = String::new();
        for _ in 0..MAX_PAGES {
            let page = list(server, &path, &next).await?;
            let pods = page["items"].as_array().into_iter().flatten();
            found.extend(pods.flat_map(|pod| targets(pod, annotated)));
            text(&page["metadata"]["continue"]).clone_into(&mut next);
            if next.is_empty() {
                break;
            }
        }
    }
    Ok(found)
}

async fn list(server: &Endpoint, path: &str, next: &str) -> Result<Value, String> {
    let mut url = server.url.clone();
    url.set_path(&format!("{}{path}", server.url.path().trim_end_matches('/')));
    url.query_pairs_mut().extend_pairs([
        ("limit", "200"),
        ("fieldSelector", "status.phase=Running"),
        ("continue", next),
    ]);
    let response = server
        .request(Method::GET, url)
        .await?
        .timeout(REQUEST_TIMEOUT)
        .send()
        .await
        .map_err(describe_chain)?;
    let page: Value = serde_json::from_slice(&endpoint::body(response, MAX_RESPONSE_BYTES).await?)
        .map_err(|error| error.to_string())?;
    if page["kind"] == "PodList" {
        Ok(page)
    } else {
        Err("the response is not a list of pods".to_owned())
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns one target per container port, or one for the annotated port.
fn targets(pod: &Value, annotated: bool) -> Vec<Labels> {
    let (metadata, ip) = (&pod["metadata"], text(&pod["status"]["podIP"]));
    let annotation = |key: &str| text(&metadata["annotations"][format!("prometheus.io/{key}")]);
    // Permission to annotate a pod must not allow scraping an address other than the pod's.
    let is_valid = ["", "http", "https"].contains(&annotation("scheme"))
        && (annotation("port").is_empty() || annotation("port").parse::<u16>().is_ok());
    if ip.is_empty() || annotated && (annotation("scrape") != "true" || !is_valid) {
        return Vec::new();
    }
    let address = |port: &str| match (ip.contains(':'), port) {
        (false, "") => ip.to_owned(),
        (false, _) => format!("{ip}:{port}"),
        (true, _) => format!("[{ip}]:{port}").trim_end_matches(':').to_owned(),
    };
    let mut labels = meta_labels(pod);
    if annotated {
        let own = [
            ("namespace", text(&metadata["namespace"])),
            ("pod", text(&metadata["name"])),
            ("__metrics_path__", annotation("path")),
            ("__scheme__", annotation("scheme")),
        ];
        labels = Labels::of(labels.iter().chain(own));
        if !annotation("port").is_empty() {
            return vec![labels.with(ADDRESS, &address(annotation("port")))];
        }
    }
    let mut all = Vec::new();
    for container in pod["spec"]["containers"].as_array().into_iter().flatten() {
        let labels = labels.with(&format!("{META}container_name"), text(&container["name"]));
        for port in container["ports"].as_array().map_or(&[Value::Null][..], Vec::as_slice) {
            let number =
                port["containerPort"].as_u64().map(|number| number.to_string()).unwrap_or_default();
            let labels = labels.with(&format!("{META}container_port_name"), text(&port["name"]));
            all.push(
                labels
                    .with(&format!("{META}container_port_number"), &number)
                    .with(ADDRESS, &address(&number)),
            );
        }
    }
    all
}

fn meta_labels(pod: &Value) -> Labels {
    let (metadata, status) = (&pod["metadata"], &pod["status"]);
    let ready = status["conditions"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|condition| condition["type"] == "Ready");
    let ready = ready.map_or("unknown", |condition| text(&condition["status"])).to_lowercase();
    let owner = &metadata["ownerReferences"][0];
    let own = [
        ("name", text(&metadata["name"])),
        ("uid", text(&metadata["uid"])),
        ("ip", text(&status["podIP"])),
        ("host_ip", text(&status["hostIP"])),
        ("phase", text(&status["phase"])),
        ("ready", &ready),
        ("node_name", text(&pod["spec"]["nodeName"])),
        ("controller_kind", text(&owner["kind"])),
        ("controller_name", text(&owner["name"])),
    ];
    let mut all: Vec<(String, &str)> =
        own.map(|(name, value)| (format!("{META}{name}"), value)).into();
    for kind in ["label", "annotation"] {
        for (key, value) in metadata[format!("{kind}s")].as_object().into_iter().flatten() {
            let key = key.replace(|found: char| !found.is_ascii_alphanumeric(), "_");
            all.extend([
                (format!("{META}{kind}_{key}"), text(value)),
                (format!("{META}{kind}present_{key}"), "true"),
            ]);
        }
    }
    Labels::of(
        all.iter()
            .map(|(name, value)| (&**name, *value))
            .chain([("__meta_kubernetes_namespace", text(&metadata["namespace"]))]),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn annotations_cannot_redirect_the_scrape_to_another_host() {
        for (scheme, port, expected) in [
            ("https", "80", &["[fd00::1]:80"][..]),
            ("http://other/#", "80", &[]),
            ("", "80@other", &[]),
        ] {
            let notes = json!({"prometheus.io/scrape": "true", "prometheus.io/scheme": scheme, "prometheus.io/port": port});
            let found = targets(
                &json!({"metadata": {"annotations": notes}, "status": {"podIP": "fd00::1"}}),
                true,
            );
            assert_eq!(
                found.iter().map(|labels| labels.get(ADDRESS)).collect::<Vec<_>>(),
                expected
            );
        }
    }
}
