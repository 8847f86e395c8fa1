//! Finds the subjects whose bindings grant dangerous permissions. Rules are matched as the RBAC authorizer does.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::BoxFuture;
use kit::{
    findings::{Assessment, Verdict},
    source::FeedState,
};
use model::ResourceType;
use serde::Deserialize;

use super::{failure, input::Input};
use crate::{
    ApiResource, ClusterState, Kind, Name, Object, Scope, namespaces::Namespace, object::nullable,
    watch::WatchContext,
};

const PUBLIC: &str = "rbac-public";
const WILDCARD: &str = "rbac-wildcard";
const SECRETS: &str = "rbac-secrets";
const EXEC: &str = "rbac-exec";
const ESCALATION: &str = "rbac-escalation";
/// Any of these permissions within one namespace, which the default roles `edit` and `admin` grant.
const NAMESPACE: &str = "rbac-namespace";
pub(super) const RULES: &[&str] = &[PUBLIC, WILDCARD, SECRETS, EXEC, ESCALATION, NAMESPACE];

const GROUP: &str = "rbac.authorization.k8s.io";
/// The subjects that stand for anyone, or for any pod.
const PUBLIC_SUBJECTS: [&str; 4] = [
    "User system:anonymous",
    "Group system:unauthenticated",
    "Group system:authenticated",
    "Group system:serviceaccounts",
];

/// Requests that lead to further privileges; see <https://kubernetes.io/docs/concepts/security/rbac-good-practices/>.
const PERMISSIONS: [Permission; 12] = [
    Permission::new(WILDCARD, &["*"], "", "*"),
    Permission::new(SECRETS, &["get", "list", "watch"], "", "secrets"),
    // A WebSocket request has the verb `get`.
    Permission::new(EXEC, &["create", "get"], "", "pods/exec"),
    Permission::new(EXEC, &["create", "get"], "", "nodes/proxy").cluster_only(),
    Permission::new(ESCALATION, &["create"], "", "serviceaccounts/token"),
    Permission::new(ESCALATION, &["impersonate"], "", "serviceaccounts"),
    Permission::new(ESCALATION, &["impersonate"], "", "users").cluster_only(),
    Permission::new(ESCALATION, &["impersonate"], "", "groups").cluster_only().on("system:masters"),
    Permission::new(ESCALATION, &["bind"], GROUP, "roles"),
    Permission::new(ESCALATION, &["bind"], GROUP, "clusterroles").on("cluster-admin"),
    Permission::new(ESCALATION, &["escalate"], GROUP, "roles"),
    Permission::new(ESCALATION, &["escalate"], GROUP, "clusterroles").cluster_only(),
];

struct Permission {
    rule: &'static str,
    verbs: &'static [&'static str],
    group: &'static str,
    resource: &'static str,
    /// An object that is as dangerous as all of them. Other `resourceNames` make a rule harmless.
    name: &'static str,
    /// True if a RoleBinding cannot grant it.
    is_cluster_only: bool,
}

