# Stores scraped and pushed samples in an existing Thanos, here in the namespace `thanos`:
#
#   helm upgrade --install bellwether deploy/helm/bellwether -f deploy/helm/bellwether/examples/thanos.yaml
#
# Thanos needs these flags:
#
#   thanos receive --receive.replication-factor=3          writes continue while one receiver is down
#                  --tsdb.out-of-order.time-window=1d      accepts queued samples of this age after newer ones
#                  --label=receive_replica="POD"           use a name that no series has, because queries remove it
#   thanos query   --query.replica-label=receive_replica
#                  --deduplication.func=chain              returns every sample after a receiver was down
#   thanos compact --compact.enable-vertical-compaction    merges the blocks of out-of-order samples
config:
  history:
    external:
      write: { url: "http://thanos-receive.thanos.svc:19291/api/v1/receive" }
      read: { url: "http://thanos-query.thanos.svc:10902" }
      # Separates the series of this cluster from all others in the store.
      labels: { bellwether: production }
      # Disk space of each pod for samples that wait while Thanos is down. It is part of `persistence.size`.
      queue: 2GiB

# The series of kubelets and of Kubernetes objects go to Thanos too.
kubernetes:
  metrics: true
