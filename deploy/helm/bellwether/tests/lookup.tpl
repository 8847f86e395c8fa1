{{/* Replaces _installed.tpl in tests. `lookup` needs an API server, so the value `global` has its results. */}}
{{- define "bellwether.installed" }}{{ toYaml (.Values.global | default dict) }}{{ end }}

{{/* `global` maps KIND/NAMESPACE/NAME to the namespace of the release that owns the object, or to "" if none does. */}}
{{- define "bellwether.object" -}}
{{- $key := list .kind .namespace .name | compact | join "/" }}
{{- if hasKey (.root.Values.global | default dict) $key }}
metadata:
  name: {{ .name }}
  {{- with get .root.Values.global $key }}
  annotations: { meta.helm.sh/release-name: bellwether, meta.helm.sh/release-namespace: {{ . }} }
  {{- end }}
{{- end }}
{{- end }}
