{{- if .Values.certificates.certManager }}
{{- $name := include "bellwether.name" . }}
{{- $host := include "bellwether.host" . }}
# A CA dedicated to this cluster, because any holder of a certificate from it can request to join.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-root
  {{- include "bellwether.metadata" . | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-ca
  {{- include "bellwether.metadata" . | nindent 2 }}
spec:
  isCA: true
  commonName: Bellwether cluster CA
  secretName: {{ $name }}-ca
  duration: 87600h
  privateKey: { algorithm: ECDSA, size: 256 }
  issuerRef: { name: {{ $name }}-root }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-ca
  {{- include "bellwether.metadata" . | nindent 2 }}
spec:
  ca: { secretName: {{ $name }}-ca }
---
# The server certificate that all pods present to API clients. It cannot be used to join.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-clients
  {{- include "bellwether.metadata" . | nindent 2 }}
spec:
  secretName: {{ $name }}-clients-cert
  dnsNames: [{{ $host }}, {{ $host }}.cluster.local, {{ $name }}.{{ .Release.Namespace }}, {{ $name }}]
  ipAddresses: [127.0.0.1, "::1"]
  usages: [digital signature, server auth]
  privateKey: { algorithm: ECDSA, size: 256 }
  issuerRef: { name: {{ $name }}-ca }
{{- range $set := include "bellwether.sets" . | fromYamlArray }}
{{- range $n := until (int $set.replicas) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $set.name }}-{{ $n }}
  {{- include "bellwether.metadata" $ | nindent 2 }}
spec:
  secretName: {{ $set.name }}-{{ $n }}-cert
  dnsNames: [{{ $set.name }}-{{ $n }}]
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256 }
  issuerRef: { name: {{ $name }}-ca }
{{- end }}
{{- end }}
{{- end }}
