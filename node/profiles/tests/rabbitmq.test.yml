profile_files: [../rabbitmq.yaml]
evaluation_interval: 1m
tests:
  - name: alarms and lost peers are faults of the cluster
    interval: 1m
    input_series:
      - { series: 'rabbitmq_identity_info{job="j", instance="a"}', values: 1x40 }
      - { series: 'rabbitmq_alarms_free_disk_space_watermark{job="j", instance="a"}', values: 0x4 1x4 0x30 }
      - { series: 'rabbitmq_alarms_memory_used_watermark{job="j", instance="a"}', values: 0x9 1x4 0x25 }
      - { series: 'rabbitmq_process_open_fds{job="j", instance="a"}', values: 9x40 }
      - { series: 'rabbitmq_process_max_fds{job="j", instance="a"}', values: 100x40 }
      - { series: 'rabbitmq_erlang_processes_used{job="j", instance="a"}', values: 9x40 }
      - { series: 'rabbitmq_erlang_processes_limit{job="j", instance="a"}', values: 100x40 }
      - { series: 'rabbitmq_unreachable_cluster_peers_count{job="j", instance="a"}', values: 0x19 2x20 }
      - { series: 'rabbitmq_queue_messages_ready{job="j", instance="a"}', values: 99999x40 }
    profile_test:
      - eval_time: 4m
        exp_resources:
          - { name: "RabbitMQ cluster j", status: HEALTHY }
      - eval_time: 9m
        exp_resources:
          - { name: "RabbitMQ cluster j", status: CRITICAL, reason: "disk alarm on a" }
      - eval_time: 14m
        exp_resources:
          - { name: "RabbitMQ cluster j", status: CRITICAL, reason: "memory alarm on a" }
      - eval_time: 21m
        exp_resources:
          - { name: "RabbitMQ cluster j", status: HEALTHY }
      - eval_time: 25m
        exp_resources:
          - { name: "RabbitMQ cluster j", status: CRITICAL, reason: "cannot reach 2" }
  - name: a node nears its limits, and then loses a series
    interval: 1m
    input_series:
      - { series: 'rabbitmq_identity_info{job="j", instance="a"}', values: 1x40 }
      - { series: 'rabbitmq_alarms_free_disk_space_watermark{job="j", instance="a"}', values: 0x40 }
      - { series: 'rabbitmq_alarms_memory_used_watermark{job="j", instance="a"}', values: 0x40 }
      - { series: 'rabbitmq_process_open_fds{job="j", instance="a"}', values: 95x9 9x30 }
      - { series: 'rabbitmq_process_max_fds{job="j", instance="a"}', values: 100x40 }
      - { series: 'rabbitmq_erlang_processes_used{job="j", instance="a"}', values: 9x9 95x9 9x4 stale }
      - { series: 'rabbitmq_erlang_processes_limit{job="j", instance="a"}', values: 100x40 }
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "RabbitMQ a", status: WARNING, reason: "95% of its file descriptors" }
      - eval_time: 19m
        exp_resources:
          - { name: "RabbitMQ a", status: WARNING, reason: "Erlang processes" }
      - eval_time: 30m
        exp_resources:
          - { name: "RabbitMQ a", status: UNKNOWN }
  - name: queues have a backlog, and streams do not
    interval: 1m
    input_series:
      - { series: 'rabbitmq_identity_info{job="j", instance="a"}', values: 1x40 }
      - { series: 'rabbitmq_alarms_free_disk_space_watermark{job="j", instance="a"}', values: 0x40 }
      - { series: 'rabbitmq_alarms_memory_used_watermark{job="j", instance="a"}', values: 0x40 }
      - { series: 'rabbitmq_process_open_fds{job="j", instance="a"}', values: 9x40 }
      - { series: 'rabbitmq_process_max_fds{job="j", instance="a"}', values: 100x40 }
      - { series: 'rabbitmq_erlang_processes_used{job="j", instance="a"}', values: 9x40 }
      - { series: 'rabbitmq_erlang_processes_limit{job="j", instance="a"}', values: 100x40 }
      - { series: 'rabbitmq_queue_messages_ready{job="j", instance="a", vhost="/", queue="left"}', values: 2000x40 }
      - { series: 'rabbitmq_queue_consumers{job="j", instance="a", vhost="/", queue="left"}', values: 0x40 }
      - { series: 'rabbitmq_queue_messages_ready{job="j", instance="a", vhost="/", queue="slow"}', values: 20000x40 }
      - { series: 'rabbitmq_queue_consumers{job="j", instance="a", vhost="/", queue="slow"}', values: 1x40 }
      - { series: 'rabbitmq_queue_messages_ready{job="j", instance="a", vhost="/", queue="busy"}', values: 2000x40 }
      - { series: 'rabbitmq_queue_consumers{job="j", instance="a", vhost="/", queue="busy"}', values: 1x40 }
      - { series: 'rabbitmq_queue_messages_ready{job="j", instance="a", vhost="/", queue="log"}', values: 20000x40 }
      - { series: 'rabbitmq_queue_consumers{job="j", instance="a", vhost="/", queue="log"}', values: 0x40 }
      - series: 'rabbitmq_queue_info{job="j", instance="a", vhost="/", queue="log", queue_type="rabbit_stream_queue"}'
        values: 1x40
    profile_test:
      - eval_time: 15m
        exp_resources:
          - { name: "queue left in /", status: WARNING, reason: "no consumer, and 2000 messages" }
          - { name: "queue slow in /", status: WARNING, reason: "20000 messages wait for delivery" }
          - { name: "queue busy in /", status: HEALTHY }
          - { name: "queue log in /", status: ABSENT }
