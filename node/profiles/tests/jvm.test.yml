profile_files: [../jvm.yaml]
evaluation_interval: 1m
tests:
  - name: with the JMX exporter, garbage and concurrent cycles are not faults
    interval: 1m
    input_series:
      - { series: 'jvm_threads_current{job="j", instance="a"}', values: 9x40 }
      - { series: 'jvm_memory_used_bytes{job="j", instance="a", area="heap"}', values: 99x40 }
      - { series: 'jvm_threads_deadlocked{job="j", instance="a"}', values: 0x9 2x4 0x25 }
      - series: 'jvm_memory_pool_collection_used_bytes{job="j", instance="a", pool="ZHeap"}'
        values: 10x14 95x9 10x15
      - { series: 'jvm_memory_pool_collection_max_bytes{job="j", instance="a", pool="ZHeap"}', values: 100x40 }
      - { series: 'process_open_fds{job="j", instance="a"}', values: 9x24 95x4 9x10 }
      - { series: 'process_max_fds{job="j", instance="a"}', values: 100x40 }
      - { series: 'jvm_gc_collection_seconds_sum{job="j", instance="a", gc="ZGC Cycles"}', values: 0+50x40 }
      - { series: 'jvm_gc_collection_seconds_sum{job="j", instance="a", gc="ZGC Pauses"}', values: 0x29 30+30x10 }
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "JVM a", status: HEALTHY, metrics: { heap_bytes: 99 } }
      - eval_time: 14m
        exp_resources:
          - { name: "JVM a", status: CRITICAL, reason: "2 threads are deadlocked" }
      - eval_time: 24m
        exp_resources:
          - { name: "JVM a", status: WARNING, reason: "95% full after garbage collection" }
      - eval_time: 29m
        exp_resources:
          - { name: "JVM a", status: WARNING, reason: "file descriptors" }
      - eval_time: 40m
        exp_resources:
          - { name: "JVM a", status: WARNING, reason: "50% of the time" }
  - name: with the old JMX exporter, a full survivor space is not a fault
    interval: 1m
    input_series:
      - { series: 'jvm_threads_current{job="j", instance="a"}', values: 9x20 }
      - { series: 'jvm_memory_bytes_used{job="j", instance="a", area="heap"}', values: 99x20 }
      - series: 'jvm_memory_pool_collection_used_bytes{job="j", instance="a", pool="Survivor Space"}'
        values: 100x20
      - { series: 'jvm_memory_pool_collection_max_bytes{job="j", instance="a", pool="Survivor Space"}', values: 100x20 }
      - { series: 'jvm_gc_collection_seconds_sum{job="j", instance="a", gc="Copy"}', values: 0+1x9 stale }
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "JVM a", status: HEALTHY, metrics: { heap_bytes: 99 } }
      - eval_time: 20m
        exp_resources:
          - { name: "JVM a", status: UNKNOWN }
  - name: Micrometer has the same faults, and no pauses before the first collection
    interval: 1m
    input_series:
      - { series: 'jvm_threads_live_threads{job="j", instance="a"}', values: 9x40 }
      - { series: 'jvm_memory_used_bytes{job="j", instance="a", area="heap", id="G1 Old Gen"}', values: 90x40 }
      - { series: 'jvm_memory_used_bytes{job="j", instance="a", area="heap", id="G1 Eden Space"}', values: 9x40 }
      - { series: 'jvm_threads_deadlocked_threads{job="j", instance="a"}', values: 0x9 2x4 0x25 }
      - { series: 'jvm_gc_live_data_size_bytes{job="j", instance="a"}', values: 0x14 95x9 10x15 }
      - { series: 'jvm_gc_max_data_size_bytes{job="j", instance="a"}', values: 100x40 }
      - { series: 'process_files_open_files{job="j", instance="a"}', values: 9x24 95x4 9x10 }
      - { series: 'process_files_max_files{job="j", instance="a"}', values: 100x40 }
      - series: 'jvm_gc_pause_seconds_sum{job="j", instance="a", cause="G1 Evacuation Pause"}'
        values: _x15 0x14 30+30x10
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "JVM a", status: HEALTHY, metrics: { heap_bytes: 99 } }
      - eval_time: 14m
        exp_resources:
          - { name: "JVM a", status: CRITICAL, reason: "2 threads are deadlocked" }
      - eval_time: 24m
        exp_resources:
          - { name: "JVM a", status: WARNING, reason: "95% full after garbage collection" }
      - eval_time: 29m
        exp_resources:
          - { name: "JVM a", status: WARNING, reason: "file descriptors" }
      - eval_time: 40m
        exp_resources:
          - { name: "JVM a", status: WARNING, reason: "50% of the time" }
