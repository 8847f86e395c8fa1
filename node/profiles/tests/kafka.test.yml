profile_files: [../kafka.yaml]
evaluation_interval: 1m
tests:
  - name: each fault of the cluster has its reason
    interval: 1m
    input_series:
      - { series: 'kafka_controller_kafkacontroller_activecontrollercount{job="j", instance="a"}', values: 1x50 }
      - series: 'kafka_controller_kafkacontroller_lastappliedrecordlagms{job="j", instance="a"}'
        values: 500x4 90000x4 500x40
      - { series: 'kafka_log_logmanager_offlinelogdirectorycount{job="j", instance="a"}', values: 0x9 1x4 0x35 }
      - series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="j", instance="a"}'
        values: 0x9 3x9 0x30
      - series: 'kafka_server_replicamanager_underminisrpartitioncount{job="j", instance="a"}'
        values: 0x19 2x4 0x25
      - { series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="j", instance="a"}', values: 1x34 0x15 }
      - { series: 'kafka_server_replicamanager_underreplicatedpartitions{job="j", instance="a"}', values: 0x24 4x25 }
    profile_test:
      - eval_time: 4m
        exp_resources:
          - { name: "Kafka cluster j", status: HEALTHY }
      - eval_time: 9m
        exp_resources:
          - { name: "Kafka cluster j", status: CRITICAL, reason: "controller quorum" }
      - eval_time: 14m
        exp_resources:
          - { name: "Kafka cluster j", status: CRITICAL, reason: "log directory of a" }
      - eval_time: 19m
        exp_resources:
          - { name: "Kafka cluster j", status: CRITICAL, reason: "without a leader: 3" }
      - eval_time: 24m
        exp_resources:
          - { name: "Kafka cluster j", status: CRITICAL, reason: "acks=all: 2" }
      - eval_time: 34m
        exp_resources:
          - { name: "Kafka cluster j", status: CRITICAL, reason: "brokers that are down" }
      - eval_time: 47m
        exp_resources:
          - { name: "Kafka cluster j", status: WARNING, reason: "under-replicated partitions: 4" }
  - name: an isolated controller and a decommissioned broker leave the cluster healthy
    interval: 1m
    input_series:
      - { series: 'kafka_controller_kafkacontroller_activecontrollercount{job="j", instance="a"}', values: 1x20 }
      - { series: 'kafka_controller_kafkacontroller_lastappliedrecordlagms{job="j", instance="a"}', values: 500x20 }
      - { series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="j", instance="a"}', values: 1x20 }
      - { series: 'kafka_controller_kafkacontroller_activecontrollercount{job="j", instance="b"}', values: 0x20 }
      - { series: 'kafka_controller_kafkacontroller_lastappliedrecordlagms{job="j", instance="b"}', values: 0+60000x20 }
      - { series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="j", instance="b"}', values: 3x20 }
      - { series: 'kafka_server_replicamanager_underreplicatedpartitions{job="j", instance="c"}', values: 0x20 }
      - { series: 'kafka_server_kafkaserver_brokerstate{job="j", instance="c"}', values: 2x20 }
    profile_test:
      - eval_time: 20m
        exp_resources:
          - { name: "Kafka cluster j", status: HEALTHY }
          - { name: "Kafka b", status: WARNING, reason: "metadata is 20m" }
          - { name: "Kafka c", status: WARNING, reason: "still starting" }
  - name: lag counts in relation to the speed of a group
    interval: 1m
    input_series:
      - { series: 'kafka_brokers{job="j", instance="a"}', values: 3x20 }
      - series: 'kafka_consumergroup_lag{job="j", instance="a", consumergroup="stuck", topic="t", partition="0"}'
        values: 50x20
      - series: 'kafka_consumergroup_lag_sum{job="j", instance="a", consumergroup="stuck", topic="t"}'
        values: 50x20
      - series: 'kafka_consumergroup_current_offset{job="j", instance="a", consumergroup="stuck", topic="t", partition="0"}'
        values: 7x20
      - series: 'kafka_consumergroup_current_offset_sum{job="j", instance="a", consumergroup="stuck", topic="t"}'
        values: 7x20
      - series: 'kafka_consumergroup_lag{job="j", instance="a", consumergroup="idle", topic="t", partition="0"}'
        values: 1x20
      - { series: 'kafka_consumergroup_lag_sum{job="j", instance="a", consumergroup="idle", topic="t"}', values: 1x20 }
      - series: 'kafka_consumergroup_current_offset{job="j", instance="a", consumergroup="idle", topic="t", partition="0"}'
        values: 7x20
      - series: 'kafka_consumergroup_current_offset_sum{job="j", instance="a", consumergroup="idle", topic="t"}'
        values: 7x20
      - series: 'kafka_consumergroup_lag{job="j", instance="a", consumergroup="slow", topic="t", partition="0"}'
        values: 72000x20
      - series: 'kafka_consumergroup_lag_sum{job="j", instance="a", consumergroup="slow", topic="t"}'
        values: 72000x20
      - series: 'kafka_consumergroup_current_offset{job="j", instance="a", consumergroup="slow", topic="t", partition="0"}'
        values: 0+3600x20
      - series: 'kafka_consumergroup_current_offset_sum{job="j", instance="a", consumergroup="slow", topic="t"}'
        values: 0+3600x20
      - series: 'kafka_consumergroup_lag{job="j", instance="a", consumergroup="fast", topic="t", partition="0"}'
        values: 72000x20
      - series: 'kafka_consumergroup_lag_sum{job="j", instance="a", consumergroup="fast", topic="t"}'
        values: 72000x20
      - series: 'kafka_consumergroup_current_offset{job="j", instance="a", consumergroup="fast", topic="t", partition="0"}'
        values: 0+360000x20
      - series: 'kafka_consumergroup_current_offset_sum{job="j", instance="a", consumergroup="fast", topic="t"}'
        values: 0+360000x20
    profile_test:
      - eval_time: 20m
        exp_resources:
          - { name: "consumer group stuck", status: WARNING, reason: "no offsets for t-0" }
          - { name: "consumer group idle", status: HEALTHY }
          - { name: "consumer group slow", status: WARNING, reason: "backlog in t" }
          - { name: "consumer group fast", status: HEALTHY, metrics: { lag_messages: 72000 } }
  - name: kafka_exporter alone shows partitions, and the other rules of the cluster are not monitored
    interval: 1m
    input_series:
      - { series: 'kafka_brokers{job="j", instance="a"}', values: 3x9 }
      - { series: 'kafka_topic_partition_leader{job="j", instance="a", topic="t", partition="0"}', values: 0x4 -1x4 }
    profile_test:
      - eval_time: 4m
        exp_resources:
          - { name: "Kafka cluster j", not_monitored: "the rules quorum, log-directory, min-isr, broker-down" }
      - eval_time: 9m
        exp_resources:
          - { name: "Kafka cluster j", status: CRITICAL, reason: "without a leader: 1" }
