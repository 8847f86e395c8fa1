profile_files: [../pulsar.yaml]
evaluation_interval: 1m
tests:
  - name: a read-only bookie is critical once writes fail
    interval: 1m
    input_series:
      - { series: 'pulsar_active_connections{job="j", instance="a"}', values: 1x30 }
      - { series: 'pulsar_health{job="j", instance="a"}', values: -1x30 }
      - { series: 'pulsar_ml_AddEntryErrors{job="j", instance="a"}', values: 0x9 50x20 }
      - { series: 'bookie_SERVER_STATUS{job="j", instance="b"}', values: 0x19 1x10 }
      - { series: 'bookie_SERVER_STATUS{job="j", instance="c"}', values: 1x30 }
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "Bookie b", status: WARNING, reason: "read-only" }
      - eval_time: 19m
        exp_resources:
          - { name: "Bookie b", status: WARNING }
          - { name: "Pulsar cluster j", status: CRITICAL, reason: "the bookie b is read-only" }
      - eval_time: 29m
        exp_resources:
          - { name: "Pulsar cluster j", status: CRITICAL, reason: "fail to store" }
  - name: quotas, replication and the broker have their reasons
    interval: 1m
    input_series:
      - { series: 'pulsar_active_connections{job="j", instance="a"}', values: 1x30 }
      - { series: 'pulsar_storage_backlog_size{job="j", instance="a", topic="t"}', values: 95x30 }
      - { series: 'pulsar_storage_backlog_quota_limit{job="j", instance="a", topic="t"}', values: 100x9 -1x20 }
      - { series: 'pulsar_replication_backlog{job="j", instance="a", remote_cluster="west"}', values: 5x30 }
      - series: 'pulsar_replication_connected_count{job="j", instance="a", remote_cluster="west"}'
        values: 1x9 0x9 1x10
      - { series: 'pulsar_broker_publish_latency_sum{job="j", instance="a"}', values: 0+2000x30 }
      - { series: 'pulsar_broker_publish_latency_count{job="j", instance="a"}', values: 0+1x30 }
      - { series: 'pulsar_health{job="j", instance="a"}', values: 1x19 0x10 }
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "Pulsar cluster j", status: WARNING, reason: "t uses 95% of its backlog quota" }
      - eval_time: 19m
        exp_resources:
          - { name: "Pulsar cluster j", status: WARNING, reason: "west is disconnected" }
          - { name: "Pulsar broker a", status: WARNING, reason: "2000 ms" }
      - eval_time: 29m
        exp_resources:
          - { name: "Pulsar broker a", status: CRITICAL, reason: "test message" }
  - name: the partitions of a subscription are one resource
    interval: 1m
    input_series:
      - { series: 'pulsar_active_connections{job="j", instance="a"}', values: 1x40 }
      - series: 'pulsar_subscription_back_log_no_delayed{job="j", instance="a", topic="t-partition-0", subscription="s"}'
        values: 600x29 30000x15
      - series: 'pulsar_subscription_consumers_count{job="j", instance="a", topic="t-partition-0", subscription="s"}'
        values: 1x9 0x9 1x25
      - series: 'pulsar_subscription_blocked_on_unacked_messages{job="j", instance="a", topic="t-partition-0", subscription="s"}'
        values: 0x45
      - series: 'pulsar_subscription_back_log_no_delayed{job="j", instance="a", topic="t-partition-1", subscription="s"}'
        values: 600x29 30000x15
      - series: 'pulsar_subscription_consumers_count{job="j", instance="a", topic="t-partition-1", subscription="s"}'
        values: 1x9 0x9 1x25
      - series: 'pulsar_subscription_blocked_on_unacked_messages{job="j", instance="a", topic="t-partition-1", subscription="s"}'
        values: 0x19 1x9 0x15
      - series: 'pulsar_subscription_back_log_no_delayed{job="j", instance="a", topic="t", subscription="__compaction"}'
        values: 99999x45
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "subscription s of t", status: HEALTHY, metrics: { backlog_entries: 1200 } }
          - { name: "subscription __compaction of t", status: ABSENT }
      - eval_time: 19m
        exp_resources:
          - { name: "subscription s of t", status: WARNING, reason: "no consumer, and 1200 entries" }
      - eval_time: 29m
        exp_resources:
          - { name: "subscription s of t", status: WARNING, reason: "unacknowledged" }
      - eval_time: 42m
        exp_resources:
          - { name: "subscription s of t", status: WARNING, reason: "60000 entries" }
