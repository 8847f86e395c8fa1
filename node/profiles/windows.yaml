name: windows
title: Windows host
match: [windows_exporter_build_info]
# A rule with `threshold` follows `defaults.thresholds` in each value that equals the built-in threshold of hosts.
limits:
  cpu_percent: 90
  memory_percent: 90
  memory_critical_percent: 97
  disk_percent: 85
  disk_critical_percent: 95
  disk_latency_ms: 100
  clock_offset_seconds: 1
resources:
  - kind: host
    type: HOST
    discover: windows_exporter_build_info
    name: "{{ $labels.instance }}"
    metrics:
      # `rate` would understate the idle time of a new target. Rounding can make it exceed the elapsed time.
      cpu_usage_percent: >-
        clamp_min(100 - 100 * avg by (job, instance) (irate(windows_cpu_time_total{mode="idle"}[3m])), 0)
      # Older exporters have the second name of each pair.
      memory_usage_percent: >-
        100 - 100 * (windows_memory_physical_free_bytes or windows_os_physical_memory_free_bytes)
        / (windows_memory_physical_total_bytes or windows_cs_physical_memory_bytes)
      # Volumes without a letter or a path are recovery and boot partitions, which are nearly full by design.
      disk_usage_percent: >-
        100 - 100 * windows_logical_disk_free_bytes{volume!~"HarddiskVolume.*"} / windows_logical_disk_size_bytes
      # A few slow requests are a disk that wakes up.
      disk_latency_ms: >-
        1000 * (rate(windows_logical_disk_read_seconds_total[3m]) + rate(windows_logical_disk_write_seconds_total[3m]))
        / (rate(windows_logical_disk_reads_total[3m]) + rate(windows_logical_disk_writes_total[3m]) > 1)
        or 0 * windows_logical_disk_reads_total
      clock_offset_seconds: windows_time_computed_time_offset_seconds
      network_io_bytes_per_sec: sum by (job, instance) (rate(windows_net_bytes_total[3m]))
    rules:
      - name: disk
        metric: disk_usage_percent
        threshold: true
        warning: "> $disk_percent"
        critical: "> $disk_critical_percent"
        for: 1m
        subject: [volume]
        reason: '{{ $labels.volume }} is {{ $value | printf "%.0f" }}% full'
        remedy: Delete files or extend the volume. Windows can take 15 minutes to report the new free space.
      - name: memory
        metric: memory_usage_percent
        threshold: true
        warning: "> $memory_percent"
        critical: "> $memory_critical_percent"
        for: 5m
        reason: '{{ $value | printf "%.0f" }}% of the memory is in use'
        remedy: Find the largest processes in Task Manager, and limit them or add memory.
      - name: commit
        expr: 100 * windows_memory_committed_bytes / (windows_memory_commit_limit_bytes or windows_memory_commit_limit)
        critical: "> $memory_critical_percent"
        for: 5m
        optional: true
        input: windows_memory_committed_bytes
        explained_by: [memory]
        reason: '{{ $value | printf "%.0f" }}% of the commit limit is in use, at which allocations fail'
        remedy: Look for a process whose commit size grows, or enlarge the page file.
      # Updaters, some parts of Windows and per-user services start automatically, and exit when they are idle. The
      # label is `name` or `service`, depending on the exporter's version.
      - name: service-stopped
        expr: >-
          windows_service_state{state="stopped",
          name!~"(?i).*updat.*|bits|wuauserv|usosvc|dosvc|trustedinstaller|sppsvc|gpsvc|remoteregistry|mapsbroker",
          name!~"(?i)cdpsvc|wbiosrvc|shellhwdetection|tiledatamodelsvc|appxsvc|stisvc|clr_optimization.*",
          name!~"(?i)gisvc|mmcss|sysmonlog|intelaudioservice|tabletinputservice|.*(svc|service)_[0-9a-f]{4,}",
          service!~"(?i).*updat.*|bits|wuauserv|usosvc|dosvc|trustedinstaller|sppsvc|gpsvc|remoteregistry|mapsbroker",
          service!~"(?i)cdpsvc|wbiosrvc|shellhwdetection|tiledatamodelsvc|appxsvc|stisvc|clr_optimization.*",
          service!~"(?i)gisvc|mmcss|sysmonlog|intelaudioservice|tabletinputservice|.*(svc|service)_[0-9a-f]{4,}"}
          and ignoring (state, start_mode) windows_service_start_mode{start_mode="auto"} == 1
        warning: "== 1"
        for: 5m
        optional: true
        subject: [name, service]
        input: windows_service_start_mode{start_mode="auto"} == 1
        transient: ".*"
        reason: "the automatic service {{ or $labels.name $labels.service }} is stopped"
        remedy: Read the System event log, then start it. If it stops by design, add it to `ignore_series`.
      - name: disk-latency
        metric: disk_latency_ms
        threshold: true
        warning: "> $disk_latency_ms"
        for: 10m
        optional: true
        subject: [volume]
        input: windows_logical_disk_reads_total
        reason: 'requests to {{ $labels.volume }} take {{ $value | printf "%.0f" }} ms'
        remedy: Find the busy process in Resource Monitor, and check the disk and its IOPS limit.
      - name: cpu
        metric: cpu_usage_percent
        threshold: true
        warning: "> $cpu_percent"
        for: 15m
        reason: 'the CPUs are {{ $value | printf "%.0f" }}% busy'
        remedy: Find the busy process in Task Manager.
      - name: clock
        metric: clock_offset_seconds
        threshold: true
        warning: "> $clock_offset_seconds"
        for: 15m
        optional: true
        subject: []
        input: windows_time_computed_time_offset_seconds
        reason: 'the clock is {{ $value | printf "%.0f" }} s off its time source'
        remedy: Check the source with `w32tm /query /status`, then run `w32tm /resync`.
      # Without this, a failed collector would turn the optional rules off unnoticed.
      - name: collector
        expr: windows_exporter_collector_success{collector=~"memory|service|time"}
        warning: "== 0"
        for: 5m
        optional: true
        subject: [collector]
        reason: "the exporter's {{ $labels.collector }} collector fails"
        remedy: Read the exporter's messages in the Application event log, or raise the scrape timeout.
