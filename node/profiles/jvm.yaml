# Alternatives are in this order: the JMX exporter from 1.0, the JMX exporter before 1.0, Micrometer.
name: jvm
title: JVM
match: [jvm_threads_current, jvm_threads_live_threads]
limits:
  heap_percent: 90
  gc_percent: 25
  files_percent: 90
resources:
  - kind: process
    serves_metrics: true
    discover: &threads jvm_threads_current or jvm_threads_live_threads
    name: "JVM {{ $labels.instance }}"
    labels: [application]
    metrics:
      threads: *threads
      heap_bytes: sum by (job, instance) (jvm_memory_used_bytes{area="heap"} or jvm_memory_bytes_used{area="heap"})
      # A healthy heap fills up between collections, so only the data that survives one counts.
      heap_after_gc_percent: >-
        100 * (jvm_memory_pool_collection_used_bytes{pool=~".*(Old|Tenured).*|tenured(-SOA)?|ZHeap|Shenandoah"}
        / (jvm_memory_pool_collection_max_bytes > 0)
        or jvm_gc_live_data_size_bytes / (jvm_gc_max_data_size_bytes > 0))
      # The cycles of ZGC and Shenandoah run beside the application. Micrometer has no series before the first pause.
      gc_percent: >-
        100 * sum by (job, instance) (rate(jvm_gc_collection_seconds_sum{gc!~".*Cycles|ZGC"}[3m])
        or rate(jvm_gc_pause_seconds_sum[3m]) or 0 * jvm_gc_max_data_size_bytes)
    rules:
      - name: deadlock
        expr: jvm_threads_deadlocked or jvm_threads_deadlocked_threads
        critical: "> 0"
        for: 1m
        optional: true
        subject: []
        input: jvm_threads_deadlocked or jvm_threads_deadlocked_threads
        reason: "{{ $value }} threads are deadlocked"
        remedy: Save the output of `jcmd PID Thread.print`, which shows their locks, and restart the process.
      - name: heap
        metric: heap_after_gc_percent
        warning: "> $heap_percent"
        for: 5m
        optional: true
        subject: []
        input: jvm_memory_pool_collection_used_bytes or jvm_gc_live_data_size_bytes
        reason: 'the old generation of the heap is {{ $value | printf "%.0f" }}% full after garbage collection'
        remedy: Look for a leak with `jcmd PID GC.class_histogram`, or raise -Xmx.
      - name: gc
        metric: gc_percent
        warning: "> $gc_percent"
        for: 5m
        latest: >-
          100 * sum by (job, instance) (irate(jvm_gc_collection_seconds_sum{gc!~".*Cycles|ZGC"}[3m])
          or irate(jvm_gc_pause_seconds_sum[3m]))
        reason: 'garbage collection pauses the application for {{ $value | printf "%.0f" }}% of the time'
        remedy: Raise -Xmx or its CPU limit. Run it with -Xlog:gc to see the cause of each pause.
      # Windows has no such limit.
      - name: files
        expr: 100 * (process_open_fds / process_max_fds or process_files_open_files / process_files_max_files)
        warning: "> $files_percent"
        for: 2m
        optional: true
        subject: []
        input: process_open_fds or process_files_open_files
        reason: '{{ $value | printf "%.0f" }}% of its file descriptors are in use'
        remedy: Look for leaked files and sockets in /proc/PID/fd, or raise LimitNOFILE.
dashboard:
  title: JVM
  variables:
    - name: instance
      kind: query
      query: label_values({__name__=~"jvm_threads_current|jvm_threads_live_threads"}, instance)
  panels:
    - title: Heap
      kind: line
      unit: bytes
      style: { fill: 20 }
      overrides: [{ name: maximum, style: { fill: 0, dashed: true, color: gray } }]
      queries:
        - expr: >-
            sum(jvm_memory_used_bytes{instance="$instance", area="heap"} or jvm_memory_bytes_used{instance="$instance",
            area="heap"})
          legend: used
        - expr: >-
            sum(jvm_memory_max_bytes{instance="$instance", area="heap"} > 0
            or jvm_memory_bytes_max{instance="$instance", area="heap"})
          legend: maximum
        - expr: >-
            sum(jvm_memory_pool_collection_used_bytes{instance="$instance"}
            or jvm_gc_live_data_size_bytes{instance="$instance"})
          legend: after collection
    - title: Memory outside the heap
      kind: line
      unit: bytes
      style: { stack: normal, fill: 40 }
      queries:
        - expr: >-
            sum(jvm_memory_used_bytes{instance="$instance", area="nonheap"}
            or jvm_memory_bytes_used{instance="$instance", area="nonheap"})
          legend: classes and code
        - expr: >-
            sum(jvm_buffer_pool_used_bytes{instance="$instance"} or jvm_buffer_memory_used_bytes{instance="$instance"})
          legend: buffers
    - title: Time in garbage collection
      kind: line
      unit: percentunit
      style: { stack: normal, fill: 40 }
      queries:
        - expr: >-
            sum by (gc) (rate(jvm_gc_collection_seconds_sum{instance="$instance"}[$__rate_interval])
            or rate(jvm_gc_pause_seconds_sum{instance="$instance"}[$__rate_interval]))
          legend: "{{gc}}"
    - title: CPU cores
      kind: line
      queries:
        - expr: >-
            rate(process_cpu_seconds_total{instance="$instance"}[$__rate_interval])
            or process_cpu_usage{instance="$instance"} * system_cpu_count
          legend: used
    - title: Threads
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: jvm_threads_state{instance="$instance"} or jvm_threads_states_threads{instance="$instance"}
          legend: "{{state}}"
    - title: File descriptors
      kind: line
      queries:
        - expr: process_open_fds{instance="$instance"} or process_files_open_files{instance="$instance"}
          legend: open
