{{- /* Rejects inconsistent values, with an error that suggests a fix. */}}
{{- $sets := include "bellwether.sets" . | fromYamlArray }}
{{- range $sets }}
{{- if lt (int .replicas) (int $.Values.founders) }}
{{- fail (printf "%s has %v replicas, but founders is %v; set founders to at most %v before installing, or increase replicas" .name .replicas $.Values.founders .replicas) }}
{{- end }}
{{- end }}
{{- $names := list }}
{{- range .Values.regions }}{{ $names = append $names .name }}{{ end }}
{{- $setNames := list }}
{{- range $sets }}{{ $setNames = append $setNames .name }}{{ end }}
{{- if ne (len $setNames) (len (uniq $setNames)) }}
{{- fail "regions: duplicate name; list each region once, and set its replicas" }}
{{- end }}
{{- if and .Values.rollOnly (not (has .Values.rollOnly $names)) }}
{{- fail "rollOnly: unknown region; use a name from regions, or leave it empty" }}
{{- end }}
{{- if and .Values.certificates.certManager .Values.certificates.secret }}
{{- fail "certificates: cert-manager creates its own Secrets; set either certManager or secret" }}
{{- end }}
{{- if and .Values.certificates.certManager (not (.Capabilities.APIVersions.Has "cert-manager.io/v1")) }}
{{- fail "certificates.certManager: this cluster has no cert-manager.io/v1; install cert-manager first, or use a Secret (for `helm template`, add --api-versions cert-manager.io/v1)" }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled (not .Values.serviceMonitor.tokenSecret.name) }}
{{- fail "serviceMonitor: scraping metrics requires a token; store a viewer token in a Secret, and set serviceMonitor.tokenSecret.name" }}
{{- end }}
{{- if and (.Values.agent).enabled (not ((.Values.agent).tokenSecret).name) }}
{{- fail "agent: enrolment requires a token; store the output of `bellwether agent token create --uses N -o name` in a Secret, and set agent.tokenSecret.name" }}
{{- end }}
{{- if and .Values.zones (semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail (printf "zones: requires Kubernetes 1.35 or newer, but this cluster runs %s; set zones to false" .Capabilities.KubeVersion.Version) }}
{{- end }}
{{- range tuple "resources" "sources" "templates" "defaults" }}
{{- if hasKey $.Values.config . }}
{{- fail (printf "config.%s: the chart takes this section from declarations; move it to declarations.%s" . .) }}
{{- end }}
{{- end }}
{{- $declared := .Values.declarations | default dict }}
{{- $local := merge (include "bellwether.needsRestart" $declared | fromYaml) (pick $declared "secrets" "encryption" "backup" "reload") }}
{{- range $section, $_ := $local }}
{{- fail (printf "declarations.%s: is unknown, or has settings of the nodes themselves; move those to config.%s" $section $section) }}
{{- end }}
{{- range tuple "bellwether.yaml" "conf.d" }}
{{- if hasKey ($.Values.files | default dict) . }}
{{- fail (printf "files: the name %s is reserved for the configuration; rename the file" .) }}
{{- end }}
{{- end }}
{{- if hasKey .Values.config "peers" }}
{{- fail "config.peers: the chart generates this list; set founders before installing" }}
{{- end }}
{{- if and (hasKey .Values.config "auth") (not (kindIs "map" .Values.config.auth)) }}
{{- fail "config.auth: authentication cannot be disabled, because the nodes accept remote connections; remove the key, or set a provider in config.auth.oidc" }}
{{- end }}
