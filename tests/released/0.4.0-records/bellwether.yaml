cluster: { name: records, shards: 1 }
node: { name: n1, region: r1, zone: a, data_dir: {DIR}/data }
listen: { http: "127.0.0.1:2", grpc: "127.0.0.1:0", peer: "127.0.0.1:0" }
defaults: { interval: 3s, timeout: 1s, failures: 1, successes: 1 }
sinks:
  - file: { path: {DIR}/events.jsonl }
auth: { require_approval: true }
encryption: { key_file: {DIR}/encryption.keys }
targets: { allow: [127.0.0.1] }
findings: { enabled: true }
backup: { schedule: "0 12 * * *", destination: /proc/self/cwd/scheduled }
history:
  retention: 36500d
  late: 1m
  external: { read: { url: "{STORE}" } }
  scrape_configs:
    - { job_name: up, probe_agent: web1, scrape_interval: 2s, static_configs: [{ targets: ["127.0.0.1:4"] }] }
    - { job_name: down, probe_agent: web1, scrape_interval: 2s, static_configs: [{ targets: ["127.0.0.1:8"] }] }
status_pages: [{ name: shop, components: [{ name: Shop, resources: ["job:nightly"] }] }]
actions:
  - { name: diagnose, resources: ["job:nightly"], mode: auto, webhook: { url: "http://127.0.0.1:4/" } }
alerts:
  alertmanager_config_file: {DIR}/alertmanager.yml
  external_url: http://monitor.invalid
  escalations: [{ receiver: first, steps: [{ after: 10m, notify: second }, { after: 22m, notify: ops }] }]
templates:
  web: { type: ENDPOINT, name: "${metadata.cluster_name}", url: "http://127.0.0.1:4/", interval: 1h }
sources:
  - kafka: { name: provisioning, brokers: ["{KAFKA}"], topic: lifecycle }
  - kubernetes:
      { name: prod, server: "{KUBERNETES}", namespaces: [shop], custom_resources: true, prometheus_operator: true }
  - inventory: { name: switches, refresh: 10s, url: "http://127.0.0.1:4/inventory", templates: { default: { type: HOST, name: "${name}", labels: { gone: discovered }, address: "127.0.0.1:4", interval: 1h } } }
resources:
  - { id: "job:nightly", type: SERVICE, name: nightly, check: { push: { ttl: 7d } } }
  - { id: "host:web1", type: HOST, name: web1, interval: 2s, probe_agent: web1, check: { redis: { address: "127.0.0.1:6" } } }
  - { id: "host:web2", type: HOST, name: web2, check: { push: { ttl: 7d } } }
  - { id: "host:gateway", type: HOST, name: gateway, interval: 5s, timeout: 5s, check: { ports: { host: 127.0.0.1, scan: [4] } } }
  - { id: "host:first", type: HOST, name: first, probe_agent: web1, interval: 8s, check: { host: {} } }
  - { id: "host:second", type: HOST, name: second, probe_agent: web1, interval: 2s, check: { host: {} } }
