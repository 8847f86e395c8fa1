# Generated from deploy/helm/bellwether by `make fix`. Apply rbac.yaml first.
---
# One budget covers all regions. With one per region, a pod in every region could be evicted at the same time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bellwether
  namespace: bellwether
  labels:
    app.kubernetes.io/name: bellwether
    app.kubernetes.io/instance: bellwether
    app.kubernetes.io/version: "0.5.0"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: bellwether
      app.kubernetes.io/instance: bellwether
---
# The nodes watch these files. They share one ConfigMap, so that a pod never sees half of a change. Per-node settings
# are in environment variables.
apiVersion: v1
kind: ConfigMap
metadata:
  name: bellwether-files
  namespace: bellwether
  labels:
    app.kubernetes.io/name: bellwether
    app.kubernetes.io/instance: bellwether
    app.kubernetes.io/version: "0.5.0"
  annotations:
    # Client-side apply copies the object into an annotation, which is limited to 256 KiB.
    argocd.argoproj.io/sync-options: ServerSideApply=true
data:
  bellwether.yaml: |
    auth: {}
    cluster:
      founder: bellwether-0
      name: bellwether
      replace_lost: true
    listen:
      grpc: '[::]:7421'
      http: '[::]:7420'
      peer: '[::]:7422'
      tls:
        cert_file: /etc/bellwether-certs/bellwether.bellwether.svc.pem
        key_file: /etc/bellwether-certs/bellwether.bellwether.svc.key
    node:
      data_dir: /var/lib/bellwether
    peers:
    - bellwether-0.bellwether-peers.bellwether.svc:7422
    - bellwether-1.bellwether-peers.bellwether.svc:7422
    - bellwether-2.bellwether-peers.bellwether.svc:7422
    reload:
      allow_removals: false
      replace_applied: true
      watch: true
    sources:
    - kubernetes:
        name: here
    tls:
      ca_file: /etc/bellwether-certs/ca.pem
---
# Only pods from the chart of 0.3.0 mount this one. They may restart during the upgrade, and reject the file above.
apiVersion: v1
kind: ConfigMap
metadata:
  name: bellwether
  namespace: bellwether
  labels:
    app.kubernetes.io/name: bellwether
    app.kubernetes.io/instance: bellwether
    app.kubernetes.io/version: "0.5.0"
  annotations:
    # Client-side apply copies the object into an annotation, which is limited to 256 KiB.
    argocd.argoproj.io/sync-options: ServerSideApply=true
data:
  bellwether.yaml: |
    auth: {}
    cluster:
      founder: bellwether-0
      name: bellwether
      replace_lost: true
    listen:
      grpc: '[::]:7421'
      http: '[::]:7420'
      peer: '[::]:7422'
      tls:
        cert_file: /etc/bellwether-certs/bellwether.bellwether.svc.pem
        key_file: /etc/bellwether-certs/bellwether.bellwether.svc.key
    node:
      data_dir: /var/lib/bellwether
    peers:
    - bellwether-0.bellwether-peers.bellwether.svc:7422
    - bellwether-1.bellwether-peers.bellwether.svc:7422
    - bellwether-2.bellwether-peers.bellwether.svc:7422
    tls:
      ca_file: /etc/bellwether-certs/ca.pem
---
# For users' own Jobs and scripts that read it, as with the chart of 0.3.0.
apiVersion: v1
kind: ConfigMap
metadata:
  name: bellwether-declarations
  namespace: bellwether
  labels:
    app.kubernetes.io/name: bellwether
    app.kubernetes.io/instance: bellwether
    app.kubernetes.io/version: "0.5.0"
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true
    kubernetes.io/description: A copy of the declarations. The nodes read only bellwether-files.
data:
  declarations.yaml: |
    sources:
    - kubernetes:
        name: here
---
# Protects installations that render the chart without `lookup`. The API server rejects a change to this object, and
# Argo CD then applies no later wave. Later charts must render the same `data`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: bellwether-fixed-at-installation
  namespace: bellwether
  labels:
    app.kubernetes.io/name: bellwether
    app.kubernetes.io/instance: bellwether
    app.kubernetes.io/version: "0.5.0"
  annotations:
    argocd.argoproj.io/sync-wave: "-2"
    kubernetes.io/description: >-
      Changing these settings would start an empty cluster. Undo the change, and add new regions at the end of the list.