dashboard:
  title: Windows host
  variables:
    - { name: instance, kind: query, query: 'label_values(windows_exporter_build_info, instance)' }
  panels:
    - title: CPU
      kind: line
      unit: percent
      style: { stack: normal, fill: 40, max: 100 }
      # These two are part of the privileged time.
      overrides: [{ regex: "^(dpc|interrupt)$", style: { stack: none, fill: 0 } }]
      queries:
        - expr: 100 * avg by (mode) (rate(windows_cpu_time_total{instance="$instance", mode!="idle"}[$__rate_interval]))
          legend: "{{mode}}"
    - title: Memory
      kind: line
      unit: bytes
      queries:
        - expr: windows_memory_available_bytes{instance="$instance"}
          legend: available
        - expr: windows_memory_committed_bytes{instance="$instance"}
          legend: committed
    - title: Free space
      kind: line
      unit: bytes
      queries:
        - expr: windows_logical_disk_free_bytes{instance="$instance"}
          legend: "{{volume}}"
    - title: Disk throughput
      kind: line
      unit: Bps
      style: { fill: 20 }
      overrides: [{ query: B, style: { negative: true } }]
      queries:
        - expr: rate(windows_logical_disk_read_bytes_total{instance="$instance"}[$__rate_interval])
          legend: "{{volume}} read"
        - expr: rate(windows_logical_disk_write_bytes_total{instance="$instance"}[$__rate_interval])
          legend: "{{volume}} written"
    - title: Network
      kind: line
      unit: Bps
      style: { fill: 20 }
      overrides: [{ query: B, style: { negative: true } }]
      queries:
        - expr: sum(rate(windows_net_bytes_received_total{instance="$instance"}[$__rate_interval]))
          legend: received
        - expr: sum(rate(windows_net_bytes_sent_total{instance="$instance"}[$__rate_interval]))
          legend: sent
    - title: Services
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: sum by (state) (windows_service_state{instance="$instance"})
          legend: "{{state}}"
