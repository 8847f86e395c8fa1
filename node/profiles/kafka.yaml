# Nodes come from the JMX exporter, consumer groups from kafka_exporter, and the cluster from either.
name: kafka
title: Kafka
match:
  - kafka_server_replicamanager_underreplicatedpartitions
  - kafka_controller_kafkacontroller_activecontrollercount
  - kafka_brokers
limits:
  metadata_age_seconds: 60
  # Transaction markers leave a small lag that no consumer removes.
  stalled_messages: 10
  lag_seconds: 600
resources:
  # A broker's fault shows in the metrics of the other nodes, so it alerts here, once. The rules are optional because
  # a job may have only brokers, only controllers or only kafka_exporter.
  - kind: cluster
    by: [job]
    discover: >-
      kafka_server_replicamanager_underreplicatedpartitions or kafka_controller_kafkacontroller_activecontrollercount
      or kafka_brokers
    name: "Kafka cluster {{ $labels.job }}"
    metrics:
      messages_per_sec: sum by (job) (rate(kafka_server_brokertopicmetrics_messagesin_total{topic=""}[3m]))
      under_replicated_partitions: >-
        sum by (job) (kafka_server_replicamanager_underreplicatedpartitions)
        or sum by (job) (max by (job, topic, partition) (kafka_topic_partition_under_replicated_partition))
    rules:
      # An idle KRaft leader still commits a record twice a second. Unlike a count of active controllers, this works
      # if the job has only some of them.
      - name: quorum
        expr: min by (job) (kafka_controller_kafkacontroller_lastappliedrecordlagms) / 1000
        critical: "> $metadata_age_seconds"
        for: 30s
        optional: true
        input: kafka_controller_kafkacontroller_lastappliedrecordlagms
        reason: "the controller quorum has committed nothing for {{ $value | humanizeDuration }}"
        remedy: Start a majority of the controllers, and check the network between their controller listeners.
      - name: log-directory
        expr: kafka_log_logmanager_offlinelogdirectorycount
        critical: "> 0"
        optional: true
        subject: [instance]
        input: kafka_log_logmanager_offlinelogdirectorycount
        reason: "a log directory of {{ $labels.instance }} is offline"
        remedy: Search its log for KafkaStorageException. Free or replace the disk, and restart the broker.
      - name: offline-partitions
        expr: >-
          kafka_controller_kafkacontroller_offlinepartitionscount
          * kafka_controller_kafkacontroller_activecontrollercount
          or on (job) sum by (job) (max by (job, topic, partition) (kafka_topic_partition_leader < bool 0))
        critical: "> 0"
        for: 1m
        optional: true
        subject: []
        input: group by (job) (kafka_controller_kafkacontroller_offlinepartitionscount or kafka_topic_partition_leader)
        explained_by: [quorum, log-directory]
        reason: "partitions without a leader: {{ $value }}"
        remedy: Run `kafka-topics.sh --describe --unavailable-partitions`, and start the brokers with their replicas.
      - name: min-isr
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount)
        critical: "> 0"
        for: 1m
        optional: true
        input: kafka_server_replicamanager_underminisrpartitioncount
        explained_by: [quorum, log-directory, offline-partitions]
        reason: "partitions below min.insync.replicas, which reject writes with acks=all: {{ $value }}"
        remedy: Run `kafka-topics.sh --describe --under-min-isr-partitions`, and check the brokers missing from Isr.
      # A decommissioned broker stays fenced, but has no replicas.
      - name: broker-down
        expr: >-
          kafka_controller_kafkacontroller_fencedbrokercount * kafka_controller_kafkacontroller_activecontrollercount
          and on (job) kafka_server_replicamanager_underreplicatedpartitions > 0
        critical: "> 0"
        for: 5m
        optional: true
        subject: []
        input: kafka_controller_kafkacontroller_fencedbrokercount
        explained_by: [quorum, log-directory, offline-partitions, min-isr]
        reason: "brokers that are down or cut off from the controller: {{ $value }}"
        remedy: Run `kafka-topics.sh --describe --under-replicated-partitions`, and start the brokers missing from Isr.
      - name: under-replicated
        metric: under_replicated_partitions
        warning: "> 0"
        for: 10m
        optional: true
        input: >-
          group by (job) (kafka_server_replicamanager_underreplicatedpartitions
          or kafka_topic_partition_under_replicated_partition)
        explained_by: [quorum, log-directory, offline-partitions, min-isr, broker-down]
        reason: "under-replicated partitions: {{ $value }}"
        remedy: Run `kafka-topics.sh --describe --under-replicated-partitions`. Check the followers' disks and network.
  - kind: node
    serves_metrics: true
    discover: >-
      kafka_server_replicamanager_underreplicatedpartitions or kafka_controller_kafkacontroller_activecontrollercount
    name: "Kafka {{ $labels.instance }}"
    depends_on: [cluster]
    metrics:
      partitions: kafka_server_replicamanager_partitioncount
      leaders: kafka_server_replicamanager_leadercount
      is_active_controller: kafka_controller_kafkacontroller_activecontrollercount
    rules:
      # 3 is RUNNING.
      - name: not-running
        expr: kafka_server_kafkaserver_brokerstate
        warning: "!= 3"
        for: 15m
        optional: true
        input: kafka_server_kafkaserver_brokerstate
        if_present: true
        reason: the broker is still {{ if lt $value 3.0 }}starting{{ else }}shutting down{{ end }}
        remedy: See in its log whether it recovers log segments or waits for the controller.
      - name: metadata-behind
        expr: kafka_controller_kafkacontroller_lastappliedrecordlagms / 1000
        warning: "> $metadata_age_seconds"
        for: 10m
        optional: true
        input: kafka_controller_kafkacontroller_lastappliedrecordlagms
        if_present: true
        reason: "this controller's metadata is {{ $value | humanizeDuration }} old"
        remedy: Run `kafka-metadata-quorum.sh describe --replication`, and check its network and clock.
  - kind: group
    by: [job, consumergroup]
    discover: kafka_consumergroup_lag_sum{consumergroup!~"(console|perf)-consumer-.*"}
    name: "consumer group {{ $labels.consumergroup }}"
    depends_on: [cluster]
    forget_after: 0s
    metrics:
      lag_messages: sum by (job, consumergroup) (max without (instance) (kafka_consumergroup_lag_sum))
      members: kafka_consumergroup_members
    rules:
      - name: stalled
        expr: kafka_consumergroup_lag * (changes(kafka_consumergroup_current_offset[5m]) == bool 0)
        warning: "> $stalled_messages"
        for: 10m
        subject: [topic]
        transient: ".*"
        reason: >-
          it commits no offsets for {{ $labels.topic }}-{{ $labels.partition }},
          where {{ $value | printf "%.0f" }} messages wait
        remedy: Check that its consumers run and do not fail on one message, or delete the offsets if it is obsolete.
      # Time instead of messages, so that one limit suits quiet and busy topics.
      - name: lag
        expr: (kafka_consumergroup_lag_sum > 1000) / (deriv(kafka_consumergroup_current_offset_sum[5m]) > 0)
        warning: "> $lag_seconds"
        for: 15m
        optional: true
        subject: [topic]
        reason: "its backlog in {{ $labels.topic }} takes {{ $value | humanizeDuration }} to consume"
        remedy: Add consumers, up to the number of partitions, or find out what slows them down.
