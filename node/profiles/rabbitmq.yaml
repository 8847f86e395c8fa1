name: rabbitmq
title: RabbitMQ
match: [rabbitmq_identity_info]
limits:
  files_percent: 90
  processes_percent: 90
  unconsumed_messages: 1000
  backlog_messages: 10000
resources:
  # An alarm on one node blocks the publishers of all nodes, so it alerts here.
  - kind: cluster
    by: [job]
    discover: group by (job) (rabbitmq_identity_info)
    name: "RabbitMQ cluster {{ $labels.job }}"
    metrics:
      received_per_sec: sum by (job) (rate(rabbitmq_global_messages_received_total[3m]))
      delivered_per_sec: sum by (job) (rate(rabbitmq_global_messages_delivered_total[3m]))
    rules:
      - name: disk-alarm
        expr: rabbitmq_alarms_free_disk_space_watermark
        critical: "> 0"
        for: 30s
        subject: [instance]
        reason: "a disk alarm on {{ $labels.instance }} blocks all publishers"
        remedy: Free space in its data directory until more than disk_free_limit is available, or drain long queues.
      - name: memory-alarm
        expr: rabbitmq_alarms_memory_used_watermark
        critical: "> 0"
        for: 30s
        subject: [instance]
        reason: "a memory alarm on {{ $labels.instance }} blocks all publishers"
        remedy: Run `rabbitmq-diagnostics memory_breakdown`. Drain long queues, or raise vm_memory_high_watermark.
      # The node that misses the most peers is the isolated one.
      - name: unreachable
        expr: rabbitmq_unreachable_cluster_peers_count
        critical: "> 0"
        for: 3m
        optional: true
        subject: []
        input: rabbitmq_unreachable_cluster_peers_count
        reason: "{{ $labels.instance }} cannot reach {{ $value }} of the other nodes"
        remedy: Run `rabbitmqctl cluster_status`. Start the missing nodes, or check the network on ports 4369 and 25672.
  - kind: node
    serves_metrics: true
    discover: rabbitmq_identity_info
    name: "RabbitMQ {{ $labels.instance }}"
    labels: [rabbitmq_node]
    depends_on: [cluster]
    metrics:
      connections: rabbitmq_connections
      memory_watermark_percent: 100 * rabbitmq_process_resident_memory_bytes / rabbitmq_resident_memory_limit_bytes
      disk_free_bytes: rabbitmq_disk_space_available_bytes
    rules:
      - name: files
        expr: 100 * rabbitmq_process_open_fds / rabbitmq_process_max_fds
        warning: "> $files_percent"
        for: 5m
        reason: '{{ $value | printf "%.0f" }}% of its file descriptors are in use'
        remedy: Look for a client that leaks connections with `rabbitmqctl list_connections`, or raise LimitNOFILE.
      - name: processes
        expr: 100 * rabbitmq_erlang_processes_used / rabbitmq_erlang_processes_limit
        warning: "> $processes_percent"
        for: 5m
        reason: '{{ $value | printf "%.0f" }}% of its Erlang processes are in use'
        remedy: Look for a client that leaks channels or queues, or raise RABBITMQ_MAX_NUMBER_OF_PROCESSES.
  # Without `instance`, because a queue's leader moves. A stream counts all that it retains as ready.
  - kind: queue
    by: [job, vhost, queue]
    discover: >-
      rabbitmq_queue_messages_ready{queue!="", queue!~"amq[.]gen-.*|(mqtt|stomp)-subscription-.*"}
      unless on (job, vhost, queue) rabbitmq_queue_info{queue_type="rabbit_stream_queue"}
    name: "queue {{ $labels.queue }} in {{ $labels.vhost }}"
    depends_on: [cluster]
    forget_after: 0s
    metrics:
      ready_messages: rabbitmq_queue_messages_ready{queue!=""}
      unacknowledged_messages: rabbitmq_queue_messages_unacked{queue!=""}
      consumers: rabbitmq_queue_consumers{queue!=""}
    rules:
      - name: no-consumer
        expr: rabbitmq_queue_messages_ready{queue!=""} * (rabbitmq_queue_consumers == bool 0)
        warning: "> $unconsumed_messages"
        for: 5m
        subject: []
        reason: 'the queue has no consumer, and {{ $value | printf "%.0f" }} messages wait'
        remedy: Start its consumers, or delete the queue if nothing needs it.
      - name: backlog
        metric: ready_messages
        warning: "> $backlog_messages"
        for: 10m
        subject: []
        explained_by: [no-consumer]
        reason: '{{ $value | printf "%.0f" }} messages wait for delivery'
        remedy: Check that its consumers acknowledge messages. Add consumers, or raise their prefetch count.
dashboard:
  title: RabbitMQ
  variables:
    - name: job
      kind: query
      query: label_values(rabbitmq_identity_info, job)
  panels:
    - title: Messages per second
      kind: line
      queries:
        - expr: sum(rate(rabbitmq_global_messages_received_total{job="$job"}[$__rate_interval]))
          legend: received
        - expr: sum(rate(rabbitmq_global_messages_delivered_total{job="$job"}[$__rate_interval]))
          legend: delivered
        - expr: sum(rate(rabbitmq_global_messages_redelivered_total{job="$job"}[$__rate_interval]))
          legend: redelivered
        - expr: sum(rate(rabbitmq_global_messages_unroutable_dropped_total{job="$job"}[$__rate_interval]))
          legend: dropped as unroutable
    - title: Ready messages, top 10
      kind: line
      queries:
        - expr: topk(10, rabbitmq_queue_messages_ready{job="$job"})
          legend: "{{instance}} {{vhost}} {{queue}}"
    - title: Unacknowledged messages, top 10
      kind: line
      queries:
        - expr: topk(10, rabbitmq_queue_messages_unacked{job="$job"})
          legend: "{{instance}} {{vhost}} {{queue}}"
    - title: Connections
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: rabbitmq_connections{job="$job"}
          legend: "{{instance}}"
    - title: Memory, as a share of the watermark
      kind: line
      unit: percent
      style: { thresholds: [{ value: 100, color: red }] }
      queries:
        - expr: 100 * rabbitmq_process_resident_memory_bytes{job="$job"} / rabbitmq_resident_memory_limit_bytes
          legend: "{{instance}}"
    - title: Disk space until the alarm
      kind: line
      unit: bytes
      queries:
        - expr: rabbitmq_disk_space_available_bytes{job="$job"} - rabbitmq_disk_space_available_limit_bytes
          legend: "{{instance}}"
