name: node
title: Linux host
match: [node_exporter_build_info]
# The percentages are those of an agent's host, so that both ways to monitor a host agree.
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
    metrics:
      # Rounding can make the idle time exceed the elapsed time.
      cpu_usage_percent: >-
        clamp_min(100 - 100 * avg by (job, instance) (rate(node_cpu_seconds_total{mode="idle"}[3m])), 0)
      # ZFS releases its cache on demand, but the kernel does not count it as available. Old kernels and some
      # containers have no MemAvailable.
      memory_usage_percent: >-
        100 - 100 * (node_memory_MemAvailable_bytes + clamp_min(node_zfs_arc_size - node_zfs_arc_c_min, 0)
        or node_memory_MemAvailable_bytes
        or node_memory_MemFree_bytes + node_memory_Buffers_bytes + node_memory_Cached_bytes)
        / node_memory_MemTotal_bytes
      # Local disks only: a full share would alert once for each client. Read-only images are always full.
      # A container's bind mount would report its host's disk again, as a new fault.
      disk_usage_percent: >-
        100 - 100 * node_filesystem_avail_bytes{fstype=~"ext[234]|xfs|btrfs|bcachefs|zfs|f2fs|vfat"}
        / node_filesystem_size_bytes
        unless node_filesystem_readonly{mountpoint=~"/usr|/media/.*"} == 1
        unless (node_filesystem_size_bytes{mountpoint=~".*/(kubelet|docker|containerd|containers)/.*"}
        and on (job, instance, device)
        node_filesystem_size_bytes{mountpoint!~".*/(kubelet|docker|containerd|containers)/.*"})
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
        warning: "> $disk_percent"
        critical: "> $disk_critical_percent"
        for: 1m
        subject: [mountpoint]
        transient: *temporary
        reason: '{{ $labels.mountpoint }} is {{ $value | printf "%.0f" }}% full'
        remedy: Find large directories with `du -xh -d 2`, and deleted open files with `lsof +L1`, or add space.
      - name: inodes
        expr: >-
          100 - 100 * node_filesystem_files_free{fstype=~"ext[234]|xfs|f2fs"} / node_filesystem_files
          unless (node_filesystem_size_bytes{mountpoint=~".*/(kubelet|docker|containerd|containers)/.*"}
          and on (job, instance, device)
          node_filesystem_size_bytes{mountpoint!~".*/(kubelet|docker|containerd|containers)/.*"})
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
        warning: "> $memory_percent"
        critical: "> $memory_critical_percent"
        for: 5m
        reason: '{{ $value | printf "%.0f" }}% of the memory is in use'
        remedy: Find the largest processes with `top -o RES`, and limit them or add memory.
      - name: oom-kill
        expr: increase(node_vmstat_oom_kill[15m])
        warning: "> 0"
        for: 1m
        optional: true
        reason: the kernel has killed a process for lack of memory in the last 15 minutes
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
        expr: 100 * rate(node_pressure_io_stalled_seconds_total[3m])
        warning: "> $io_stall_percent"
        for: 10m
        optional: true
        input: node_pressure_io_stalled_seconds_total
        reason: 'all tasks wait for I/O {{ $value | printf "%.0f" }}% of the time'
        remedy: Find the slow disk with `iostat -x 1`, and the busy process with `iotop`.
      - name: cpu
        metric: cpu_usage_percent
        warning: "> $cpu_percent"
        for: 15m
        reason: 'the CPUs are {{ $value | printf "%.0f" }}% busy'
        remedy: Find the busy process with `top`, which also shows the time lost to I/O (wa) and the hypervisor (st).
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
    - title: CPU
      kind: line
      unit: percent
      queries:
        - expr: 100 * avg by (mode) (rate(node_cpu_seconds_total{instance="$instance", mode!="idle"}[$__rate_interval]))
          legend: "{{mode}}"
    - title: Memory
      kind: line
      unit: bytes
      queries:
        - expr: node_memory_MemAvailable_bytes{instance="$instance"}
          legend: available
        - expr: node_memory_MemTotal_bytes{instance="$instance"}
          legend: total
    - title: File system usage
      kind: line
      unit: percent
      queries:
        - expr: >-
            100 - 100 * node_filesystem_avail_bytes{instance="$instance", fstype!~"tmpfs|ramfs"}
            / node_filesystem_size_bytes{instance="$instance"}
          legend: "{{mountpoint}}"
    - title: Disk throughput
      kind: line
      unit: Bps
      queries:
        - expr: rate(node_disk_read_bytes_total{instance="$instance"}[$__rate_interval])
          legend: "{{device}} read"
        - expr: rate(node_disk_written_bytes_total{instance="$instance"}[$__rate_interval])
          legend: "{{device}} written"
    - title: Network
      kind: line
      unit: Bps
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