impl Permission {
    const fn new(
        rule: &'static str,
        verbs: &'static [&'static str],
        group: &'static str,
        resource: &'static str,
    ) -> Self {
        Self { rule, verbs, group, resource, name: "", is_cluster_only: false }
    }

    const fn cluster_only(self) -> Self {
        Self { is_cluster_only: true, ..self }
    }

    const fn on(self, name: &'static str) -> Self {
        Self { name, ..self }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct WireRole {
    #[serde(deserialize_with = "nullable")]
    rules: Vec<PolicyRule>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PolicyRule {
    verbs: Vec<String>,
    api_groups: Vec<String>,
    resources: Vec<String>,
    resource_names: Vec<String>,
}

impl PolicyRule {
    fn allows(&self, verb: &str, permission: &Permission) -> bool {
        let has =
            |list: &[String], wanted: &str| list.iter().any(|one| one == "*" || one == wanted);
        let has_subresource =
            |(_, wanted)| self.resources.iter().any(|one| one.strip_prefix("*/") == Some(wanted));
        has(&self.verbs, verb)
            && has(&self.api_groups, permission.group)
            && (has(&self.resources, permission.resource)
                || permission.resource.split_once('/').is_some_and(has_subresource))
            && (self.resource_names.is_empty()
                || self.resource_names.iter().any(|name| name == permission.name))
    }
}

/// The dangerous permissions of a Role or ClusterRole.
#[derive(Debug, Clone, Deserialize)]
#[serde(from = "WireRole")]
struct Role(Vec<Grant>);

#[derive(Debug, Clone)]
struct Grant {
    rule: &'static str,
    is_cluster_only: bool,
    /// Such as `get/list secrets`.
    text: String,
}

impl From<WireRole> for Role {
    fn from(WireRole { rules }: WireRole) -> Self {
        let mut grants = Vec::new();
        for permission in &PERMISSIONS {
            let mut verbs = permission.verbs.to_vec();
            verbs.retain(|verb| rules.iter().any(|rule| rule.allows(verb, permission)));
            if verbs.is_empty() {
                continue;
            }
            let &Permission { rule, resource, is_cluster_only, .. } = permission;
            // It implies the others.
            if rule == WILDCARD {
                let text = "every verb on every resource".to_owned();
                return Self(vec![Grant { rule, is_cluster_only, text }]);
            }
            grants.push(Grant {
                rule,
                is_cluster_only,
                text: format!("{} {resource}", verbs.join("/")),
            });
        }
        Self(grants)
    }
}

impl Kind for Role {
    const API_RESOURCE: ApiResource = ApiResource {
        group: GROUP,
        version: "v1",
        kind: "Role",
        plural: "roles",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "role";
    const TYPE: Option<ResourceType> = None;
}

/// A RoleBinding or ClusterRoleBinding.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Binding {
    role_ref: Reference,
    #[serde(deserialize_with = "nullable")]
    subjects: Box<[Reference]>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Reference {
    kind: String,
    name: String,
    namespace: Option<String>,
}

impl Kind for Binding {
    const API_RESOURCE: ApiResource =
        ApiResource { kind: "RoleBinding", plural: "rolebindings", ..Role::API_RESOURCE };
    const PREFIX: &'static str = "binding";
    const TYPE: Option<ResourceType> = None;
}

pub(super) struct Rbac {
    roles: Input<Role>,
    cluster_roles: Input<Role>,
    bindings: Input<Binding>,
    cluster_bindings: Input<Binding>,
}

/// By the cluster or namespace and the rule, and then by subject.
type Failures = BTreeMap<(Name, &'static str), BTreeMap<String, Evidence>>;

#[derive(Default)]
struct Evidence {
    /// The permissions, by the binding that grants them.
    grants: BTreeMap<String, BTreeSet<String>>,
    has_custom_binding: bool,
}

impl Rbac {
    pub(super) fn new() -> Self {
        let cluster_scoped = |kind, plural| Role::API_RESOURCE.cluster_scoped(kind, plural);
        Self {
            roles: Input::default(),
            cluster_roles: Input::new(cluster_scoped("ClusterRole", "clusterroles")),
            bindings: Input::default(),
            cluster_bindings: Input::new(cluster_scoped(
                "ClusterRoleBinding",
                "clusterrolebindings",
            )),
        }
    }

    pub(super) fn watches<'a>(&'a self, context: WatchContext<'a>) -> Vec<BoxFuture<'a, ()>> {
        let mut watches = context.watches_of(&self.roles);
        watches.extend(context.watches_of(&self.cluster_roles));
        watches.extend(context.watches_of(&self.bindings));
        watches.extend(context.watches_of(&self.cluster_bindings));
        watches
    }

    pub(super) fn feeds(&self) -> Vec<FeedState> {
        vec![
            self.roles.status(),
            self.cluster_roles.status(),
            self.bindings.status(),
            self.cluster_bindings.status(),
        ]
    }

    pub(super) fn assess(&self, state: &ClusterState, assessment: &mut Assessment) {
        let of_cluster =
            [PUBLIC, WILDCARD, SECRETS, EXEC, ESCALATION].map(|rule| (Name::cluster(), rule));
        let of_namespaces =
            state.all::<Namespace>().map(|namespace| (namespace.name.clone(), NAMESPACE));
        let mut failures: Failures =
            of_namespaces.chain(of_cluster).map(|key| (key, BTreeMap::new())).collect();
        for binding in self.cluster_bindings.objects.lock().values() {
            self.add(binding, None, &mut failures);
        }
        for binding in self.bindings.objects.lock().values() {
            self.add(binding, binding.name.namespace(), &mut failures);
        }
        for ((name, rule), subjects) in failures {
            let id = state.id(&name);
            if subjects.is_empty() {
                assessment.push(rule, &id, "", Verdict::Pass);
            }
            for (subject, evidence) in subjects {
                let grants = evidence.grants.into_iter().map(|(binding, permissions)| {
                    format!("{binding} allows {}", Vec::from_iter(permissions).join(", "))
                });
                let reason =
                    (!evidence.has_custom_binding).then_some("a default binding of Kubernetes");
                assessment.push(
                    rule,
                    &id,
                    &subject,
                    failure(Vec::from_iter(grants).join("; "), reason),
                );
            }
        }
    }

    fn add(&self, binding: &Object<Binding>, namespace: Option<&str>, failures: &mut Failures) {
        let Reference { kind: role_kind, name: role_name, .. } = &binding.role_ref;
        let is_local = role_kind == "Role";
        let roles = if is_local { &self.roles } else { &self.cluster_roles }.objects.lock();
        let Some(role) = roles.get(&Name::of::<Role>(namespace.filter(|_| is_local), role_name))
        else {
            return;
        };
        let resource =
            namespace.map_or_else(Name::cluster, |name| Name::of::<Namespace>(None, name));
        let source = match namespace {
            Some(_) => format!("RoleBinding {} to {role_kind} {role_name}", binding.name.short()),
            // These names may contain colons.
            None => {
                format!("ClusterRoleBinding {} to {role_kind} {role_name}", binding.name.rest())
            }
        };
        for grant in role.0.iter().filter(|grant| namespace.is_none() || !grant.is_cluster_only) {
            for subject in &binding.subjects {
                let subject = match subject.namespace.as_deref().or(namespace) {
                    Some(home) if subject.kind == "ServiceAccount" => {
                        format!("ServiceAccount {home}/{}", subject.name)
                    }
                    _ => format!("{} {}", subject.kind, subject.name),
                };
                let rule = match namespace {
                    _ if PUBLIC_SUBJECTS.contains(&subject.as_str()) => PUBLIC,
                    Some(_) => NAMESPACE,
                    None => grant.rule,
                };
                let is_default = role.labels.contains_key("kubernetes.io/bootstrapping")
                    && is_default_subject(role_name, &subject);
                let evidence = failures
                    .entry((resource.clone(), rule))
                    .or_default()
                    .entry(subject)
                    .or_default();
                evidence.has_custom_binding |= !is_default;
                evidence.grants.entry(source.clone()).or_default().insert(grant.text.clone());
            }
        }
    }
}

/// Returns true if the API server or kubeadm binds this default role to this subject.
fn is_default_subject(role: &str, subject: &str) -> bool {
    match role {
        "cluster-admin" => {
            matches!(subject, "Group system:masters" | "Group kubeadm:cluster-admins")
        }
        "system:kube-controller-manager" => subject == "User system:kube-controller-manager",
        "system:kubelet-api-admin" => subject == "User kube-apiserver-kubelet-client",
        _ => role
            .strip_prefix("system:controller:")
            .is_some_and(|name| subject.strip_prefix("ServiceAccount kube-system/") == Some(name)),
    }
}
