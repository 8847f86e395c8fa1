# For prometheus-pve-exporter. Every node reports the whole cluster, so only the kind `api` is identified by `instance`.
# A node that is cut off still knows its own guests and storage, so the highest value of all reports counts.
name: proxmox
title: Proxmox VE
match: [pve_up]
limits:
  disk_percent: 85
  disk_critical_percent: 95
  # The value includes the cache of ZFS.
  memory_percent: 95
  cpu_percent: 95
resources:
  # A standalone node has no series of a cluster, so the job identifies it.
  - kind: cluster
    by: [job]
    discover: group by (job) (pve_up)
    name: "Proxmox cluster {{ $labels.job }}"
    metrics:
      nodes_online: sum by (job) (max by (job, id) (pve_up{id=~"node/.*"}))
      guests_running: sum by (job) (max by (job, id) (pve_up{id=~"(qemu|lxc)/.*"}))
    rules:
      - name: quorum
        expr: max by (job) (pve_up{id=~"cluster/.*"})
        critical: "== 0"
        for: 1m
        optional: true
        input: pve_up{id=~"cluster/.*"}
        if_present: true
        reason: no scraped node has a quorum, so guests cannot start or be changed
        remedy: Start a majority of the nodes, and check the Corosync network with `pvecm status`.
      - name: qdevice
        expr: max by (job) (pve_qdevice_up)
        warning: "== 0"
        for: 5m
        optional: true
        input: pve_qdevice_up
        if_present: true
        explained_by: [quorum]
        reason: no node is connected to the QDevice, so its vote is missing
        remedy: Check corosync-qnetd on its host, and `corosync-qdevice-tool -s` on a node.
      # Guest ids repeat between clusters, so a running guest would hide a stopped one.
      - name: mixed-job
        expr: >-
          count by (job) (group by (job, id) (pve_up{id=~"cluster/.*"})
          or group by (job, instance) (pve_up) unless on (job, instance) pve_up{id=~"cluster/.*"})
        warning: "> 1"
        for: 5m
        reason: "the job scrapes {{ $value }} clusters or standalone nodes, whose guests share ids"
        remedy: Give each of them a job of its own.
  # Names such as pve1 repeat between clusters, so those of nodes and guests are worded not to match a machine.
  - kind: node
    type: HOST
    by: [job, node]
    discover: label_replace(group by (job, id) (pve_up{id=~"node/.*"}), "node", "$1", "id", "node/(.*)")
    name: "Proxmox node {{ $labels.node }}"
    depends_on: [cluster]
    forget_after: 0s
    metrics:
      cpu_usage_percent: >-
        label_replace(100 * max by (job, id) (pve_cpu_usage_ratio{id=~"node/.*"}), "node", "$1", "id", "node/(.*)")
      memory_usage_percent: >-
        label_replace(100 * max by (job, id) (pve_memory_usage_bytes{id=~"node/.*"} / pve_memory_size_bytes),
        "node", "$1", "id", "node/(.*)")
    rules:
      # A node that is cut off reports itself as online, so the nodes with a quorum decide, if there are any.
      - name: offline
        expr: >-
          label_replace(
          max by (job, id) (pve_up{id=~"node/.*"} unless on (job, instance) pve_up{id=~"cluster/.*"} == 0)
          or max by (job, id) (pve_up{id=~"node/.*"}), "node", "$1", "id", "node/(.*)")
        critical: "== 0"
        for: 2m
        subject: []
        reason: the node is down, or cut off from its cluster
        remedy: Check its power and console, and the Corosync network with `pvecm status`.
      # The exporter then reports all guests and storage of the node as down. This rule pages for them.
      - name: no-status
        expr: >-
          label_replace(group by (job, id) (pve_uptime_seconds{id=~"node/.*"})
          or 0 * group by (job, id) (pve_up{id=~"node/.*"}), "node", "$1", "id", "node/(.*)")
        critical: "== 0"
        for: 3m
        subject: []
        explained_by: [offline]
        reason: the node does not report the status of its guests and storage
        remedy: Look for hung storage with `pvesm status`, and restart pvestatd. The exporter needs PVEAuditor.
      - name: memory
        metric: memory_usage_percent
        warning: "> $memory_percent"
        for: 15m
        optional: true
        subject: []
        input: &reporting label_replace(pve_uptime_seconds{id=~"node/.*"}, "node", "$1", "id", "node/(.*)")
        reason: '{{ $value | printf "%.0f" }}% of its memory is in use'
        remedy: Migrate guests to another node, or lower zfs_arc_max.
      - name: cpu
        metric: cpu_usage_percent
        warning: "> $cpu_percent"
        for: 30m
        optional: true
        subject: []
        input: *reporting
        reason: 'its CPUs are {{ $value | printf "%.0f" }}% busy'
        remedy: Migrate guests to another node, or give the busiest a CPU limit.
      # A destination that is offline pages itself.
      - name: replication
        expr: &replication >-
          label_replace(pve_replication_failed_syncs
          * on (job, instance, id) group_left (source, target, guest) pve_replication_info
          unless on (job, instance, target) label_replace(pve_up{id=~"node/.*"} == 0, "target", "$1", "id", "(.*)"),
          "node", "$1", "source", "node/(.*)")
        warning: "> 1"
        for: 5m
        optional: true
        subject: [id]
        input: *replication
        if_present: true
        transient: ".*"
        reason: "the replication of {{ $labels.guest }} to {{ $labels.target }} has failed {{ $value }} times in a row"
        remedy: Read the error with `pvesr status`, and check the destination's free space.
  # Lets a node that is offline explain its failing scrapes. Only the subscription names the node behind a target.
  - kind: api
    type: ENDPOINT
    discover: >-
      label_replace(pve_subscription_info, "node", "$1", "id", "node/(.*)")
      or on (job, instance) group by (job, instance) (pve_up)
    name: "Proxmox API {{ $labels.instance }}"
    depends_on: [node]
  - kind: storage
    type: STORAGE_VOLUME
    by: [job, id]
    discover: group by (job, id, node, storage) (pve_storage_info and on (job, instance, id) pve_storage_shared == 0)
    name: "Proxmox storage {{ $labels.storage }} on {{ $labels.node }}"
    labels: [node, storage]
    depends_on: [node]
    forget_after: 0s
    metrics:
      disk_usage_percent: 100 * max by (job, id) (pve_disk_usage_bytes{id=~"storage/.*"} / (pve_disk_size_bytes > 0))
    rules:
      - name: unavailable
        expr: max by (job, id) (pve_up{id=~"storage/.*"})
        critical: "== 0"
        for: 5m
        reason: the storage is not available
        remedy: Read the error with `pvesm status`. If the node does not have this storage, restrict it to other nodes.
      - name: full
        metric: disk_usage_percent
        warning: "> $disk_percent"
        critical: "> $disk_critical_percent"
        for: 5m
        optional: true
        subject: []
        input: pve_disk_size_bytes{id=~"storage/.*"} > 0
        reason: 'the storage is {{ $value | printf "%.0f" }}% full'
        remedy: Delete old backups, snapshots and unused disks, or add space.
  # Each node lists it under an id of its own.
  - kind: shared-storage
    type: STORAGE_VOLUME
    by: [job, storage]
    discover: group by (job, storage) (pve_storage_info and on (job, instance, id) pve_storage_shared == 1)
    name: "Proxmox storage {{ $labels.storage }} of {{ $labels.job }}"
    depends_on: [cluster]
    forget_after: 0s
    metrics:
      disk_usage_percent: >-
        100 * max by (job, storage) (pve_disk_usage_bytes / (pve_disk_size_bytes > 0)
        * on (job, instance, id) group_left (storage) pve_storage_info)
    rules:
      # Leaves out the nodes that report no status, which page themselves.
      - name: unavailable
        expr: &mounts >-
          max by (job, storage, node) (pve_up * on (job, instance, id) group_left (storage, node) pve_storage_info)
          and on (job, node) label_replace(pve_uptime_seconds{id=~"node/.*"}, "node", "$1", "id", "node/(.*)")
        critical: "== 0"
        for: 5m
        optional: true
        subject: [node]
        input: *mounts
        transient: ".*"
        reason: "the storage is not available on {{ $labels.node }}"
        remedy: Read the error with `pvesm status` there, and check the storage's server and network.
      - name: full
        metric: disk_usage_percent
        warning: "> $disk_percent"
        critical: "> $disk_critical_percent"
        for: 5m
        optional: true
        subject: []
        input: pve_storage_info and on (job, instance, id) pve_disk_size_bytes > 0
        reason: 'the storage is {{ $value | printf "%.0f" }}% full'
        remedy: Delete old backups, snapshots and unused disks, or add space.
  # A guest that runs or is meant to. The window outlasts a restart. HA ignores `onboot`, so its state wins.
  - kind: guest
    type: HOST
    by: [job, id]
    discover: >-
      group by (job, id, node, name) (pve_guest_info{template="0"}) and on (job, id) (
      max_over_time(pve_up{id=~"(qemu|lxc)/.*"}[10m]) == 1
      or pve_ha_state{state!~"stopped|request_stop"} == 1
      or pve_onboot_status == 1 unless on (job, id) pve_ha_state == 1)
    name: "{{ $labels.name }} ({{ $labels.id }})"
    labels: [node]
    depends_on: [node]
    forget_after: 0s
    metrics:
      cpu_usage_percent: 100 * max by (job, id) (pve_cpu_usage_ratio{id=~"(qemu|lxc)/.*"})
      memory_usage_percent: >-
        100 * max by (job, id) (pve_memory_usage_bytes{id=~"(qemu|lxc)/.*"} / (pve_memory_size_bytes > 0))
      # Proxmox does not see into the disks of a virtual machine.
      disk_usage_percent: 100 * max by (job, id) (pve_disk_usage_bytes{id=~"lxc/.*"} / (pve_disk_size_bytes > 0))
    rules:
      - name: ha-error
        expr: max by (job, id) (pve_ha_state{state="error"})
        critical: "== 1"
        for: 1m
        optional: true
        input: pve_ha_state{state="error"}
        if_present: true
        reason: HA has given up on starting the guest
        remedy: Read its task log. Set its HA state to disabled, fix the cause, and set it to started.
      # A lock means that a task, such as a backup, may have stopped it. That neither opens nor ends the fault.
      - name: stopped
        expr: &expected >-
          max by (job, id) (pve_up) and on (job, id) (pve_ha_state{state!~"stopped|request_stop"} == 1
          or pve_onboot_status == 1 unless on (job, id) pve_ha_state == 1) unless on (job, id) pve_lock_state == 1
        critical: "== 0"
        for: 5m
        optional: true
        input: *expected
        explained_by: [ha-error]
        reason: the guest is not running, although it starts at boot or HA manages it
        remedy: Read its task log, and start it. If it is meant to be stopped, turn off "Start at boot".
      - name: locked
        expr: max by (job, id) (pve_lock_state{state!="suspended"})
        warning: "== 1"
        for: 12h
        optional: true
        input: pve_lock_state
        reason: the guest has been locked for hours, which blocks backups and starts
        remedy: If none of its tasks is running, use `qm unlock` or `pct unlock`.
      - name: disk
        metric: disk_usage_percent
        warning: "> $disk_percent"
        critical: "> $disk_critical_percent"
        for: 5m
        optional: true
        input: pve_disk_size_bytes{id=~"lxc/.*"} > 0
        if_present: true
        reason: 'the root disk of the container is {{ $value | printf "%.0f" }}% full'
        remedy: Delete files, or add space with `pct resize`.
dashboard:
  title: Proxmox VE
  variables:
    - { name: job, kind: query, query: 'label_values(pve_up, job)' }
  panels:
    - title: CPU of the nodes
      kind: line
      unit: percent
      queries:
        - expr: 100 * max by (id) (pve_cpu_usage_ratio{job="$job", id=~"node/.*"})
          legend: "{{id}}"
    - title: Memory of the nodes
      kind: line
      unit: percent
      queries:
        - expr: >-
            100 * max by (id) (pve_memory_usage_bytes{job="$job", id=~"node/.*"} / pve_memory_size_bytes{job="$job"})
          legend: "{{id}}"
    - title: Used storage
      kind: line
      unit: percent
      queries:
        - expr: 100 * max by (id) (pve_disk_usage_bytes{job="$job", id=~"storage/.*"} / pve_disk_size_bytes{job="$job"})
          legend: "{{id}}"
    - title: CPU of the busiest guests
      kind: line
      unit: percent
      queries:
        - expr: topk(10, 100 * max by (id) (pve_cpu_usage_ratio{job="$job", id=~"(qemu|lxc)/.*"}))
          legend: "{{id}}"
