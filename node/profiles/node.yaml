name: node
title: Linux host
match: [node_exporter_build_info]
# A rule with `threshold` follows `defaults.thresholds` in each value that equals the built-in threshold of hosts.
limits:
  cpu_percent: 90
  memory_percent: 90
  memory_critical_percent: 97
  disk_percent: 85
  disk_critical_percent: 95
  io_stall_percent: 20
  conntrack_percent: 95
  # The default scrape timeout, so that a slow scrape does not look like an offset.
  clock_offset_seconds: 10
resources:
  - kind: host
    type: HOST
    discover: node_exporter_build_info
    name: "{{ $labels.instance }}"
    # The names and formulas are those of a `host` check.
    metrics:
      # `rate` would understate the idle time of a new target. Rounding can make it exceed the elapsed time.
      cpu_usage_percent: >-
        clamp_min(100 - 100 * avg by (job, instance) (
        sum without (mode) (irate(node_cpu_seconds_total{mode=~"idle|iowait"}[3m]))), 0)
      cpu_iowait_percent: 100 * avg by (job, instance) (irate(node_cpu_seconds_total{mode="iowait"}[3m]))
      cpu_steal_percent: 100 * avg by (job, instance) (irate(node_cpu_seconds_total{mode="steal"}[3m]))
      load1: node_load1
      load5: node_load5
      load15: node_load15
      # ZFS releases its cache on demand, but the kernel does not count it as available. Old kernels and some
      # containers have no MemAvailable. Ordinary allocations cannot use the pool of huge pages.
      memory_usage_percent: >-
        100 - 100 * (node_memory_MemAvailable_bytes + clamp_min(node_zfs_arc_size - node_zfs_arc_c_min, 0)
        or node_memory_MemAvailable_bytes
        or node_memory_MemFree_bytes + node_memory_Buffers_bytes + node_memory_Cached_bytes)
        / (node_memory_MemTotal_bytes
        - (node_memory_Hugetlb_bytes or node_memory_HugePages_Total * node_memory_Hugepagesize_bytes) > 0
        or node_memory_MemTotal_bytes)
      swap_usage_percent: 100 - 100 * node_memory_SwapFree_bytes / (node_memory_SwapTotal_bytes > 0)
      oom_kills: round(increase(node_vmstat_oom_kill[1h]))
      pressure_cpu_some_percent: 100 * rate(node_pressure_cpu_waiting_seconds_total[3m])
      pressure_memory_some_percent: 100 * rate(node_pressure_memory_waiting_seconds_total[3m])
      pressure_memory_full_percent: 100 * rate(node_pressure_memory_stalled_seconds_total[3m])
      pressure_io_some_percent: 100 * rate(node_pressure_io_waiting_seconds_total[3m])
      pressure_io_full_percent: 100 * rate(node_pressure_io_stalled_seconds_total[3m])
      # As in `df`, the space that is reserved for root counts neither as used nor as available.
      # Local disks only: a full share would alert once for each client. Each device counts at its topmost mount point.
      # A read-only image is always full, but an exporter that sees no writable disk is only in a read-only container.
      disk_usage_percent: >-
        100 - 100 * node_filesystem_avail_bytes{fstype=~"ext[234]|xfs|btrfs|bcachefs|zfs|f2fs|vfat"}
        / ((node_filesystem_size_bytes{mountpoint="/"}
        or on (job, instance, device) node_filesystem_size_bytes{mountpoint=~"/[^/]+"}
        or on (job, instance, device)
        node_filesystem_size_bytes{mountpoint!~".*/(kubelet|docker|containerd|containers)/.*"}
        or on (job, instance, device) node_filesystem_size_bytes)
        - (node_filesystem_free_bytes or node_filesystem_avail_bytes) + node_filesystem_avail_bytes)
        unless on (job, instance, device) (min by (job, instance, device) (node_filesystem_readonly{fstype!="zfs"}) == 1
        and on (job, instance) node_filesystem_readonly{fstype=~"ext[234]|xfs|btrfs|bcachefs|zfs|f2fs"} == 0)
      inodes_usage_percent: >-
        100 - 100 * node_filesystem_files_free{fstype=~"ext[234]|xfs|zfs|f2fs"}
        / (node_filesystem_files{mountpoint="/"}
        or on (job, instance, device) node_filesystem_files{mountpoint=~"/[^/]+"}
        or on (job, instance, device) node_filesystem_files{mountpoint!~".*/(kubelet|docker|containerd|containers)/.*"}
        or on (job, instance, device) node_filesystem_files)
        unless on (job, instance, device) (min by (job, instance, device) (node_filesystem_readonly{fstype!="zfs"}) == 1
        and on (job, instance) node_filesystem_readonly{fstype=~"ext[234]|xfs|btrfs|bcachefs|zfs|f2fs"} == 0)
      # A few slow requests are a disk that wakes up.
      disk_latency_ms: >-
        1000 * (rate(node_disk_read_time_seconds_total{device!~"(loop|z?ram|fd|sr).*"}[3m])
        + rate(node_disk_write_time_seconds_total[3m]))
        / (rate(node_disk_reads_completed_total[3m]) + rate(node_disk_writes_completed_total[3m]) > 0.1)
        or 0 * node_disk_reads_completed_total{device!~"(loop|z?ram|fd|sr).*"}
      uptime_seconds: floor(node_time_seconds - node_boot_time_seconds)
      network_io_bytes_per_sec: >-
        sum by (job, instance) (rate(node_network_receive_bytes_total{device=~"(eth|en|em|ib|wl)[^.]*"}[3m])
        + rate(node_network_transmit_bytes_total{device=~"(eth|en|em|ib|wl)[^.]*"}[3m]))
    rules:
      # An error makes every mount of a device read-only, unlike a read-only bind mount.
      - name: read-only
        expr: >-
          bottomk by (job, instance, device) (1, node_filesystem_readonly{fstype=~"ext[234]|xfs|btrfs|f2fs",
          mountpoint!~"/(usr|boot|sysroot|media|run|snap|var/lib/kubelet)(/.*)?"})
        critical: "== 1"
        for: 1m
        optional: true
        subject: [device]
        input: node_filesystem_readonly
        # A device that was never seen writable is read-only on purpose.
        latest: >-
          group by (job, instance, device) (
          min_over_time(node_filesystem_readonly{fstype=~"ext[234]|xfs|btrfs|f2fs"}[10m]) == 0
          or node_filesystem_readonly == 1 and node_filesystem_readonly offset 1h == 0)
        transient: /dev/(loop|nbd|rbd).*
        reason: "{{ $labels.mountpoint }} is read-only"
        remedy: Look for disk errors in `dmesg`, and check the file system before you remount it.
      # Other errors mostly mean that the exporter's user may not enter the directory.
      - name: mount-failed
        expr: node_filesystem_device_error{device_error=~".*(timeout|input/output|stale).*"}
        warning: "== 1"
        for: 5m
        optional: true
        subject: [mountpoint]
        input: node_filesystem_device_error
        transient: &temporary >-
          .*/(kubelet|docker|containerd|containers|lxc|lxd|incus|csi|snap|[.]zfs)/.*|.*/subvol-.*|(/run)?/media/.*
        reason: "{{ $labels.mountpoint }} cannot be read: {{ $labels.device_error }}"
        remedy: Check its disk or file server, then mount it again.
      # The exporter does not mark automounts, so shares and /boot are left out. A bind mount leaves its device mounted,
      # a hung mount still has `device_error`, and a failed collector has no mounts at all.
      - name: mount-missing
        expr: >-
          group by (job, instance, mountpoint) (
          node_filesystem_size_bytes{fstype=~"ext[234]|xfs|btrfs|bcachefs|zfs|f2fs", device!~"/dev/(loop|nbd|rbd).*",
          mountpoint!~".*/(kubelet|docker|containerd|containers|lxc|lxd|incus|csi|snap|[.]zfs)/.*|.*/subvol-.*",
          mountpoint!~"/(boot|media|run|tmp)(/.*)?"} offset 1h
          unless on (job, instance, mountpoint) (node_filesystem_size_bytes or node_filesystem_device_error)
          unless on (job, instance, device) (node_filesystem_size_bytes
          and on (job, instance, device, mountpoint) node_filesystem_size_bytes offset 1h)
          and on (job, instance) node_filesystem_size_bytes)
        warning: "== 1"
        for: 5m
        optional: true
        subject: [mountpoint]
        # Keeps the fault open after that hour, until the mount is back.
        input: node_filesystem_size_bytes
        if_present: true
        # A permanent mount was there all day, unlike the disk of a nightly backup. Runs only after a mount has gone.
        latest: >-
          group by (job, instance, mountpoint) (node_filesystem_size_bytes offset 24h
          and on (job, instance, mountpoint) node_filesystem_size_bytes offset 11h)
        reason: "{{ $labels.mountpoint }} is no longer mounted"
        remedy: Check `dmesg` for disk errors, and mount it again. If it is gone on purpose, dismiss this after an hour.
      - name: raid
        expr: node_md_disks_required - ignoring (state) node_md_disks{state="active"}
        critical: "> 0"
        for: 1m
        optional: true
        subject: [device]
        input: node_md_disks{state="active"}
        if_present: true
        reason: "RAID array {{ $labels.device }} is missing {{ $value }} of its disks"
        remedy: Read /proc/mdstat, and replace the failed disk unless the array is already rebuilding.
      - name: zfs
        expr: node_zfs_zpool_state{state!="online"}
        critical: "== 1"
        for: 1m
        optional: true
        subject: [zpool]
        input: node_zfs_zpool_state
        if_present: true
        reason: "ZFS pool {{ $labels.zpool }} is {{ $labels.state }}"
        remedy: Find the failed device with `zpool status -x`.
      - name: disk
        metric: disk_usage_percent
        threshold: true
        warning: "> $disk_percent"
        critical: "> $disk_critical_percent"
        for: 1m
        subject: [mountpoint]
        transient: *temporary
        reason: '{{ $labels.mountpoint }} is {{ $value | printf "%.0f" }}% full'
        remedy: Find large directories with `du -xh -d 2`, and deleted open files with `lsof +L1`, or add space.
      - name: inodes
        metric: inodes_usage_percent
        threshold: true
        warning: "> $disk_percent"
        critical: "> $disk_critical_percent"
        for: 1m
        optional: true
        subject: [mountpoint]
        input: node_filesystem_files_free
        transient: *temporary
        reason: '{{ $labels.mountpoint }} has used {{ $value | printf "%.0f" }}% of its inodes'
        remedy: Find directories with many files with `du -x --inodes -d 3`, and delete those that you do not need.
      - name: memory
        metric: memory_usage_percent
        threshold: true
        warning: "> $memory_percent"
        critical: "> $memory_critical_percent"
        for: 5m
        reason: '{{ $value | printf "%.0f" }}% of the memory is in use'
        remedy: Find the largest processes with `top -o RES`, and limit them or add memory.
      - name: oom-kill
        metric: oom_kills
        threshold: true
        warning: "> 0"
        optional: true
        reason: the kernel has killed a process for lack of memory in the last hour
        remedy: Find it with `journalctl -k -g oom-kill`, and raise its memory limit or add memory.
      # A port without a cable has never had a carrier, and a disabled port has no series.
      - name: link
        expr: >-
          node_network_carrier{device=~"(eth|en|em|ib|bond)[^.]*"}
          and node_network_carrier_up_changes_total{device=~"(eth|en|em|ib|bond)[^.]*"} > 0
        warning: "== 0"
        for: 2m
        optional: true
        subject: [device]
        input: node_network_carrier
        transient: ".*"
        reason: "{{ $labels.device }} has lost its link"
        remedy: Check the cable and the switch port, or set the interface down if it is no longer used.
      - name: conntrack
        expr: 100 * node_nf_conntrack_entries / (node_nf_conntrack_entries_limit > 0)
        warning: "> $conntrack_percent"
        for: 2m
        optional: true
        input: node_nf_conntrack_entries
        if_present: true
        reason: 'the conntrack table is {{ $value | printf "%.0f" }}% full'
        remedy: Raise net.netfilter.nf_conntrack_max, because a full table drops new connections.
      - name: unit-failed
        expr: node_systemd_unit_state{state="failed"}
        warning: "== 1"
        for: 5m
        optional: true
        subject: [name]
        input: node_systemd_unit_state{state="failed"}
        # systemd unloads a unit after `reset-failed`.
        transient: ".*"
        reason: "{{ $labels.name }} has failed"
        remedy: Read its log with `journalctl -u`, then restart it or run `systemctl reset-failed`.
      - name: io-stall
        metric: pressure_io_full_percent
        threshold: true
        warning: "> $io_stall_percent"
        for: 10m
        optional: true
        input: node_pressure_io_stalled_seconds_total
        reason: 'all tasks wait for I/O {{ $value | printf "%.0f" }}% of the time'
        remedy: Find the slow disk with `iostat -x 1`, and the busy process with `iotop`.
      - name: memory-stall
        metric: pressure_memory_full_percent
        threshold: true
        warning: "> 5"
        for: 10m
        optional: true
        if_present: true
        reason: 'all tasks wait for memory {{ $value | printf "%.0f" }}% of the time'
        remedy: Find the largest processes with `top -o RES`, and limit them or add memory.
      - name: slow-disk
        metric: disk_latency_ms
        threshold: true
        warning: "> 100"
        for: 10m
        optional: true
        subject: [device]
        if_present: true
        transient: ".*"
        reason: 'requests to {{ $labels.device }} take {{ $value | printf "%.0f" }} ms'
        remedy: Find the busy process with `iotop`, and check the disk and its IOPS limit.
      - name: cpu
        metric: cpu_usage_percent
        threshold: true
        warning: "> $cpu_percent"
        for: 15m
        reason: 'the CPUs are {{ $value | printf "%.0f" }}% busy'
        remedy: Find the busy process with `top`, which also shows the time lost to the hypervisor (st).
      - name: cpu-steal
        metric: cpu_steal_percent
        threshold: true
        warning: "> 10"
        for: 15m
        optional: true
        if_present: true
        reason: 'the hypervisor withholds {{ $value | printf "%.0f" }}% of the CPU time'
        remedy: Check the instance's CPU credits, or move it to a less busy host.
      # The kernel's NTP status would be a false alarm on guests that get the time from their hypervisor.
      - name: clock
        expr: abs(node_time_seconds - timestamp(node_time_seconds))
        warning: "> $clock_offset_seconds"
        for: 15m
        optional: true
        input: node_time_seconds
        reason: 'the clock is {{ $value | printf "%.0f" }} s off that of the machine that scrapes it'
        remedy: Check the time synchronisation of both with `timedatectl`.
