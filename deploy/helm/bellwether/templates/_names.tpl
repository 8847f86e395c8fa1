{{/* Not empty if an object exists that is not this release's. Takes the arguments of `bellwether.object`. */}}
{{- define "bellwether.isTaken" -}}
{{- $owner := dict "meta.helm.sh/release-name" .root.Release.Name "meta.helm.sh/release-namespace" .root.Release.Namespace }}
{{- with include "bellwether.object" . | fromYaml }}
{{- $found := pick (.metadata.annotations | default dict) "meta.helm.sh/release-name" "meta.helm.sh/release-namespace" }}
{{- if not (deepEqual $found $owner) }}true{{ end }}
{{- end }}
{{- end }}

{{/*
The names of a role and its binding. Takes `root`, the short `name`, and a `namespace`, which is empty for a ClusterRole.

These objects are outside the release's namespace, so the first name includes it. A namespace has no dots. The second is
the name from the chart of 0.3.0, to which users' bindings refer. Only one of the releases that share a name may have it.
*/}}
{{- define "bellwether.roleNames" -}}
{{- $release := .root.Release }}
{{- $hasShortName := .root.Values.shortRoleNames }}
{{- if not (kindIs "bool" $hasShortName) }}
{{- /* Every cluster with RBAC has this role, so it shows that `lookup` works. */}}
{{- if include "bellwether.object" (dict "root" .root "kind" "ClusterRole" "namespace" "" "name" "cluster-admin") | fromYaml }}
{{- $hasShortName = true }}
{{- $kind := empty .namespace | ternary "ClusterRole" "Role" }}
{{- range list $kind (printf "%sBinding" $kind) }}
{{- if include "bellwether.isTaken" (dict "root" $.root "kind" . "namespace" $.namespace "name" $.name) }}
{{- $hasShortName = false }}
{{- end }}
{{- end }}
{{- else }}
{{- /* The names of releases are unique within one namespace, and the manual installs into this one. */}}
{{- $hasShortName = eq $release.Namespace "bellwether" }}
{{- end }}
{{- end }}
- {{ .name }}.{{ $release.Namespace }}
{{- if $hasShortName }}
- {{ .name }}
{{- end }}
{{- end }}
