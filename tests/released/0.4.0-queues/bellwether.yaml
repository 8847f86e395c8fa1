cluster: { name: queues, shards: 1 }
node: { name: n1, region: r1, zone: a, data_dir: {DIR}/data }
listen: { http: "127.0.0.1:2", grpc: "127.0.0.1:0", peer: "127.0.0.1:0" }
defaults: { interval: 1s, timeout: 1s, failures: 1, successes: 1 }
sinks:
  - file: { path: {DIR}/events.jsonl }
allow: { syslog: { listen: "{SYSLOG}", senders: [127.0.0.1] } }
alerts: { alertmanager_config_file: {DIR}/alertmanager.yml }
history:
  external: { read: { url: "{STORE}" }, write: { url: "{STORE}/write/external" } }
  remote_write: [{ name: copy, url: "{STORE}/write/copy" }]
  scrape_configs: [{ job_name: shop, scrape_interval: 1s, metrics_path: /wide, static_configs: [{ targets: ["127.0.0.1:4"] }] }]
resources:
  - { type: SERVICE, name: file, check: { log: { files: [{DIR}/shop.log], match: ERROR, window: 1h } } }
  - { type: SERVICE, name: syslog, check: { log: { syslog: [127.0.0.1], match: ERROR, window: 1h } } }
