//! Generated bindings must grant the same dangerous permissions for us as for `kubectl auth can-i`.

use anyhow::{Result, ensure};
use bellwether_tests::{
    control::{note, seeded},
    kubernetes::{ControlPlane, Part, User},
};
use rand::{RngExt, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};

use super::{findings, new_plane, text, watch};

const BINDINGS: usize = 36;
const RBAC: &str = "rbac.authorization.k8s.io";
/// Verbs, the resource in our evidence, and the arguments of `can-i`. With `-A`, the request has no namespace.
const QUESTIONS: [(&str, &str, &str); 12] = [
    ("*", "*", "*"),
    ("get list watch", "secrets", "secrets"),
    ("create get", "pods/exec", "pods --subresource=exec"),
    ("create get", "nodes/proxy", "nodes --subresource=proxy -A"),
    ("create", "serviceaccounts/token", "serviceaccounts --subresource=token"),
    ("impersonate", "serviceaccounts", "serviceaccounts"),
    ("impersonate", "users", "users -A"),
    ("impersonate", "groups", "groups/system:masters -A"),
    ("bind", "roles", "roles"),
    ("bind", "clusterroles", "clusterroles/cluster-admin"),
    ("escalate", "roles", "roles"),
    ("escalate", "clusterroles", "clusterroles -A"),
];

fn rule(rng: &mut StdRng) -> Value {
    let names = usize::from(rng.random_bool(0.3));
    let mut pick = |count: usize, choices: &str| {
        let choices: Vec<_> = choices.split(',').collect();
        (0..count).filter_map(|_| choices.choose(rng).copied()).collect::<Value>()
    };
    json!({
        "apiGroups": pick(1, ",,*,apps,rbac.authorization.k8s.io"),
        "verbs": pick(3, "*,get,list,watch,create,delete,bind,escalate,impersonate"),
        "resources": pick(3, "*,secrets,pods,pods/exec,pods/*,*/exec,*/proxy,nodes/proxy,serviceaccounts,\
            serviceaccounts/token,users,groups,roles,clusterroles"),
        "resourceNames": pick(names, "one,*,cluster-admin,system:masters"),
    })
}

/// Binds a new role to the new subject `s{n}`, and returns the arguments that impersonate it.
async fn bind(plane: &ControlPlane, rng: &mut StdRng, n: usize) -> Result<String> {
    let name = format!("s{n}");
    let object = |kind: &str| {
        let namespace = kind.starts_with("Role").then_some("default");
        json!({"apiVersion": format!("{RBAC}/v1"), "kind": kind, "metadata": {"name": name, "namespace": namespace}})
    };
    let mut role = object(["ClusterRole", "ClusterRole", "Role"][n % 3]);
    role["rules"] = (0..3).map(|_| rule(rng)).collect();
    plane.api().apply(&role).await?;
    let (kind, identity) = match n / 3 % 3 {
        0 => ("User", format!("--as={name}")),
        1 => ("Group", format!("--as=member --as-group={name}")),
        _ => ("ServiceAccount", format!("--as=system:serviceaccount:other:{name}")),
    };
    let mut binding = object(["ClusterRoleBinding", "RoleBinding", "RoleBinding"][n % 3]);
    binding["roleRef"] = json!({"apiGroup": RBAC, "kind": role["kind"], "name": name});
    binding["subjects"] = json!([{"kind": kind, "name": name, "namespace": "other"}]);
    plane.api().apply(&binding).await?;
    Ok(identity)
}

fn can_i(plane: &ControlPlane, question: &str) -> Result<bool> {
    let arguments: Vec<_> = ["auth", "can-i"].into_iter().chain(question.split(' ')).collect();
    match plane.kubectl(&arguments) {
        Err(error) if error.to_string().to_lowercase().contains("error") => Err(error),
        response => Ok(response.is_ok()),
    }
}

fn grants(finding: &Value, verb: &str, resource: &str) -> bool {
    let permissions = text(&finding["evidence"]).split(" allows ").nth(1).unwrap_or_default();
    let permissions = permissions.replace("every verb on every resource", "* *");
    let mut each = permissions.split(", ").filter_map(|one| one.split_once(' '));
    each.any(|(verbs, of)| of == resource && verbs.split('/').any(|one| one == verb))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=findings`"]
async fn integration_findings_generated_bindings_grant_what_kubectl_says() -> Result<()> {
    let Some(plane) = new_plane(&[Part::Store, Part::Server]).await? else { return Ok(()) };
    let mut rng = seeded("bindings").1;
    let mut identities = Vec::new();
    for n in 0..BINDINGS {
        identities.push(bind(&plane, &mut rng, n).await?);
    }
    let node =
        watch(&json!({"name": "test", "kubeconfig_file": plane.kubeconfig(User::Admin, None)?}))
            .await?;
    findings(&node, "state=not_assessed", <[Value]>::is_empty).await?;
    let all = findings(&node, "state=fail", |items| !items.is_empty()).await?;
    let mut verdicts = Vec::new();
    'subjects: for (n, identity) in identities.iter().enumerate() {
        let own: Vec<_> =
            all.iter().filter(|item| text(&item["subject"]).ends_with(&format!("s{n}"))).collect();
        for (verbs, resource, arguments) in QUESTIONS {
            for verb in verbs.split(' ') {
                let question = format!("{verb} {arguments} {identity}");
                let theirs = if !can_i(&plane, &question)? {
                    None
                } else if can_i(&plane, &format!("{question} -A"))? {
                    Some("cluster:test")
                } else {
                    Some("namespace:test:default")
                };
                let ours = own
                    .iter()
                    .find(|item| grants(item, verb, resource))
                    .map(|item| text(&item["resource_id"]));
                ensure!(ours == theirs, "can-i {question}: {theirs:?}, but we report {own:?}");
                verdicts.push(theirs);
                // The finding for a wildcard replaces the others.
                if verb == "*" && theirs.is_some() {
                    continue 'subjects;
                }
            }
        }
    }
    note(&format!(
        "{} of {} requests are allowed",
        verdicts.iter().flatten().count(),
        verdicts.len()
    ));
    Ok(())
}