immutable: true
data:
  firstStatefulSet: bellwether
  config.cluster.name: "bellwether"
  config.cluster.shards: "16"
  config.node.data_dir: "/var/lib/bellwether"
---
# For API clients. Routes only to ready pods.
apiVersion: v1
kind: Service
metadata:
  name: bellwether
  namespace: bellwether
  labels:
    app.kubernetes.io/name: bellwether
    app.kubernetes.io/instance: bellwether
    app.kubernetes.io/version: "0.5.0"
spec:
  type: ClusterIP
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: bellwether
    app.kubernetes.io/instance: bellwether
  ports:
    - { name: http, port: 7420, targetPort: http }
    - { name: grpc, port: 7421, targetPort: grpc }
---
# For traffic between nodes, which must resolve each other's names before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: bellwether-peers
  namespace: bellwether
  labels:
    app.kubernetes.io/name: bellwether
    app.kubernetes.io/instance: bellwether
    app.kubernetes.io/version: "0.5.0"
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: bellwether
    app.kubernetes.io/instance: bellwether
  ports:
    - { name: peer, port: 7422, targetPort: peer }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bellwether
  namespace: bellwether
  labels:
    app.kubernetes.io/name: bellwether
    app.kubernetes.io/instance: bellwether
    app.kubernetes.io/version: "0.5.0"
spec:
  replicas: 3
  serviceName: bellwether-peers
  # After an outage, no pod is ready until a quorum is running, so pods must start in parallel.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: { partition: 0 }
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels:
      app.kubernetes.io/name: bellwether
      app.kubernetes.io/instance: bellwether
  template:
    metadata:
      labels:
        app.kubernetes.io/name: bellwether
        app.kubernetes.io/instance: bellwether
      annotations:
        # Restarts the pods for the settings that a reload cannot change.
        checksum/config: bcebc14c7315ba720444a8dd4587395cdc1d6597e5c03aa2732c612b66c79a28
    spec:
      automountServiceAccountToken: true
      containers:
      - args:
        - run
        - --config
        - /etc/bellwether/bellwether.yaml
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: BELLWETHER_NODE__NAME
          value: $(POD_NAME)
        - name: BELLWETHER_LISTEN__ADVERTISE
          value: $(POD_NAME).bellwether-peers.bellwether.svc:7422
        - name: BELLWETHER_TLS__CERT_FILE
          value: /etc/bellwether-certs/$(POD_NAME).pem
        - name: BELLWETHER_TLS__KEY_FILE
          value: /etc/bellwether-certs/$(POD_NAME).key
        - name: BELLWETHER_SERVER
          value: unix:/var/lib/bellwether
        image: bellwether:0.5.0
        imagePullPolicy: IfNotPresent
        lifecycle:
          preStop:
            exec:
              command:
              - bellwether
              - --server
              - unix:/var/lib/bellwether
              - cluster
              - turn
              - --wait
              - 600s
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: http
            scheme: HTTPS
          timeoutSeconds: 5
        name: bellwether
        ports:
        - containerPort: 7420
          name: http
        - containerPort: 7421
          name: grpc
        - containerPort: 7422
          name: peer
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
            scheme: HTTPS
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 250m
            memory: 512Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 300
          httpGet:
            path: /startupz
            port: http
            scheme: HTTPS
          periodSeconds: 2
        volumeMounts:
        - mountPath: /var/lib/bellwether
          name: data
        - mountPath: /etc/bellwether
          name: config
          readOnly: true
        - mountPath: /etc/bellwether-certs
          name: certs
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 0
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
        sysctls:
        - name: net.ipv4.ping_group_range
          value: 0 2147483647
      serviceAccountName: bellwether
      terminationGracePeriodSeconds: 1260
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/instance: bellwether
            app.kubernetes.io/name: bellwether
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/instance: bellwether
            app.kubernetes.io/name: bellwether
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: bellwether-files
        name: config
      - name: certs
        secret:
          defaultMode: 288
          secretName: bellwether-certs
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/name: bellwether
          app.kubernetes.io/instance: bellwether
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
