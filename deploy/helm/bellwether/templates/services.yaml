{{- $name := include "bellwether.name" . }}
# For API clients. Routes only to ready pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "bellwether.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  ipFamilyPolicy: PreferDualStack
  selector:
    {{- include "bellwether.selector" . | nindent 4 }}
  ports:
    - { name: http, port: 7420, targetPort: http }
    - { name: grpc, port: 7421, targetPort: grpc }
---
{{- $statusPort := dig "listen" "status" "" .Values.config | toString | splitList ":" | last }}
{{- if or $statusPort .Values.config.status_pages (.Values.declarations).status_pages }}
# For status pages, which a pod also serves while it has no quorum and so is not ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-status
  {{- include "bellwether.metadata" . | nindent 2 }}
spec:
  ipFamilyPolicy: PreferDualStack
  publishNotReadyAddresses: true
  selector:
    {{- include "bellwether.selector" . | nindent 4 }}
  ports:
    - { name: status, port: 7420, targetPort: {{ $statusPort | default "http" }} }
---
{{- end }}
# For traffic between nodes, which must resolve each other's names before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  {{- include "bellwether.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  publishNotReadyAddresses: true
  selector:
    {{- include "bellwether.selector" . | nindent 4 }}
  ports:
    - { name: peer, port: 7422, targetPort: peer }
---
# One budget covers all regions. With one per region, a pod in every region could be evicted at the same time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "bellwether.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "bellwether.selector" . | nindent 6 }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  {{- include "bellwether.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "bellwether.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: peer }]
      from:
        - podSelector:
            matchLabels:
              {{- include "bellwether.selector" . | nindent 14 }}
    - ports: [{ port: http }, { port: grpc }{{ with $statusPort }}, { port: {{ . }} }{{ end }}]
      {{- with .Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "bellwether.selector" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "bellwether.selector" . | nindent 6 }}
  endpoints:
    {{- range tuple "/metrics" "/metrics/resources" }}
    - port: http
      path: {{ . }}
      scheme: https
      authorization: { credentials: {{ toJson $.Values.serviceMonitor.tokenSecret }} }
      tlsConfig:
        serverName: {{ include "bellwether.host" $ }}
        {{- if $.Values.certificates.certManager }}
        ca: { secret: { name: {{ $name }}-clients-cert, key: ca.crt } }
        {{- else }}
        ca: { secret: { name: {{ include "bellwether.certs" $ }}, key: ca.pem } }
        {{- end }}
    {{- end }}
{{- end }}