dashboard:
  title: Linux host (node_exporter)
  variables:
    - { name: instance, kind: query, query: 'label_values(node_exporter_build_info, instance)' }
  panels:
    - title: CPU busy
      kind: gauge
      width: 3
      unit: percent
      style: { thresholds: [{ color: green }, { value: 90, color: orange }] }
      queries:
        - expr: 100 - 100 * avg(rate(node_cpu_seconds_total{instance="$instance", mode="idle"}[$__rate_interval]))
    - title: Memory used
      kind: gauge
      width: 3
      unit: percent
      style: { thresholds: [{ color: green }, { value: 90, color: orange }, { value: 97, color: red }] }
      queries:
        - expr: 100 - 100 * node_memory_MemAvailable_bytes{instance="$instance"} / node_memory_MemTotal_bytes
    - title: Load average
      kind: stat
      width: 3
      stat: { sparkline: true }
      queries:
        - expr: node_load1{instance="$instance"}
    - title: Uptime
      kind: stat
      width: 3
      unit: s
      queries:
        - expr: time() - node_boot_time_seconds{instance="$instance"}
    - title: CPU
      kind: line
      unit: percent
      style: { stack: normal, fill: 40, max: 100 }
      queries:
        - expr: 100 * avg by (mode) (rate(node_cpu_seconds_total{instance="$instance", mode!="idle"}[$__rate_interval]))
          legend: "{{mode}}"
    - title: Memory
      kind: line
      unit: bytes
      style: { fill: 20 }
      overrides: [{ name: total, style: { fill: 0, dashed: true, color: gray } }]
      queries:
        - expr: node_memory_MemAvailable_bytes{instance="$instance"}
          legend: available
        - expr: node_memory_MemTotal_bytes{instance="$instance"}
          legend: total
    - title: File system usage
      kind: line
      unit: percent
      style: { max: 100 }
      queries:
        - expr: >-
            100 - 100 * node_filesystem_avail_bytes{instance="$instance", fstype!~"tmpfs|ramfs"}
            / (node_filesystem_size_bytes{instance="$instance"} - node_filesystem_free_bytes{instance="$instance"}
            + node_filesystem_avail_bytes{instance="$instance"})
          legend: "{{mountpoint}}"
    - title: Disk throughput
      kind: line
      unit: Bps
      style: { fill: 20 }
      overrides: [{ query: B, style: { negative: true } }]
      queries:
        - expr: rate(node_disk_read_bytes_total{instance="$instance"}[$__rate_interval])
          legend: "{{device}} read"
        - expr: rate(node_disk_written_bytes_total{instance="$instance"}[$__rate_interval])
          legend: "{{device}} written"
    - title: Network
      kind: line
      unit: Bps
      style: { fill: 20 }
      overrides: [{ query: B, style: { negative: true } }]
      queries:
        - expr: rate(node_network_receive_bytes_total{instance="$instance", device!~"lo|veth.*"}[$__rate_interval])
          legend: "{{device}} received"
        - expr: rate(node_network_transmit_bytes_total{instance="$instance", device!~"lo|veth.*"}[$__rate_interval])
          legend: "{{device}} sent"
    - title: Time that tasks wait
      kind: line
      unit: percent
      queries:
        - expr: 100 * rate(node_pressure_cpu_waiting_seconds_total{instance="$instance"}[$__rate_interval])
          legend: CPU
        - expr: 100 * rate(node_pressure_memory_waiting_seconds_total{instance="$instance"}[$__rate_interval])
          legend: memory
        - expr: 100 * rate(node_pressure_io_waiting_seconds_total{instance="$instance"}[$__rate_interval])
          legend: I/O
