//! Findings of a source that watches a mock API server. The area `findings` compares the rules with a real one.

use kit::findings::RuleResult;
use serde_json::{Value, json};
use tokio::{sync::watch, time::timeout};

use super::*;
use crate::{
    access::Access,
    clock,
    testing::server::{MockCluster, MockResponse, WAIT_TIMEOUT},
};

type Parts = BTreeMap<String, Assessment>;

struct Store(watch::Sender<Parts>);

impl FindingStore for Store {
    fn is_enabled(&self) -> bool {
        true
    }

    fn report(&self, _: &ResourceId, assessment: Assessment) {
        self.0.send_modify(|parts| drop(parts.insert(assessment.part.clone(), assessment)));
    }
}

/// Serves lists by their plural name, or 403 for `"forbidden"`. A custom resource is installed if it has a list.
async fn assess(lists: Value) -> Parts {
    let (sender, mut parts) = watch::channel(Parts::new());
    let reporter =
        Reporter { store: Arc::new(Store(sender)), source: "source:prod".parse().unwrap() };
    let respond = move |path: &str| {
        let plural = path.split('?').next().unwrap().rsplit('/').next().unwrap();
        let names = lists.as_object().unwrap().keys().filter(|_| !path.contains("calico"));
        let installed: Vec<_> = names.map(|name| json!({"name": name})).collect();
        match &lists[plural] {
            Value::String(message) => MockResponse::error(403, message),
            _ if path.contains("watch=true") => MockResponse::Watch(Vec::new()),
            items => MockResponse::json(
                &json!({"metadata": {"resourceVersion": "1"}, "items": items, "resources": installed}),
            ),
        }
    };
    let access = |url| Access::Server { url, token: None, authority: None };
    let _cluster = MockCluster::reporting(access, Some(reporter), respond).await;
    let complete = timeout(WAIT_TIMEOUT, parts.wait_for(|parts| parts.len() == 4)).await;
    complete.unwrap().unwrap().clone()
}

fn results(parts: &Parts, rule: &str) -> Vec<String> {
    let all = parts.values().flat_map(|part| &part.results).filter(|result| result.rule == rule);
    let format = |RuleResult { resource_id, subject, verdict, .. }: &RuleResult| {
        let verdict = match verdict {
            Verdict::Pass => "pass",
            Verdict::Fail(evidence) => evidence.as_str(),
            Verdict::Expected { .. } => "excepted",
            Verdict::NotAssessed(_) => "not assessed",
        };
        format!("{} [{subject}] {verdict}", resource_id.as_str().rsplit(':').next().unwrap())
    };
    all.map(format).collect()
}

fn object(namespace: &str, name: &str, spec: &Value) -> Value {
    json!({"metadata": {"namespace": namespace, "name": name, "labels": {"app": name}}, "spec": spec})
}

#[tokio::test]
async fn workload_is_judged_by_all_its_pods_and_its_template() {
    let debugger = json!({"ephemeralContainers": [{"name": "debug", "securityContext": {"privileged": true}}]});
    let mut pods = [object("web", "db-0", &json!({})), object("web", "db-1", &debugger)];
    for pod in &mut pods {
        pod["metadata"]["ownerReferences"] =
            json!([{"kind": "StatefulSet", "name": "db", "controller": true}]);
    }
    let on_host = json!({"template": {"spec": {"hostPID": true}}});
    let parts = assess(json!({
        "pods": pods,
        "statefulsets": [object("web", "db", &on_host)],
        "cronjobs": [object("web", "backup", &json!({"jobTemplate": {"spec": on_host}}))],
        "daemonsets": [object("kube-system", "kube-proxy", &on_host), object("web", "kube-proxy", &on_host)],
        "deployments": [object("web", "odd", &json!({"template": {"spec": {"hostPID": "yes"}}}))],
    }));
    let expected = [
        "odd [] not assessed",
        "db [] hostPID; privileged in container debug",
        "kube-proxy [] excepted",
        "kube-proxy [] hostPID",
        "backup [] hostPID",
    ];
    assert_eq!(results(&parts.await, "pod-security-baseline"), expected);
}

#[tokio::test]
async fn user_namespace_allows_root_unless_an_older_version_is_pinned() {
    let context = json!({"hostUsers": false, "securityContext": {"runAsUser": 0}});
    let namespace = |name: &str, version: &str| {
        json!({"metadata": {"name": name, "labels": {"pod-security.kubernetes.io/enforce": "baseline",
            "pod-security.kubernetes.io/warn": "restricted", "pod-security.kubernetes.io/warn-version": version}}})
    };
    let parts = assess(json!({
        "namespaces": [namespace("new", "latest"), namespace("old", "v1.34")],
        "pods": (["new", "old", "unlabelled"].map(|name| object(name, name, &context))),
    }));
    assert_eq!(
        results(&parts.await, "pod-security-restricted"),
        ["new [] pass", "old [] runAsUser is 0"]
    );
}

