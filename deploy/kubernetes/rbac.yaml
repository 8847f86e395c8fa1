# Made from deploy/helm/bellwether by `make fix`.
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
    app.kubernetes.io/version: "0.3.0"
---
# What Bellwether may see of a Kubernetes cluster: it changes nothing, and reads no Secrets, ConfigMaps or logs.
# Without one of these rights everything else goes on, and `bellwether sources` names it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bellwether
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
  # How full volumes are, from their kubelets. If their certificates are not from the cluster's authority, only the API
  # server can ask them, with nodes/proxy instead. Whoever has that right can run programs in pods, too.
  - apiGroups: [""]
    resources: [nodes/stats]
    verbs: [get]
  # What nodes and pods use, if metrics-server runs.
  - apiGroups: [metrics.k8s.io]
    resources: [nodes, pods]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bellwether
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bellwether
subjects:
  - kind: ServiceAccount
    name: bellwether
    namespace: bellwether
---
# Whether the controllers and the scheduler still work.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bellwether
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
  name: bellwether
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bellwether
subjects:
  - kind: ServiceAccount
    name: bellwether
    namespace: bellwether
