{{- $name := printf "%s-declarations" (include "bellwether.name" .) }}
{{- $declared := include "bellwether.declarations" . }}
{{- /* The chart of 0.4.0 left this name free. */}}
{{- $isTaken := include "bellwether.isTaken" (dict "root" . "kind" "ConfigMap" "namespace" .Release.Namespace "name" $name) }}
{{- if and (fromYaml $declared) (not $isTaken) }}
# For users' own Jobs and scripts that read it, as with the chart of 0.3.0.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "bellwether.metadata" . | nindent 2 }}
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true
    kubernetes.io/description: A copy of the declarations. The nodes read only {{ include "bellwether.name" . }}-files.
data:
  declarations.yaml: |
    {{- $declared | nindent 4 }}
{{- end }}