#[tokio::test]
async fn policy_isolates_one_direction_unless_another_allows_everything() {
    let none = json!({});
    let selector =
        json!({"matchExpressions": [{"key": "app", "operator": "In", "values": ["shop"]}]});
    let open = json!({"podSelector": selector, "policyTypes": ["Ingress", "Egress"], "ingress": [{}],
        "egress": [{"to": [{"podSelector": {}}]}]});
    let parts = assess(json!({
        "pods": [object("mesh", "api", &none), object("web", "db", &none), object("web", "shop", &none),
            object("web", "host", &json!({"hostNetwork": true}))],
        "networkpolicies": [object("web", "deny", &json!({"policyTypes": ["Ingress"]})), object("web", "open", &open)],
        "ciliumnetworkpolicies": [object("mesh", "any", &none)],
    })).await;
    assert_eq!(
        results(&parts, "network-policy-ingress"),
        [
            "api [] not assessed",
            "db [] pass",
            "shop [] NetworkPolicy open allows all addresses and ports"
        ]
    );
    assert_eq!(
        results(&parts, "network-policy-egress")[1..],
        ["db [] no NetworkPolicy of the type Egress selects its pods", "shop [] pass"]
    );
}

#[tokio::test]
async fn subject_added_to_a_default_binding_is_reported_and_a_missing_permission_passes_nothing() {
    let role = json!({"kind": "ClusterRole", "name": "cluster-admin"});
    let groups = ["system:masters", "dev", "system:serviceaccounts"]
        .map(|name| json!({"kind": "Group", "name": name}));
    let parts = assess(json!({
        "clusterroles": [{"metadata": {"name": "cluster-admin", "labels": {"kubernetes.io/bootstrapping": "rbac-defaults"}},
            "rules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}]}],
        "clusterrolebindings": [{"metadata": {"name": "a:b"}, "roleRef": role, "subjects": groups}],
        "rolebindings": [{"metadata": {"name": "ci", "namespace": "web"}, "roleRef": role,
            "subjects": [{"kind": "ServiceAccount", "name": "ci"}]}],
        "pods": [object("web", "db", &json!({}))],
        "networkpolicies": "forbidden",
    })).await;
    let added = "prod [Group dev] ClusterRoleBinding a:b to ClusterRole cluster-admin allows every verb on every resource";
    assert_eq!(results(&parts, "rbac-wildcard"), [added, "prod [Group system:masters] excepted"]);
    assert!(results(&parts, "rbac-public")[0].starts_with("prod [Group system:serviceaccounts]"));
    assert!(results(&parts, "rbac-namespace")[0].starts_with("web [ServiceAccount web/ci]"));
    assert!(parts["network"].problem.as_ref().unwrap().contains("[networkpolicies]"));
    assert!(parts["network"].results.is_empty() && parts["images"].rules.is_empty());
}

#[tokio::test]
async fn report_counts_only_for_the_running_digest_in_its_namespace() {
    let pod = |namespace: &str, name: &str, id: &str| {
        let mut pod =
            object(namespace, name, &json!({"containers": [{"name": "main", "image": "nginx:1"}]}));
        pod["status"] = json!({"containerStatuses": [{"name": "main", "imageID": id}]});
        pod
    };
    let report = json!({"updateTimestamp": clock::now(), "registry": {"server": "index.docker.io"},
        "artifact": {"repository": "library/nginx", "tag": "1", "digest": "sha256:aa"},
        "vulnerabilities": [{"vulnerabilityID": "CVE-1", "severity": "HIGH", "resource": "zlib", "fixedVersion": "2"}]});
    let parts = assess(json!({
        "pods": [pod("dev", "other", "nginx@sha256:aa"), pod("web", "moved", "nginx@sha256:bb"),
            pod("web", "pulling", ""), pod("web", "same", "docker.io/library/nginx@sha256:aa")],
        "vulnerabilityreports": [{"metadata": {"namespace": "web", "name": "scan"}, "report": report}],
    })).await;
    let expected = [
        "other [nginx] not assessed",
        "moved [nginx] not assessed",
        "pulling [nginx] pass",
        "same [nginx] pass",
    ];
    assert_eq!(results(&parts, "vulnerability-critical"), expected);
    assert!(results(&parts, "vulnerability-high")[3].contains("CVE-1"));
}
