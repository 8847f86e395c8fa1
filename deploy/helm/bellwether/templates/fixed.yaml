{{- /* Rejects changes that would start an empty cluster. Pods and their volumes are named after their StatefulSet. */}}
{{- $guard := printf "%s-fixed-at-installation" (include "bellwether.name" .) }}
{{- $installed := include "bellwether.installed" . | fromYaml }}
{{- $sets := list }}
{{- range include "bellwether.sets" . | fromYamlArray }}{{ $sets = append $sets .name }}{{ end }}

{{- $removed := list }}
{{- $added := $sets }}
{{- range $installed.sets }}
{{- if has . $sets }}{{ $added = without $added . }}{{ else }}{{ $removed = append $removed . }}{{ end }}
{{- end }}
{{- if and $removed $added }}
{{- fail (printf "regions: this would replace the StatefulSet %s with %s, whose pods start with empty volumes; undo the change. To replace a region, add the new one first, and remove the old one in a later upgrade. To start or stop using regions, restore a backup into a new release" (join ", " $removed) (join ", " $added)) }}
{{- end }}

{{- /* Claims outlive `helm uninstall`. */}}
{{- $hasData := false }}
{{- range $installed.claims }}
{{- if has (regexReplaceAll "^data-(.*)-[0-9]+$" . "${1}") $sets }}{{ $hasData = true }}{{ end }}
{{- end }}
{{- if and $installed.claims (not $hasData) }}
{{- fail (printf "regions: no pod would use the existing PersistentVolumeClaims %s, so an empty cluster would start; set regions as before, or delete these claims and their data" (join ", " $installed.claims)) }}
{{- end }}

{{- $firstSet := $installed.firstSet | default (first $sets) }}
{{- if not (has $firstSet $sets) }}
{{- fail (printf "regions: this would remove %s, the first StatefulSet of the installation; drain and remove its nodes, and then confirm with: kubectl -n %s delete configmap %s" $firstSet .Release.Namespace $guard) }}
{{- end }}

{{- $fixed := include "bellwether.fixed" (include "bellwether.config" . | fromYaml) }}
{{- with $installed.config }}
{{- range $key, $before := include "bellwether.fixed" . | fromYaml }}
{{- if ne $before (get (fromYaml $fixed) $key) }}
{{- fail (printf "%s: cannot change after installation, because the nodes would no longer use their data; set it to %s" $key $before) }}
{{- end }}
{{- end }}
{{- end }}
# Protects installations that render the chart without `lookup`. The API server rejects a change to this object, and
# Argo CD then applies no later wave. Later charts must render the same `data`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $guard }}
  {{- include "bellwether.metadata" . | nindent 2 }}
  annotations:
    argocd.argoproj.io/sync-wave: "-2"
    kubernetes.io/description: >-
      Changing these settings would start an empty cluster. Undo the change, and add new regions at the end of the list.
immutable: true
data:
  firstStatefulSet: {{ $firstSet }}
  {{- $fixed | nindent 2 }}
