name: pulsar
title: Pulsar
match: [pulsar_active_connections, pulsar_broker_topics_count, bookie_SERVER_STATUS]
limits:
  quota_percent: 90
  publish_ms: 1000
  unconsumed_entries: 1000
  backlog_entries: 50000
resources:
  # All brokers share the bookies, so storage faults alert here, once.
  - kind: cluster
    by: [job]
    discover: group by (job) (pulsar_active_connections or pulsar_broker_topics_count or bookie_SERVER_STATUS)
    name: "Pulsar cluster {{ $labels.job }}"
    metrics:
      received_per_sec: sum by (job) (pulsar_broker_rate_in)
      delivered_per_sec: sum by (job) (pulsar_broker_rate_out)
      writable_bookies: sum by (job) (bookie_SERVER_STATUS == bool 1)
    rules:
      - name: storage-read-only
        expr: >-
          bookie_SERVER_STATUS and on (job) (pulsar_ml_AddEntryErrors > 0 or max by (job) (bookie_SERVER_STATUS) == 0)
        critical: "== 0"
        for: 2m
        optional: true
        subject: [instance]
        input: bookie_SERVER_STATUS
        reason: "messages cannot be stored, and the bookie {{ $labels.instance }} is read-only"
        remedy: Free or extend its ledger disks, shorten the retention, or add bookies.
      # A gauge of the last minute.
      - name: write-errors
        expr: sum by (job) (pulsar_ml_AddEntryErrors)
        critical: "> 0"
        for: 3m
        optional: true
        # A broker without topics has no series.
        if_present: true
        explained_by: [storage-read-only]
        reason: brokers fail to store messages in BookKeeper
        remedy: Check the metadata store, and that `bookkeeper shell listbookies -rw` lists enough for an ensemble.
      - name: backlog-quota
        expr: 100 * pulsar_storage_backlog_size{topic!=""} / (pulsar_storage_backlog_quota_limit > 0)
        warning: "> $quota_percent"
        for: 5m
        optional: true
        subject: [topic]
        if_present: true
        reason: '{{ $labels.topic }} uses {{ $value | printf "%.0f" }}% of its backlog quota'
        remedy: Drain its slowest subscription or raise the quota, at which Pulsar blocks producers or drops messages.
      - name: geo-replication
        expr: pulsar_replication_backlog and pulsar_replication_connected_count == 0
        warning: "> 0"
        for: 5m
        optional: true
        subject: [remote_cluster]
        if_present: true
        reason: "replication to the cluster {{ $labels.remote_cluster }} is disconnected"
        remedy: Check its service URL with `pulsar-admin clusters get`, the credentials, and its backlog quota.
  - kind: broker
    serves_metrics: true
    discover: pulsar_active_connections or pulsar_broker_topics_count
    name: "Pulsar broker {{ $labels.instance }}"
    depends_on: [cluster]
    metrics:
      topics: pulsar_broker_topics_count
      connections: pulsar_active_connections
      publish_ms: rate(pulsar_broker_publish_latency_sum[3m]) / rate(pulsar_broker_publish_latency_count[3m])
    rules:
      # -1 means that the broker does not run the check.
      - name: health-check
        expr: pulsar_health
        critical: "== 0"
        for: 5m
        optional: true
        subject: []
        input: pulsar_health >= 0
        reason: the broker cannot publish and read its own test message
        remedy: Run `pulsar-admin brokers healthcheck` against it, and read its log.
      # The series appear with the first connection.
      - name: slow-publish
        metric: publish_ms
        warning: "> $publish_ms"
        for: 10m
        optional: true
        subject: []
        if_present: true
        reason: 'publishing takes {{ $value | printf "%.0f" }} ms on average'
        remedy: Check the journal disks of the bookies, and the broker's garbage collection.
  - kind: bookie
    serves_metrics: true
    discover: bookie_SERVER_STATUS
    name: "Bookie {{ $labels.instance }}"
    depends_on: [cluster]
    metrics:
      written_bytes_per_sec: rate(bookie_WRITE_BYTES[3m])
      writable_directories: bookie_ledger_writable_dirs
    rules:
      - name: not-writable
        expr: bookie_SERVER_STATUS
        warning: "!= 1"
        for: 5m
        subject: []
        reason: the bookie is {{ if eq $value 0.0 }}read-only{{ else }}not registered{{ end }}
        remedy: Check the free space of its ledger disks, and its connection to the metadata store.
  # One resource for all partitions of a topic, on whichever brokers they are.
  - kind: subscription
    by: [job, topic_name, subscription]
    discover: &backlog >-
      sum by (job, topic_name, subscription) (label_replace(
      pulsar_subscription_back_log_no_delayed{topic!~".*/(__.*|healthcheck)",
      subscription!~"__compaction|(.*-)?(reader|multiTopicsReader)-[0-9a-f]{10}"},
      "topic_name", "$1", "topic", "(.+?)(-partition-[0-9]+)?"))
    name: "subscription {{ $labels.subscription }} of {{ $labels.topic_name }}"
    depends_on: [cluster]
    forget_after: 0s
    metrics:
      backlog_entries: *backlog
    rules:
      - name: blocked
        expr: >-
          sum by (job, topic_name, subscription) (label_replace(
          pulsar_subscription_blocked_on_unacked_messages,
          "topic_name", "$1", "topic", "(.+?)(-partition-[0-9]+)?"))
        warning: "> 0"
        for: 5m
        reason: delivery has stopped at the limit of unacknowledged messages
        remedy: Find the consumer with the most unackedMessages in `pulsar-admin topics stats`, and restart it.
      - name: no-consumer
        expr: >-
          sum by (job, topic_name, subscription) (label_replace(
          pulsar_subscription_back_log_no_delayed * (pulsar_subscription_consumers_count == bool 0),
          "topic_name", "$1", "topic", "(.+?)(-partition-[0-9]+)?"))
        warning: "> $unconsumed_entries"
        for: 5m
        reason: 'the subscription has no consumer, and {{ $value | printf "%.0f" }} entries wait'
        remedy: Start its consumers, or remove it with `pulsar-admin topics unsubscribe`.
      - name: backlog
        metric: backlog_entries
        warning: "> $backlog_entries"
        for: 10m
        explained_by: [blocked, no-consumer]
        reason: '{{ $value | printf "%.0f" }} entries wait for an acknowledgement'
        remedy: Add consumers, or find out what slows them down.
