{{/* `config`, with the chart's settings below it. */}}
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
{{- /* The default is left out, because older images reject the key, and it would restart the pods. */}}
{{- if eq (int .Values.voters) 5 }}{{ $_ := set $defaults.cluster "voters" 5 }}{{ end }}
{{- $config := mergeOverwrite $defaults (deepCopy .Values.config) }}
{{- with .Values.kubePrometheusNamespace }}
{{- $source := required "kubePrometheusNamespace needs kubernetes.name" $.Values.kubernetes.name }}
{{- $history := $config.history | default dict }}
{{- $files := $history.monitor_files | default list }}
{{- range list "token" "ca.crt" }}
{{- $path := printf "/var/run/secrets/kubernetes.io/serviceaccount/%s" . }}
{{- $files = append $files (dict "source" $source "namespace" $.Values.kubePrometheusNamespace "path" $path) }}
{{- end }}
{{- $config = set $config "history" (set $history "monitor_files" $files) }}
{{- end }}
{{- toYaml $config }}
{{- end }}

{{/* `declarations`, with the source from `kubernetes`. */}}
{{- define "bellwether.declarations" -}}
{{- $declared := deepCopy (.Values.declarations | default dict) }}
{{- if .Values.kubernetes.name }}
{{- $keys := dict }}
{{- range $key, $value := .Values.kubernetes }}{{ if $value }}{{ $keys = set $keys $key $value }}{{ end }}{{ end }}
{{- if .Values.kubePrometheusNamespace }}{{ $keys = set $keys "prometheus_operator" true }}{{ end }}
{{- $source := dict "kubernetes" $keys }}
{{- $declared = set $declared "sources" (prepend ($declared.sources | default list) $source) }}
{{- end }}
{{- toYaml $declared }}
{{- end }}

{{/* The part of a configuration that a reload cannot change. Unknown sections count too, to be safe. */}}
{{- define "bellwether.needsRestart" -}}
{{- $local := omit . "resources" "sources" "templates" "defaults" "alerts" "actions" "analysis" "links" "status_pages"
  "maintenance" "adjustments" "teams"
  "dashboards" "profiles" "quotas" "findings" "history" "allow" "secrets" "encryption" "backup" "reload" }}
{{- /* These keys only hold YAML anchors. */}}
{{- range keys $local }}{{ if hasPrefix "x-" . }}{{ $local = omit $local . }}{{ end }}{{ end }}
{{- with omit (.history | default dict) "scrape_configs" "remote_write" "external" "log_stores" "otlp" "prometheus_config_file" }}
{{- $local = set $local "history" . }}
{{- end }}
{{- toYaml $local }}
{{- end }}

{{/* The nodes' file: `config` and `declarations`. */}}
{{- define "bellwether.file" -}}
{{- $file := include "bellwether.config" . | fromYaml }}
{{- $declared := include "bellwether.declarations" . | fromYaml }}
{{- /* The chart of 0.3.0 stored the declarations with `config apply`, which otherwise takes precedence over files. */}}
{{- $reload := dict "watch" true "replace_applied" (not (empty $declared)) "allow_removals" (not (not .Values.allowRemovals)) }}
{{- $file = set $file "reload" (mergeOverwrite $reload ($file.reload | default dict)) }}
{{- /* As with `config apply`, declared receivers replace everything in `config` that routes or formats notifications. */}}
{{- if and $file.alerts (hasKey ($declared.alerts | default dict) "receivers") }}
{{- $file = set $file "alerts" (omit $file.alerts "global" "route" "receivers" "inhibit_rules" "time_intervals"
  "mute_time_intervals" "fallbacks" "escalations" "schedules" "templates" "alertmanager_config_file") }}
{{- end }}
{{- range $section, $value := $declared }}
{{- if or (kindIs "invalid" $value) (hasPrefix "x-" $section) }}
{{- else if not (get $file $section) }}
{{- $file = set $file $section $value }}
{{- else if has $section (list "alerts" "history") }}
{{- $both := get $file $section }}
{{- range $key, $inner := $value }}
{{- if hasKey $both $key }}{{ fail (printf "%s.%s: is set in both config and declarations; remove one" $section $key) }}{{ end }}
{{- $both = set $both $key $inner }}
{{- end }}
{{- else }}
{{- fail (printf "%s: is set in both config and declarations; remove one" $section) }}
{{- end }}
{{- end }}
{{- if (.Values.findings).enabled }}
{{- $file = set $file "findings" (set ($file.findings | default dict) "enabled" true) }}
{{- end }}
{{- toYaml $file }}
{{- end }}

{{/* The settings that must stay as they were when the cluster was created. Takes a configuration. */}}
{{- define "bellwether.fixed" -}}
config.cluster.name: {{ (.cluster).name | default "bellwether" | quote }}
config.cluster.shards: {{ (.cluster).shards | default 16 | quote }}
config.node.data_dir: {{ (.node).data_dir | default "./data" | clean | quote }}
{{- end }}
