{{- $name := include "bellwether.name" . }}
{{- range include "bellwether.sets" . | fromYamlArray }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .name }}
  {{- include "bellwether.metadata" $ | nindent 2 }}
spec:
  replicas: {{ .replicas }}
  serviceName: {{ $name }}-peers
  # After an outage, no pod is ready until a quorum is running, so pods must start in parallel.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: { partition: {{ if and $.Values.rollOnly (ne $.Values.rollOnly .region) }}{{ .replicas }}{{ else }}0{{ end }} }
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: {{ $.Values.persistence.whenScaled }} }
  selector:
    matchLabels:
      {{- include "bellwether.selector" $ | nindent 6 }}
      {{- with .region }}
      bellwether.dev/region: {{ . | quote }}
      {{- end }}
  template:
    metadata:
      labels:
        {{- with $.Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
        {{- include "bellwether.selector" $ | nindent 8 }}
        {{- with .region }}
        bellwether.dev/region: {{ . | quote }}
        {{- end }}
      annotations:
        # Restarts the pods for the settings that a reload cannot change.
        checksum/config: {{ include "bellwether.needsRestart" (include "bellwether.config" $ | fromYaml) | sha256sum }}
        {{- with $.Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- mergeOverwrite (include "bellwether.pod" (dict "root" $ "region" .region) | fromYaml) (deepCopy ($.Values.pod | default dict)) | toYaml | nindent 6 }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          {{- include "bellwether.selector" $ | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ $.Values.persistence.size }} } }
{{- end }}
