# Where the image is: `make image` builds one, which you push to a registry of yours.
image:
  repository: bellwether
  # The chart's appVersion if empty.
  tag: ""
  # sha256:… names one image for good, whatever the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# How many pods there are, in each region. Three survive the loss of one.
replicas: 3

# One StatefulSet for each, on Kubernetes nodes with this label topology.kubernetes.io/region:
#   - { name: eu-1, replicas: 2 }     `replicas` as above if absent
# Empty: one StatefulSet, on any nodes.
regions: []

# How many pods of each region found the cluster. Never change it afterwards, however you scale.
founders: 3

# Whether pods learn the zone of their Kubernetes node, so that the replicas of a shard are put into different ones.
# It matters from four pods on. Needs Kubernetes 1.35, and the label topology.kubernetes.io/zone on all nodes.
zones: false

# How nodes know each other, and clients know them.
certificates:
  # Whether cert-manager makes and renews them, with an authority for this cluster alone.
  certManager: false
  # Otherwise the Secret with files of `bellwether certs`; NAME-certs if empty.
  secret: ""

# What this Kubernetes cluster is called as a source, `source:here`. Empty: it is not watched.
kubernetes:
  name: here

# What else is watched: `resources`, `sources`, `templates` and `defaults`, as in a configuration file. A Job applies
# them to the whole cluster, and again with each upgrade: what is not here is removed.
declarations: {}
# Whether that may remove more than a tenth. Otherwise the Job fails, and its log says why.
allowRemovals: false

# Any other section of the configuration, such as `sinks`, `secrets`, `targets` or `auth`. It counts more than what the
# chart writes.
config: {}

# Of each pod. Requests for checks and the whole state have to fit into the memory.
resources:
  requests: { cpu: 250m, memory: 512Mi }
  limits: { memory: 1Gi }

# Each pod's own volume.
persistence:
  size: 10Gi
  # The cluster's default class if empty. With regions, it needs `volumeBindingMode: WaitForFirstConsumer`.
  storageClass: ""
  # What becomes of the volumes of pods that you scale away. `Delete` also empties all of them if you scale to 0.
  whenScaled: Retain

# How long a pod may wait for its turn to stop, in seconds: one is away at a time. After that Kubernetes stops it
# all the same. `helm uninstall` leaves pods running for so long, too.
turnSeconds: 600

# The one region whose pods an upgrade restarts; all if empty. Try an upgrade there first: an image that never gets
# ready would otherwise stop a pod in every region.
rollOnly: ""

# Limits who may connect to the pods, never whom they reach: a monitor without a way out calls everything down.
networkPolicy:
  enabled: false
  # Who may ask, as `from` of a NetworkPolicy; everybody if empty.
  clients: []

# For the Prometheus operator.
serviceMonitor:
  enabled: false
  # By which the operator chooses what it scrapes.
  labels: {}
  # The Secret with a viewer's token: bellwether token create --role viewer prometheus
  tokenSecret: { name: "", key: token }

service:
  type: ClusterIP
  annotations: {}

# What gives the pods an identity at a cloud, such as `eks.amazonaws.com/role-arn`.
serviceAccountAnnotations: {}

# Added to those of the pods.
podAnnotations: {}
podLabels: {}
env: []
volumes: []
volumeMounts: []

# Anything else of the pods' `spec`, such as `tolerations`, `nodeSelector` or `priorityClassName`.
pod: {}
