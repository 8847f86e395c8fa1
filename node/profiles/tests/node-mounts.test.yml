# Apart from node.test.yml, because it covers more than a day in longer steps.
profile_files: [../node.yaml]
evaluation_interval: 30m
tests:
  - name: of the mounts that vanish after 25 hours, only the permanent one is missing
    interval: 1m
    input_series:
      - { series: 'node_exporter_build_info{job="j", instance="a"}', values: 1x1620 }
      - { series: 'node_cpu_seconds_total{job="j", instance="a", mode="idle"}', values: 0+30x1620 }
      - { series: 'node_memory_MemAvailable_bytes{job="j", instance="a"}', values: 50x1620 }
      - { series: 'node_memory_MemTotal_bytes{job="j", instance="a"}', values: 100x1620 }
      - series: 'node_filesystem_avail_bytes{job="j", instance="a", device="sda", fstype="xfs", mountpoint="/"}'
        values: 50x1620
      - series: 'node_filesystem_size_bytes{job="j", instance="a", device="sda", fstype="xfs",
          mountpoint="/"}'
        values: 100x1620
      # It returns after 100 minutes.
      - series: 'node_filesystem_size_bytes{job="j", instance="a", device="sdb", fstype="xfs",
          mountpoint="/data"}'
        values: 100x1500 stale _x98 100x20
      # Another disk gets its device name, as after a reboot.
      - series: 'node_filesystem_size_bytes{job="j", instance="a", device="sdc", fstype="xfs",
          mountpoint="/logs"}'
        values: 100x1500 stale
      - series: 'node_filesystem_size_bytes{job="j", instance="a", device="sdb", fstype="xfs",
          mountpoint="/logs"}'
        values: _x1501 100x119
      - series: 'node_filesystem_size_bytes{job="j", instance="a", device="sdd", fstype="xfs",
          mountpoint="/var/lib/kubelet/pods/p"}'
        values: 100x1500 stale
      - series: 'node_filesystem_size_bytes{job="j", instance="a", device="sde", fstype="ext4",
          mountpoint="/media/usb"}'
        values: 100x1500 stale
      - series: 'node_filesystem_size_bytes{job="j", instance="a", device="nas:/home", fstype="nfs4",
          mountpoint="/home/ann"}'
        values: 100x1500 stale
      - series: 'node_filesystem_size_bytes{job="j", instance="a", device="sda", fstype="xfs",
          mountpoint="/srv/bound"}'
        values: 100x1500 stale
      - series: 'node_filesystem_size_bytes{job="j", instance="a", device="sdf", fstype="ext4",
          mountpoint="/mnt/nightly"}'
        values: 100x180 stale _x1198 100x120 stale
      - series: 'node_filesystem_size_bytes{job="j", instance="a", device="sdg", fstype="ext4",
          mountpoint="/hung"}'
        values: 100x1500 stale
      - series: 'node_filesystem_device_error{job="j", instance="a", device="sdg", fstype="ext4", mountpoint="/hung"}'
        values: 0x1500 1x119
    profile_test:
      - eval_time: 1500m
      - eval_time: 1560m
        exp_resources:
          - { name: "a", status: WARNING, reason: "/data is no longer mounted" }
      - eval_time: 1590m
        exp_resources:
          - { name: "a", status: WARNING, reason: "/data is no longer mounted" }
      - eval_time: 1620m
        exp_resources:
          - { name: "a", status: HEALTHY }
