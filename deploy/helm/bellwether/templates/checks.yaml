{{- /* Refuses values that contradict each other, and says what to set instead. */}}
{{- $sets := include "bellwether.sets" . | fromYamlArray }}
{{- range $sets }}
{{- if lt (int .replicas) (int $.Values.founders) }}
{{- fail (printf "%s has %v pods, but %v are to found the cluster: set founders to at most %v before the first start, or run more" .name .replicas $.Values.founders .replicas) }}
{{- end }}
{{- end }}
{{- $names := list }}
{{- range .Values.regions }}{{ $names = append $names .name }}{{ end }}
{{- if ne (len $names) (len (uniq $names)) }}
{{- fail "regions: two have the same name; name each once, and set its replicas" }}
{{- end }}
{{- if and .Values.rollOnly (not (has .Values.rollOnly $names)) }}
{{- fail "rollOnly: there is no such region; name one of regions, or none" }}
{{- end }}
{{- if and .Values.certificates.certManager .Values.certificates.secret }}
{{- fail "certificates: cert-manager makes Secrets of its own; set either certManager or secret" }}
{{- end }}
{{- if and .Values.certificates.certManager (not (.Capabilities.APIVersions.Has "cert-manager.io/v1")) }}
{{- fail "certificates.certManager: this cluster has no cert-manager.io/v1; install cert-manager first, or use a Secret (for `helm template`, add --api-versions cert-manager.io/v1)" }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled (not .Values.serviceMonitor.tokenSecret.name) }}
{{- fail "serviceMonitor: metrics need a token; put a viewer's into a Secret, and name that in serviceMonitor.tokenSecret.name" }}
{{- end }}
{{- if and .Values.zones (semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail (printf "zones: Kubernetes tells pods their zone from 1.35 on, and this is %s; set zones to false" .Capabilities.KubeVersion.Version) }}
{{- end }}
{{- range tuple "resources" "sources" "templates" "defaults" }}
{{- if hasKey $.Values.config . }}
{{- fail (printf "config.%s: what a cluster watches is declared once, not in the file of each node; move it to declarations.%s" . .) }}
{{- end }}
{{- end }}
{{- if hasKey .Values.config "peers" }}
{{- fail "config.peers: the chart writes them; set founders before the first start" }}
{{- end }}
{{- if and (hasKey .Values.config "auth") (not (kindIs "map" .Values.config.auth)) }}
{{- fail "config.auth: without it the node would not listen to others; leave it out, or set a provider in config.auth.oidc" }}
{{- end }}
