{{/* The pod `spec`. Merging it with `pod` drops YAML comments, so docs/reference/deployment.md documents it. */}}
{{- define "bellwether.pod" -}}
{{- $name := include "bellwether.name" .root }}
{{- $probe := dict "port" "http" "scheme" "HTTPS" }}
{{- with .root }}
serviceAccountName: {{ $name }}
automountServiceAccountToken: {{ not (empty .Values.kubernetes.name) }}
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- /* After its turn, a node waits up to 600 s for running actions, and then hands over its work. */}}
terminationGracePeriodSeconds: {{ add .Values.turnSeconds 660 }}
securityContext:
  {{- include "bellwether.podSecurity" . | nindent 2 }}
  {{- /* Allows ICMP checks without CAP_NET_RAW. */}}
  sysctls: [{ name: net.ipv4.ping_group_range, value: "0 2147483647" }]
topologySpreadConstraints:
  {{- range tuple "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
  - topologyKey: {{ . }}
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "bellwether.selector" $.root | nindent 8 }}
  {{- end }}
{{- end }}
{{- with .region }}
nodeSelector: { topology.kubernetes.io/region: {{ . | quote }} }
{{- end }}
containers:
  - name: bellwether
    image: {{ include "bellwether.image" .root }}
    imagePullPolicy: {{ .root.Values.image.pullPolicy }}
    args: [run, --config, /etc/bellwether/bellwether.yaml]
    env:
      - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
      - { name: BELLWETHER_NODE__NAME, value: $(POD_NAME) }
      {{- with .region }}
      - { name: BELLWETHER_NODE__REGION, value: {{ . | quote }} }
      {{- end }}
      {{- if .root.Values.zones }}
      - name: BELLWETHER_NODE__ZONE
        valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
      {{- end }}
      - { name: BELLWETHER_LISTEN__ADVERTISE, value: "$(POD_NAME).{{ $name }}-peers.{{ .root.Release.Namespace }}.svc:7422" }
      - { name: BELLWETHER_TLS__CERT_FILE, value: /etc/bellwether-certs/$(POD_NAME).pem }
      - { name: BELLWETHER_TLS__KEY_FILE, value: /etc/bellwether-certs/$(POD_NAME).key }
      {{- /* For `kubectl exec POD -- bellwether …`. */}}
      - { name: BELLWETHER_SERVER, value: "unix:/var/lib/bellwether" }
      {{- with .root.Values.env }}{{ toYaml . | nindent 6 }}{{ end }}
    ports:
      - { name: http, containerPort: 7420 }
      - { name: grpc, containerPort: 7421 }
      - { name: peer, containerPort: 7422 }
    {{- /* The startup and liveness probes do not depend on other nodes, so a pod that waits for a quorum is not killed. */}}
    startupProbe: { httpGet: {{ set (deepCopy $probe) "path" "/startupz" | toJson }}, periodSeconds: 2, failureThreshold: 300 }
    livenessProbe: { httpGet: {{ set (deepCopy $probe) "path" "/livez" | toJson }}, timeoutSeconds: 5, failureThreshold: 6 }
    readinessProbe: { httpGet: {{ set (deepCopy $probe) "path" "/readyz" | toJson }}, timeoutSeconds: 5, periodSeconds: 5 }
    lifecycle:
      preStop:
        exec:
          command: [bellwether, --server, "unix:/var/lib/bellwether", cluster, turn, --wait, {{ .root.Values.turnSeconds }}s]
    securityContext:
      {{- include "bellwether.containerSecurity" .root | nindent 6 }}
    resources:
      {{- toYaml .root.Values.resources | nindent 6 }}
    volumeMounts:
      - { name: data, mountPath: /var/lib/bellwether }
      - { name: config, mountPath: /etc/bellwether, readOnly: true }
      - { name: certs, mountPath: /etc/bellwether-certs, readOnly: true }
      {{- with .root.Values.volumeMounts }}{{ toYaml . | nindent 6 }}{{ end }}
volumes:
  - { name: config, configMap: { name: {{ $name }}-files } }
  {{- include "bellwether.certsVolume" .root | nindent 2 }}
  {{- with .root.Values.volumes }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{/* Mounted as a directory, because `subPath` mounts are never updated. All pods share one template, so each sees
     every pod's files. Entries for future pods are included, so that scaling restarts no pod. */}}
{{- define "bellwether.certsVolume" -}}
{{- if not .Values.certificates.certManager -}}
- { name: certs, secret: { secretName: {{ include "bellwether.certs" . }}, defaultMode: 0440 } }
{{- else -}}
{{- $name := include "bellwether.name" . }}
{{- $host := include "bellwether.host" . -}}
- name: certs
  projected:
    defaultMode: 0440
    sources:
      - secret:
          name: {{ $name }}-clients-cert
          items: [{ key: ca.crt, path: ca.pem }, { key: tls.crt, path: {{ $host }}.pem }, { key: tls.key, path: {{ $host }}.key }]
      {{- range $set := include "bellwether.sets" . | fromYamlArray }}
      {{- range $n := until (max 9 (int $set.replicas) | int) }}
      {{- $pod := printf "%s-%d" $set.name $n }}
      - secret:
          name: {{ $pod }}-cert
          optional: {{ ge $n (int $.Values.founders) }}
          items: [{ key: tls.crt, path: {{ $pod }}.pem }, { key: tls.key, path: {{ $pod }}.key }]
      {{- end }}
      {{- end }}
{{- end }}
{{- end }}