dashboard:
  title: Pulsar
  variables:
    - name: job
      kind: query
      query: label_values({__name__=~"pulsar_active_connections|bookie_SERVER_STATUS"}, job)
  panels:
    - title: Messages per second
      kind: line
      queries:
        - expr: sum(pulsar_broker_rate_in{job="$job"})
          legend: received
        - expr: sum(pulsar_broker_rate_out{job="$job"})
          legend: delivered
    - title: Publish latency, 99th percentile
      kind: line
      unit: ms
      queries:
        - expr: pulsar_broker_publish_latency{job="$job", quantile="0.99"}
          legend: "{{instance}}"
    - title: Backlog in entries, top 10
      kind: line
      queries:
        - expr: topk(10, pulsar_subscription_back_log_no_delayed{job="$job"})
          legend: "{{subscription}} {{topic}}"
    - title: Unacknowledged messages, top 10
      kind: line
      queries:
        - expr: topk(10, pulsar_subscription_unacked_messages{job="$job"})
          legend: "{{subscription}} {{topic}}"
    - title: Stored data
      kind: line
      unit: bytes
      style: { stack: normal, fill: 40 }
      queries:
        - expr: pulsar_broker_storage_size{job="$job"}
          legend: "{{instance}}"
    - title: Writes to bookies
      kind: line
      unit: Bps
      style: { stack: normal, fill: 40 }
      queries:
        - expr: rate(bookie_WRITE_BYTES{job="$job"}[$__rate_interval])
          legend: "{{instance}}"
