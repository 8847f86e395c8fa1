# The container image. Build it with `make image`, and push it to your registry.
image:
  repository: bellwether
  # Defaults to the chart's appVersion.
  tag: ""
  # Pins the image by digest (sha256:…). Takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Names of image pull Secrets.
  pullSecrets: []

# Number of pods per region. Three pods tolerate the loss of one.
replicas: 3

# Voters of each shard: 3, or 5 to tolerate the loss of any two pods, which takes five pods in total. It only applies
# to a new cluster. For an existing one, run `bellwether cluster voters 5`.
voters: 3

# Creates one StatefulSet per region, on the Kubernetes nodes whose topology.kubernetes.io/region label matches:
#   - { name: eu-1, replicas: 2 }     `replicas` defaults to the value above
# If empty, there is one StatefulSet, which runs on any nodes. Choose before installing: later you can append regions,
# but not start or stop using them. It takes three regions to tolerate the loss of one.
regions: []

# Number of pods per region that bootstrap the cluster. Never change it after installation, even when scaling.
founders: 3

# Passes each Kubernetes node's zone to its pod, so that a shard's replicas are placed in different zones. Only matters
# with four or more pods. Requires Kubernetes 1.35 and the label topology.kubernetes.io/zone on all nodes.
zones: false

# TLS certificates, for mutual TLS between nodes and for the API.
certificates:
  # Issue and renew them with cert-manager, using a CA dedicated to this cluster.
  certManager: false
  # Without cert-manager: the Secret that contains the output of `bellwether certs`. Defaults to NAME-certs.
  secret: ""

# The source that monitors this Kubernetes cluster. `bellwether explain kubernetes` describes its keys.
kubernetes:
  # As in `source:here`. An empty name disables the source.
  name: here
  # Namespaces to watch. Empty means all.
  namespaces: []
  # Label selector for objects to ignore, such as "app=ci".
  exclude: ""
  # Overrides for health rules, such as { rule: pod.scheduling, after: 1h }.
  limits: []
  # Store the `kube_*` series of kube-state-metrics, and scrape kubelets and cAdvisor. Adds the permissions for that.
  metrics: false
  # Read Check and MaintenanceWindow objects. Adds the permission to list them.
  custom_resources: false
  # Write their status, so that `kubectl get checks` shows health. Adds the permission to patch that status.
  write_status: false
  # Read ServiceMonitor, PodMonitor, Probe, ScrapeConfig and PrometheusRule objects, and report the Operator's other kinds.
  # Adds the permission to list them.
  prometheus_operator: false

# The namespace of kube-prometheus or kube-prometheus-stack, such as `monitoring`. Turns on `prometheus_operator`, lets
# the monitors of that namespace use the nodes' service account token and CA, and adds the permissions to read metrics.
# Anyone who can create a monitor there can then obtain that token.
kubePrometheusNamespace: ""

# Security findings. Adds a separate role that can list RBAC objects, network policies and Trivy's VulnerabilityReports.
# Exceptions go in `declarations.findings`.
findings:
  enabled: false

# Namespaces whose Checks and monitors may use that namespace's Secrets and ConfigMaps. Adds the permission to get them.
# Anyone who can create such an object there can then obtain those Secrets.
secretNamespaces: []

# Roles and their bindings are named NAME.NAMESPACE. This adds copies named NAME, which only one release of that name can
# have. `auto` adds those whose names are free; under `helm template` and Argo CD, only in the namespace `bellwether`.
shortRoleNames: auto

# `resources`, `sources`, `templates`, `defaults` and `alerts`, as in a configuration file. The nodes load changes without
# a restart. Entries that are no longer listed here are removed. They are trusted like `config`, so they may name files
# and SQL queries.
declarations: {}
# Allow a change to remove more than 10% of the resources. Otherwise the nodes reject it, and log the reason.
allowRemovals: false
# Make an installation or upgrade fail if the files are invalid, before anything changes. It runs a Job, which needs the
# capacity for one more pod, and any `volumes` must already exist.
validate: false

# Other configuration sections, such as `sinks`, `secrets`, `backup` or `auth`. These override the chart's values. Pods
# restart only if a section changes that a reload cannot apply. examples/thanos.yaml stores the history in Thanos.
config: {}

# Files beside the configuration, by name, such as those of `alerts.rule_files`. Changes restart no pod. They are stored
# in a ConfigMap, so put no keys here.
files: {}

# Resources per pod. The memory limit must cover running checks and the entire state.
resources:
  requests: { cpu: 250m, memory: 512Mi }
  limits: { memory: 1Gi }

# The persistent volume of each pod.
persistence:
  size: 10Gi
  # Defaults to the cluster's default class. With regions, it needs `volumeBindingMode: WaitForFirstConsumer`.
  storageClass: ""
  # Retention policy for volumes on scale-down. With `Delete`, scaling to 0 deletes all data.
  whenScaled: Retain

# Seconds that a terminating pod waits for the restart lock, which lets only one pod stop at a time. After this timeout,
# Kubernetes stops the pod anyway. Pods also keep running this long after `helm uninstall`.
turnSeconds: 600

# Restricts an upgrade to the pods of one region; empty means all regions. Upgrade one region first: an image that never
# becomes ready would otherwise take down a pod in every region.
rollOnly: ""

# Restricts ingress only. Restricting egress would make checks report their targets as down.
networkPolicy:
  enabled: false
  # Allowed API clients, in the format of a NetworkPolicy's `from`. Empty allows all. Agents use the host's network,
  # so only an `ipBlock` with the addresses of the Kubernetes nodes matches them.
  clients: []

# A DaemonSet of agents, which report the disks, interfaces and processes of each Kubernetes node. Its pods run as root
# without capabilities, and mount the host's root read-only, so the namespace needs the `privileged` Pod Security level.
agent:
  enabled: false
  # Build it with `make image BIN=bellwether-agent`. The pull policy and Secrets are those of `image`.
  image: { repository: bellwether-agent, tag: "", digest: "" }
  # The Secret that contains an enrolment token, created with: bellwether agent token create --uses 100 -o name
  tokenSecret: { name: "", key: token }
  # The address of the API. Defaults to this release's Service.
  server: ""
  # The host directory for the agent's identity and backlog.
  dataDir: /var/lib/bellwether-agent
  # The agent's own file, which allows programs, files and sockets.
  config: {}
  resources:
    requests: { cpu: 10m, memory: 32Mi }
    limits: { memory: 128Mi }
  # Extra environment variables, and extra fields for the pod `spec`, such as `nodeSelector`.
  env: []
  pod: {}

# For the Prometheus operator.
serviceMonitor:
  enabled: false
  # Labels that the operator's serviceMonitorSelector matches.
  labels: {}
  # The Secret that contains a viewer token, created with: bellwether token create --role viewer prometheus
  tokenSecret: { name: "", key: token }

service:
  type: ClusterIP
  annotations: {}

# Annotations for cloud workload identity, such as `eks.amazonaws.com/role-arn`.
serviceAccountAnnotations: {}

# Extra annotations and labels for the nodes' pods.
podAnnotations: {}
podLabels: {}
# Extra annotations for the pod of `validate`, such as one that turns off a service mesh's sidecar.
jobAnnotations: {}

# Extra environment variables, volumes and mounts for the nodes.
env: []
volumes: []
volumeMounts: []

# Extra fields for the pod `spec`, such as `tolerations`, `securityContext` or `priorityClassName`.
pod: {}
