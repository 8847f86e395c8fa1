profile_files: [../etcd.yaml]
evaluation_interval: 1m
tests:
  - name: one member without a leader leaves the cluster healthy
    interval: 1m
    input_series:
      - { series: 'etcd_server_has_leader{job="j", instance="a"}', values: 1x4 0x9 }
      - { series: 'etcd_server_leader_changes_seen_total{job="j", instance="a"}', values: 1x40 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_sum{job="j", instance="a"}', values: 0x40 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_count{job="j", instance="a"}', values: 0x40 }
      - { series: 'etcd_server_proposals_committed_total{job="j", instance="a"}', values: 9x40 }
      - { series: 'etcd_server_proposals_applied_total{job="j", instance="a"}', values: 9x40 }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="j", instance="a"}', values: 10x40 }
      - { series: 'etcd_server_quota_backend_bytes{job="j", instance="a"}', values: 100x40 }
      - { series: 'etcd_server_has_leader{job="j", instance="b"}', values: 1x9 0x4 }
      - { series: 'etcd_server_leader_changes_seen_total{job="j", instance="b"}', values: 1x40 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_sum{job="j", instance="b"}', values: 0x40 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_count{job="j", instance="b"}', values: 0x40 }
      - { series: 'etcd_server_proposals_committed_total{job="j", instance="b"}', values: 9x40 }
      - { series: 'etcd_server_proposals_applied_total{job="j", instance="b"}', values: 9x40 }
    profile_test:
      - eval_time: 4m
        exp_resources:
          - { name: "etcd cluster j", status: HEALTHY, metrics: { members_with_leader: 2 } }
      - eval_time: 9m
        exp_resources:
          - { name: "etcd a", status: CRITICAL, reason: "cut off" }
      - eval_time: 14m
        exp_resources:
          - { name: "etcd cluster j", status: CRITICAL, reason: "no member has a leader" }
          - { name: "etcd a", status: CRITICAL }
          - { name: "etcd b", status: CRITICAL }
  - name: an alarm outlasts the defragmentation
    interval: 1m
    input_series:
      - { series: 'etcd_server_has_leader{job="j", instance="a"}', values: 1x40 }
      - { series: 'etcd_server_leader_changes_seen_total{job="j", instance="a"}', values: 1x40 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_sum{job="j", instance="a"}', values: 0x40 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_count{job="j", instance="a"}', values: 0x40 }
      - { series: 'etcd_server_proposals_committed_total{job="j", instance="a"}', values: 9x40 }
      - { series: 'etcd_server_proposals_applied_total{job="j", instance="a"}', values: 9x40 }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="j", instance="a"}', values: 85x4 99 10x34 }
      - { series: 'etcd_server_quota_backend_bytes{job="j", instance="a"}', values: 100x40 }
      - { series: 'etcd_debugging_server_alarms{job="j", instance="a", alarm_type="NOSPACE"}', values: _x5 1x4 0x30 }
      - series: 'etcd_debugging_server_alarms{job="j", instance="a", alarm_type="CORRUPT", server_id="b7"}'
        values: _x15 1x4
    profile_test:
      - eval_time: 4m
        exp_resources:
          - { name: "etcd cluster j", status: WARNING, reason: "85% of its quota" }
      - eval_time: 9m
        exp_resources:
          - { name: "etcd cluster j", status: CRITICAL, reason: "writes are rejected" }
      - eval_time: 14m
        exp_resources:
          - { name: "etcd cluster j", status: HEALTHY }
      - eval_time: 19m
        exp_resources:
          - { name: "etcd cluster j", status: CRITICAL, reason: "member b7 is corrupt" }
  - name: an overloaded member
    interval: 1m
    input_series:
      - { series: 'etcd_server_has_leader{job="j", instance="a"}', values: 1x40 }
      - { series: 'etcd_server_leader_changes_seen_total{job="j", instance="a"}', values: 1x9 2+1x30 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_sum{job="j", instance="a"}', values: 0+12x40 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_count{job="j", instance="a"}', values: 0+60x40 }
      - { series: 'etcd_server_proposals_committed_total{job="j", instance="a"}', values: 2009x40 }
      - { series: 'etcd_server_proposals_applied_total{job="j", instance="a"}', values: 9x9 2009x30 }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="j", instance="a"}', values: 10x40 }
      - { series: 'etcd_server_quota_backend_bytes{job="j", instance="a"}', values: 100x40 }
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "etcd a", status: WARNING, reason: "2000 committed proposals" }
      - eval_time: 25m
        exp_resources:
          - { name: "etcd a", status: WARNING, reason: "200 ms" }
          - { name: "etcd cluster j", status: WARNING, reason: "changed 10 times" }
