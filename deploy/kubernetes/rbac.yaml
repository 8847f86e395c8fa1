# Generated from deploy/helm/bellwether by `make fix`.
apiVersion: v1
kind: Namespace
metadata:
  name: bellwether
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: bellwether
  namespace: bellwether
  labels:
    app.kubernetes.io/name: bellwether
    app.kubernetes.io/instance: bellwether
    app.kubernetes.io/version: "0.5.0"
---
# Read-only access, without Secrets, ConfigMaps or logs. If a permission is missing, `bellwether source list` names it and
# the remaining resources are still monitored.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bellwether.bellwether
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
rules:
  - apiGroups: [""]
    resources: [nodes, namespaces, pods, services, persistentvolumeclaims, resourcequotas, events]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [deployments, statefulsets, daemonsets]
    verbs: [list, watch]
  - apiGroups: [batch]
    resources: [jobs, cronjobs]
    verbs: [list, watch]
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [list, watch]
  # Disk and network usage, read from the kubelets. If the cluster's CA did not sign their certificates, requests must go
  # through the API server, which requires nodes/proxy instead. That permission also allows running commands in pods.
  - apiGroups: [""]
    resources: [nodes/stats]
    verbs: [get]
  # Resource usage of nodes and pods, if metrics-server is installed.
  - apiGroups: [metrics.k8s.io]
    resources: [nodes, pods]
    verbs: [list]
---
# Read-only access, without Secrets, ConfigMaps or logs. If a permission is missing, `bellwether source list` names it and
# the remaining resources are still monitored.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bellwether
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
rules:
  - apiGroups: [""]
    resources: [nodes, namespaces, pods, services, persistentvolumeclaims, resourcequotas, events]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [deployments, statefulsets, daemonsets]
    verbs: [list, watch]
  - apiGroups: [batch]
    resources: [jobs, cronjobs]
    verbs: [list, watch]
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [list, watch]
  # Disk and network usage, read from the kubelets. If the cluster's CA did not sign their certificates, requests must go
  # through the API server, which requires nodes/proxy instead. That permission also allows running commands in pods.
  - apiGroups: [""]
    resources: [nodes/stats]
    verbs: [get]
  # Resource usage of nodes and pods, if metrics-server is installed.
  - apiGroups: [metrics.k8s.io]
    resources: [nodes, pods]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bellwether.bellwether
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bellwether.bellwether
subjects:
  - kind: ServiceAccount
    name: bellwether
    namespace: bellwether
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bellwether
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bellwether
subjects:
  - kind: ServiceAccount
    name: bellwether
    namespace: bellwether
---
# Leader election leases, which show whether the controller manager and the scheduler are running.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bellwether.bellwether
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
  namespace: kube-system
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [kube-controller-manager, kube-scheduler]
    verbs: [get]
---
# Leader election leases, which show whether the controller manager and the scheduler are running.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bellwether
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
  namespace: kube-system
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [kube-controller-manager, kube-scheduler]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bellwether.bellwether
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bellwether.bellwether
subjects:
  - kind: ServiceAccount
    name: bellwether
    namespace: bellwether
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bellwether
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bellwether
subjects:
  - kind: ServiceAccount
    name: bellwether
    namespace: bellwether
