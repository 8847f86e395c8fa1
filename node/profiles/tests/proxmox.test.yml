profile_files: [../proxmox.yaml]
evaluation_interval: 1m
tests:
  - name: only a guest that is meant to run has a fault when it stops
    interval: 1m
    input_series:
      - { series: 'pve_up{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - { series: 'pve_uptime_seconds{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - series: 'pve_guest_info{job="j", instance="a", id="qemu/100", node="n1", name="web", template="0"}'
        values: 1x30
      - { series: 'pve_up{job="j", instance="a", id="qemu/100"}', values: 1x4 0x25 }
      - { series: 'pve_onboot_status{job="j", instance="a", id="qemu/100"}', values: 1x30 }
      - series: 'pve_guest_info{job="j", instance="a", id="qemu/101", node="n1", name="lab", template="0"}'
        values: 1x30
      - { series: 'pve_up{job="j", instance="a", id="qemu/101"}', values: 1x4 0x25 }
      - series: 'pve_guest_info{job="j", instance="a", id="qemu/102", node="n1", name="parked", template="0"}'
        values: 1x30
      - { series: 'pve_up{job="j", instance="a", id="qemu/102"}', values: 0x30 }
      - { series: 'pve_onboot_status{job="j", instance="a", id="qemu/102"}', values: 1x30 }
      - { series: 'pve_ha_state{job="j", instance="a", id="qemu/102", state="stopped"}', values: 1x30 }
      - series: 'pve_guest_info{job="j", instance="a", id="qemu/900", node="n1", name="base", template="1"}'
        values: 1x30
      - { series: 'pve_up{job="j", instance="a", id="qemu/900"}', values: 0x30 }
      - { series: 'pve_onboot_status{job="j", instance="a", id="qemu/900"}', values: 1x30 }
    profile_test:
      - eval_time: 4m
        exp_resources:
          - { name: "lab (qemu/101)", status: HEALTHY, not_monitored: stopped }
      - eval_time: 22m
        exp_resources:
          - { name: "web (qemu/100)", status: CRITICAL, reason: "not running" }
          - { name: "lab (qemu/101)", status: ABSENT }
          - { name: "parked (qemu/102)", status: ABSENT }
          - { name: "base (qemu/900)", status: ABSENT }
  - name: a backup neither opens nor ends the fault of a stopped guest
    interval: 1m
    input_series:
      - { series: 'pve_up{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - { series: 'pve_uptime_seconds{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - series: 'pve_guest_info{job="j", instance="a", id="lxc/200", node="n1", name="dns", template="0"}'
        values: 1x30
      - { series: 'pve_up{job="j", instance="a", id="lxc/200"}', values: 1x9 0x20 }
      - { series: 'pve_onboot_status{job="j", instance="a", id="lxc/200"}', values: 1x30 }
      - { series: 'pve_lock_state{job="j", instance="a", id="lxc/200", state="backup"}', values: 0x9 1x20 }
      - series: 'pve_guest_info{job="j", instance="a", id="qemu/100", node="n1", name="web", template="0"}'
        values: 1x30
      - { series: 'pve_up{job="j", instance="a", id="qemu/100"}', values: 0x30 }
      - { series: 'pve_onboot_status{job="j", instance="a", id="qemu/100"}', values: 1x30 }
      - { series: 'pve_lock_state{job="j", instance="a", id="qemu/100", state="backup"}', values: 0x9 1x20 }
    profile_test:
      - eval_time: 22m
        exp_resources:
          - { name: "web (qemu/100)", status: CRITICAL, reason: "not running" }
  - name: HA gives up on a guest, and a container fills its disk
    interval: 1m
    input_series:
      - { series: 'pve_up{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - { series: 'pve_uptime_seconds{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - series: 'pve_guest_info{job="j", instance="a", id="qemu/100", node="n1", name="db", template="0"}'
        values: 1x30
      - { series: 'pve_up{job="j", instance="a", id="qemu/100"}', values: 0x30 }
      - { series: 'pve_ha_state{job="j", instance="a", id="qemu/100", state="error"}', values: 1x30 }
      - series: 'pve_guest_info{job="j", instance="a", id="lxc/200", node="n1", name="dns", template="0"}'
        values: 1x30
      - { series: 'pve_up{job="j", instance="a", id="lxc/200"}', values: 1x30 }
      - { series: 'pve_disk_usage_bytes{job="j", instance="a", id="lxc/200"}', values: 90x30 }
      - { series: 'pve_disk_size_bytes{job="j", instance="a", id="lxc/200"}', values: 100x30 }
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "db (qemu/100)", status: CRITICAL, reason: "HA has given up" }
          - { name: "dns (lxc/200)", status: WARNING, reason: "90% full" }
  - name: the nodes with a quorum decide which one is offline, until none has one
    interval: 1m
    input_series:
      - { series: 'pve_up{job="j", instance="a", id="cluster/c"}', values: 1x19 0x10 }
      - { series: 'pve_up{job="j", instance="b", id="cluster/c"}', values: 1x4 0x25 }
      - { series: 'pve_up{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - { series: 'pve_uptime_seconds{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - { series: 'pve_up{job="j", instance="a", id="node/n2"}', values: 1x4 0x25 }
      - { series: 'pve_up{job="j", instance="b", id="node/n1"}', values: 1x4 0x25 }
      - { series: 'pve_up{job="j", instance="b", id="node/n2"}', values: 1x30 }
      - { series: 'pve_uptime_seconds{job="j", instance="b", id="node/n2"}', values: 1x30 }
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "Proxmox node n2", status: CRITICAL, reason: "cut off" }
      - eval_time: 22m
        exp_resources:
          - { name: "Proxmox cluster j", status: CRITICAL, reason: "quorum" }
  - name: a node is overloaded, fails to replicate, and then reports no status
    interval: 1m
    input_series:
      - { series: 'pve_up{job="j", instance="a", id="node/n1"}', values: 1x60 }
      - { series: 'pve_uptime_seconds{job="j", instance="a", id="node/n1"}', values: 1x54 stale }
      - { series: 'pve_memory_usage_bytes{job="j", instance="a", id="node/n1"}', values: 97x19 50x40 }
      - { series: 'pve_memory_size_bytes{job="j", instance="a", id="node/n1"}', values: 100x60 }
      - { series: 'pve_cpu_usage_ratio{job="j", instance="a", id="node/n1"}', values: 0x9 1x34 0x15 }
      - series: 'pve_replication_info{job="j", instance="a", id="100-0", source="node/n1", target="node/n2", guest="qemu/100"}'
        values: 1x60
      - { series: 'pve_replication_failed_syncs{job="j", instance="a", id="100-0"}', values: 0x44 2x15 }
    profile_test:
      - eval_time: 19m
        exp_resources:
          - { name: "Proxmox node n1", status: WARNING, reason: "97% of its memory" }
      - eval_time: 44m
        exp_resources:
          - { name: "Proxmox node n1", status: WARNING, reason: "100% busy" }
      - eval_time: 54m
        exp_resources:
          - { name: "Proxmox node n1", status: WARNING, reason: "qemu/100 to node/n2" }
      - eval_time: 60m
        exp_resources:
          - { name: "Proxmox node n1", status: CRITICAL, reason: "does not report" }
  - name: shared storage is one resource
    interval: 1m
    input_series:
      - { series: 'pve_up{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - { series: 'pve_uptime_seconds{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - { series: 'pve_up{job="j", instance="a", id="node/n2"}', values: 1x30 }
      - { series: 'pve_uptime_seconds{job="j", instance="a", id="node/n2"}', values: 1x30 }
      - series: 'pve_storage_info{job="j", instance="a", id="storage/n1/nfs", node="n1", storage="nfs"}'
        values: 1x30
      - { series: 'pve_storage_shared{job="j", instance="a", id="storage/n1/nfs"}', values: 1x30 }
      - { series: 'pve_up{job="j", instance="a", id="storage/n1/nfs"}', values: 1x30 }
      - { series: 'pve_disk_usage_bytes{job="j", instance="a", id="storage/n1/nfs"}', values: 90x30 }
      - { series: 'pve_disk_size_bytes{job="j", instance="a", id="storage/n1/nfs"}', values: 100x30 }
      - series: 'pve_storage_info{job="j", instance="a", id="storage/n2/nfs", node="n2", storage="nfs"}'
        values: 1x30
      - { series: 'pve_storage_shared{job="j", instance="a", id="storage/n2/nfs"}', values: 1x30 }
      - { series: 'pve_up{job="j", instance="a", id="storage/n2/nfs"}', values: 1x14 0x15 }
      - series: 'pve_storage_info{job="j", instance="a", id="storage/n1/local", node="n1", storage="local"}'
        values: 1x30
      - { series: 'pve_storage_shared{job="j", instance="a", id="storage/n1/local"}', values: 0x30 }
      - { series: 'pve_up{job="j", instance="a", id="storage/n1/local"}', values: 1x14 0x15 }
      - { series: 'pve_disk_usage_bytes{job="j", instance="a", id="storage/n1/local"}', values: 97x9 50x20 }
      - { series: 'pve_disk_size_bytes{job="j", instance="a", id="storage/n1/local"}', values: 100x30 }
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "Proxmox storage nfs of j", status: WARNING, reason: "90% full" }
          - { name: "Proxmox storage local on n1", status: CRITICAL, reason: "97% full" }
          - { name: "Proxmox storage nfs on n1", status: ABSENT }
      - eval_time: 22m
        exp_resources:
          - { name: "Proxmox storage nfs of j", status: CRITICAL, reason: "not available on n2" }
          - { name: "Proxmox storage local on n1", status: CRITICAL, reason: "not available" }
  - name: the QDevice is disconnected
    interval: 1m
    input_series:
      - { series: 'pve_up{job="j", instance="a", id="cluster/c"}', values: 1x30 }
      - { series: 'pve_qdevice_up{job="j", instance="a", id="cluster/c"}', values: 0x30 }
      - { series: 'pve_up{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - { series: 'pve_uptime_seconds{job="j", instance="a", id="node/n1"}', values: 1x30 }
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "Proxmox cluster j", status: WARNING, reason: "QDevice" }
  - name: a job has two standalone nodes
    interval: 1m
    input_series:
      - { series: 'pve_up{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - { series: 'pve_uptime_seconds{job="j", instance="a", id="node/n1"}', values: 1x30 }
      - { series: 'pve_up{job="j", instance="b", id="node/n2"}', values: 1x30 }
      - { series: 'pve_uptime_seconds{job="j", instance="b", id="node/n2"}', values: 1x30 }
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "Proxmox cluster j", status: WARNING, reason: "scrapes 2 clusters" }
