cluster: { name: records, shards: 1 }
node: { name: n1, region: r1, zone: a, data_dir: {DIR}/data }
listen: { http: "127.0.0.1:2", grpc: "127.0.0.1:0", peer: "127.0.0.1:0" }
defaults: { interval: 1s, timeout: 1s, failures: 1, successes: 1 }
sinks:
  - file: { path: {DIR}/events.jsonl }
history: { retention: 36500d, late: 1m }
status_pages: [{ name: shop, components: [{ name: Shop, resources: ["job:nightly"] }] }]
actions: [{ name: diagnose, resources: ["job:nightly"], mode: auto, webhook: { url: "http://127.0.0.1:4/" } }]
alerts:
  alertmanager_config_file: {DIR}/alertmanager.yml
  external_url: http://monitor.invalid
templates:
  web: { type: ENDPOINT, name: "${metadata.cluster_name}", url: "http://127.0.0.1:4/", interval: 1h }
sources:
  - kafka: { name: provisioning, brokers: ["{KAFKA}"], topic: lifecycle }
  - kubernetes:
      { name: prod, server: "{KUBERNETES}", namespaces: [shop], custom_resources: true, prometheus_operator: true }
resources:
  - { id: "job:nightly", type: SERVICE, name: nightly, check: { push: { ttl: 7d } } }
  - { id: "host:web1", type: HOST, name: web1, probe_agent: web1, check: { redis: { address: "127.0.0.1:6" } } }
  - { id: "host:web2", type: HOST, name: web2, check: { push: { ttl: 7d } } }
  - { id: "host:gateway", type: HOST, name: gateway, interval: 5s, timeout: 5s, check: { ports: { host: 127.0.0.1, scan: [4] } } }
