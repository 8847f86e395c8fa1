{{- $name := include "bellwether.name" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "bellwether.metadata" . | nindent 2 }}
  {{- with .Values.serviceAccountAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if .Values.kubernetes.name }}
{{- /* Within one wave, Argo CD would prune roles with short names before it creates their replacements. */}}
{{- $wave := `{ argocd.argoproj.io/sync-wave: "-1" }` }}
{{- range $role := include "bellwether.roleNames" (dict "root" $ "name" $name "namespace" "") | fromYamlArray }}
---
# Read-only access, without Secrets, ConfigMaps or logs. If a permission is missing, `bellwether source list` names it and
# the remaining resources are still monitored.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  annotations: {{ $wave }}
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
  {{- if $.Values.kubernetes.metrics }}
  # The other kinds that have `kube_*` series, and the metrics of kubelets and cAdvisor.
  - apiGroups: [""]
    resources: [persistentvolumes, endpoints]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [list, watch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [nodes/metrics]
    verbs: [get]
  {{- end }}
  {{- if $.Values.kubernetes.custom_resources }}
  - apiGroups: [bellwether.dev]
    resources: [checks, maintenancewindows]
    verbs: [list]
  {{- end }}
  {{- if $.Values.kubernetes.write_status }}
  {{- if not $.Values.kubernetes.custom_resources }}{{ fail "kubernetes.write_status needs kubernetes.custom_resources" }}{{ end }}
  # The only permission to write.
  - apiGroups: [bellwether.dev]
    resources: [checks/status, maintenancewindows/status]
    verbs: [patch]
  {{- end }}
  {{- if or $.Values.kubernetes.prometheus_operator $.Values.kubePrometheusNamespace }}
  - apiGroups: [monitoring.coreos.com]
    resources: [servicemonitors, podmonitors, probes, prometheusrules, scrapeconfigs]
    verbs: [list]
  # These have no effect, and are listed to report that.
  - apiGroups: [monitoring.coreos.com]
    resources: [alertmanagerconfigs, alertmanagers, prometheuses, prometheusagents, thanosrulers]
    verbs: [list]
  # For a ScrapeConfig with the role Endpoints.
  - apiGroups: [""]
    resources: [endpoints]
    verbs: [list]
  {{- end }}
  {{- if $.Values.kubePrometheusNamespace }}
  # Kubelets, the control plane, and exporters behind kube-rbac-proxy.
  - apiGroups: [""]
    resources: [nodes/metrics]
    verbs: [get]
  - nonResourceURLs: [/metrics, /metrics/slis]
    verbs: [get]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  annotations: {{ $wave }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $.Release.Namespace }}
{{- end }}
{{- if (.Values.findings).enabled }}
{{- $findingsRole := printf "%s-findings.%s" $name .Release.Namespace }}
---
# Security findings. The last three groups need not be installed.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $findingsRole }}
rules:
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles, rolebindings, clusterroles, clusterrolebindings]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [list, watch]
  - apiGroups: [cilium.io]
    resources: [ciliumnetworkpolicies, ciliumclusterwidenetworkpolicies]
    verbs: [list, watch]
  - apiGroups: [crd.projectcalico.org]
    resources: [networkpolicies, globalnetworkpolicies]
    verbs: [list, watch]
  - apiGroups: [aquasecurity.github.io]
    resources: [vulnerabilityreports]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $findingsRole }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $findingsRole }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace }}
{{- end }}
{{- range $namespace := .Values.secretNamespaces }}
{{- if eq . $.Release.Namespace }}{{ fail "secretNamespaces must not include the release's namespace, which has the nodes' keys" }}{{ end }}
{{- range $role := include "bellwether.roleNames" (dict "root" $ "name" (printf "%s-secrets" $name) "namespace" $namespace) | fromYamlArray }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $role }}
  annotations: {{ $wave }}
  namespace: {{ quote $namespace }}
rules:
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $role }}
  annotations: {{ $wave }}
  namespace: {{ quote $namespace }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $.Release.Namespace }}
{{- end }}
{{- end }}
{{- range $role := include "bellwether.roleNames" (dict "root" $ "name" $name "namespace" "kube-system") | fromYamlArray }}
---
# Leader election leases, which show whether the controller manager and the scheduler are running.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $role }}
  annotations: {{ $wave }}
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
  name: {{ $role }}
  annotations: {{ $wave }}
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $.Release.Namespace }}
{{- end }}
{{- end }}