dashboard:
  title: Kafka
  variables:
    - name: job
      kind: query
      query: label_values({__name__=~"kafka_server_replicamanager_leadercount|kafka_brokers"}, job)
  panels:
    - title: Messages per second
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: rate(kafka_server_brokertopicmetrics_messagesin_total{job="$job", topic=""}[$__rate_interval])
          legend: "{{instance}}"
    - title: Client traffic
      kind: line
      unit: Bps
      style: { fill: 20 }
      overrides: [{ query: B, style: { negative: true } }]
      queries:
        - expr: sum(rate(kafka_server_brokertopicmetrics_bytesin_total{job="$job", topic=""}[$__rate_interval]))
          legend: in
        - expr: sum(rate(kafka_server_brokertopicmetrics_bytesout_total{job="$job", topic=""}[$__rate_interval]))
          legend: out
    - title: Unhealthy partitions
      kind: line
      queries:
        - expr: sum(kafka_server_replicamanager_underreplicatedpartitions{job="$job"})
          legend: under-replicated
        - expr: sum(kafka_server_replicamanager_underminisrpartitioncount{job="$job"})
          legend: below min.insync.replicas
        - expr: max(kafka_controller_kafkacontroller_offlinepartitionscount{job="$job"})
          legend: without a leader
    - title: Partition leaders
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: kafka_server_replicamanager_leadercount{job="$job"}
          legend: "{{instance}}"
    - title: Failed requests per second
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: >-
            sum(rate(kafka_server_brokertopicmetrics_failedproducerequests_total{job="$job",
            topic=""}[$__rate_interval]))
          legend: produce
        - expr: >-
            sum(rate(kafka_server_brokertopicmetrics_failedfetchrequests_total{job="$job", topic=""}[$__rate_interval]))
          legend: fetch
    - title: Consumer lag in messages, top 10
      kind: line
      queries:
        - expr: topk(10, kafka_consumergroup_lag_sum{job="$job"})
          legend: "{{consumergroup}} {{topic}}"
