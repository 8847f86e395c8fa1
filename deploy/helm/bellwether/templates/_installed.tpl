{{/* What Kubernetes already has of this release. Everything is empty under `helm template`, and so under Argo CD. */}}
{{- define "bellwether.installed" -}}
{{- $name := include "bellwether.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $selector := include "bellwether.selector" . | fromYaml }}
{{- range $key, $kind := dict "sets" (list "apps/v1" "StatefulSet") "claims" (list "v1" "PersistentVolumeClaim") }}
{{ $key }}:
  {{- range (lookup (first $kind) (last $kind) $namespace "").items }}
  {{- if deepEqual $selector (pick (.metadata.labels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance") }}
  - {{ .metadata.name }}
  {{- end }}
  {{- end }}
{{- end }}
firstSet: {{ (lookup "v1" "ConfigMap" $namespace (printf "%s-fixed-at-installation" $name) | dig "data" "firstStatefulSet" "") | quote }}
{{- with or (lookup "v1" "ConfigMap" $namespace (printf "%s-files" $name)) (lookup "v1" "ConfigMap" $namespace $name) }}
config: {{ dig "data" "bellwether.yaml" "" . | fromYaml | toJson }}
{{- end }}
{{- end }}

{{/* An existing ConfigMap, role or binding, likewise. Takes `root`, `kind`, `namespace` and `name`. */}}
{{- define "bellwether.object" -}}
{{ lookup (eq .kind "ConfigMap" | ternary "v1" "rbac.authorization.k8s.io/v1") .kind .namespace .name | toYaml }}
{{- end }}
