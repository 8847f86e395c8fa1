{{- define "bellwether.config" -}}
{{- $name := include "bellwether.name" . }}
{{- $host := include "bellwether.host" . }}
{{- $sets := include "bellwether.sets" . | fromYamlArray }}
{{- $peers := list }}
{{- range $set := $sets }}
{{- /* List further peers: a bootstrap node with no peer to query would create a second cluster after losing its volume. */}}
{{- $peerCount := $.Values.founders }}
{{- if eq (len $sets) 1 }}{{ $peerCount = max $peerCount (min 3 $set.replicas) }}{{ end }}
{{- range until (int $peerCount) }}
{{- $peers = append $peers (printf "%s-%d.%s-peers.%s.svc:7422" $set.name . $name $.Release.Namespace) }}
{{- end }}
{{- end }}
{{- $defaults := dict
  "cluster" (dict "name" $name "founder" (printf "%s-0" (first $sets).name) "replace_lost" true)
  "node" (dict "data_dir" "/var/lib/bellwether")
  "listen" (dict "http" "[::]:7420" "grpc" "[::]:7421" "peer" "[::]:7422" "tls" (dict
    "cert_file" (printf "/etc/bellwether-certs/%s.pem" $host) "key_file" (printf "/etc/bellwether-certs/%s.key" $host)))
  "peers" $peers
  "tls" (dict "ca_file" "/etc/bellwether-certs/ca.pem")
  "auth" dict }}
{{- mergeOverwrite $defaults (deepCopy .Values.config) | toYaml }}
{{- end }}
# Shared by all nodes. Per-node settings are in environment variables.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "bellwether.name" . }}
  {{- include "bellwether.metadata" . | nindent 2 }}
data:
  bellwether.yaml: |
    {{- include "bellwether.config" . | nindent 4 }}
