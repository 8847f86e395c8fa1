# The configuration of `bellwether run` without a file: it monitors this host and this node. `bellwether config init`
# prints a starter file. ${HTTP}, ${DATA_DIR} and ${NODE} are replaced with the effective values, only in this embedded
# document.
cluster: { name: home, shards: 16 }
node: { name: n1, data_dir: ./data }
listen: { http: "127.0.0.1:7420", grpc: "127.0.0.1:7421", peer: "127.0.0.1:7422" }
defaults:
  interval: 5s
  timeout: 3s
  failures: 2
  successes: 1
  flapping: { changes: 6, window: 10m }      # treat frequent status changes as one problem
sinks:
  - file: { path: "${DATA_DIR}/events.jsonl" }
resources:
  - type: HOST
    name: "${NODE}"
    labels: { app: bellwether, tier: host }
    check: { host: {} }
    thresholds:
      cpu_usage_percent: { warning: 85, critical: 95, direction: above, hysteresis: 5, for: 30s }
      memory_usage_percent: { warning: 85, critical: 95, direction: above, hysteresis: 5, for: 30s }
      disk_usage_percent: { warning: 85, critical: 95, direction: above, hysteresis: 2 }
  - type: ENDPOINT
    name: bellwether
    labels: { app: bellwether, tier: web }
    depends_on: ["host:${NODE}"]
    check: { http: { url: "http://${HTTP}/livez", status: [200] } }
  - type: SERVICE
    name: bellwether-port
    labels: { app: bellwether, tier: web }
    depends_on: ["host:${NODE}"]
    check: { tcp: { address: "${HTTP}" } }
  - type: ENDPOINT
    name: localhost-dns
    labels: { app: system, tier: network }
    check: { dns: { name: localhost } }
  - type: NETWORK_DEVICE
    name: loopback
    labels: { app: system, tier: network }
    check: { icmp: { host: 127.0.0.1, count: 2 } }
