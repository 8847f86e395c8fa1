name: etcd
title: etcd
match: [etcd_server_has_leader]
limits:
  quota_percent: 80
  quota_critical_percent: 95
  # A rolling restart of three members causes up to three.
  leader_changes: 4
  # Half of the default heartbeat interval.
  fsync_ms: 50
  # etcd rejects requests from 5,000.
  unapplied_proposals: 1000
resources:
  # All members report these faults, so they alert here, once. No series identifies the cluster, so the job does.
  - kind: cluster
    type: DATABASE
    by: [job]
    discover: max by (job) (etcd_server_has_leader)
    name: "etcd cluster {{ $labels.job }}"
    metrics:
      members_with_leader: sum by (job) (etcd_server_has_leader)
      quota_percent: 100 * etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes
      writes_per_sec: rate(etcd_mvcc_put_total[3m])
    rules:
      - name: quorum
        expr: max by (job) (etcd_server_has_leader)
        critical: "== 0"
        for: 30s
        reason: no member has a leader, so requests fail
        remedy: Start a majority of the members, and check the network and certificates between their peer URLs.
      - name: corrupt
        expr: max by (job, server_id) (etcd_debugging_server_alarms{alarm_type="CORRUPT"})
        critical: "> 0"
        optional: true
        if_present: true
        reason: "the data of member {{ $labels.server_id }} is corrupt"
        remedy: Replace the member or restore a snapshot, then run `etcdctl alarm disarm`.
      # The alarm outlasts the shortage of space.
      - name: no-space
        expr: max by (job) (etcd_debugging_server_alarms{alarm_type="NOSPACE"})
        critical: "> 0"
        optional: true
        if_present: true
        reason: writes are rejected because the database reached its quota
        remedy: Run `etcdctl compact REVISION`, `etcdctl defrag --cluster`, and then `etcdctl alarm disarm`.
      - name: quota
        metric: quota_percent
        warning: "> $quota_percent"
        critical: "> $quota_critical_percent"
        for: 2m
        subject: [instance]
        explained_by: [no-space]
        reason: 'the database of {{ $labels.instance }} uses {{ $value | printf "%.0f" }}% of its quota'
        remedy: Compact and defragment it, or raise --quota-backend-bytes. Then check `etcdctl alarm list`.
      # A member that restarts or reconnects counts a change that the others do not see.
      - name: elections
        expr: round(min by (job) (increase(etcd_server_leader_changes_seen_total[10m])))
        warning: "> $leader_changes"
        for: 1m
        explained_by: [quorum]
        reason: "the leader has changed {{ $value }} times in 10 minutes"
        remedy: Look for slow disks, a shortage of CPU and packet loss, or raise --election-timeout.
  - kind: member
    type: DATABASE
    serves_metrics: true
    discover: etcd_server_has_leader
    name: "etcd {{ $labels.instance }}"
    depends_on: [cluster]
    metrics:
      is_leader: etcd_server_is_leader
      database_bytes: etcd_mvcc_db_total_size_in_bytes
      fsync_ms: >-
        1000 * rate(etcd_disk_wal_fsync_duration_seconds_sum[3m]) / rate(etcd_disk_wal_fsync_duration_seconds_count[3m])
    rules:
      - name: no-leader
        expr: etcd_server_has_leader
        critical: "== 0"
        for: 1m
        reason: the member is cut off from a leader
        remedy: Check the network and certificates between its peer URL and those of the other members.
      - name: slow-disk
        metric: fsync_ms
        warning: "> $fsync_ms"
        for: 10m
        reason: 'syncing the write-ahead log takes {{ $value | printf "%.0f" }} ms on average'
        remedy: Move the data directory to an SSD that nothing else writes to.
      - name: apply-lag
        expr: etcd_server_proposals_committed_total - etcd_server_proposals_applied_total
        warning: "> $unapplied_proposals"
        for: 5m
        reason: "{{ $value }} committed proposals are not applied yet"
        remedy: Search its log for "took too long" to find the expensive requests.
dashboard:
  title: etcd
  variables:
    - { name: job, kind: query, query: 'label_values(etcd_server_has_leader, job)' }
  panels:
    - title: Members
      kind: line
      style: { draw: steps }
      queries:
        - expr: sum(etcd_server_has_leader{job="$job"})
          legend: with a leader
        - expr: count(etcd_server_has_leader{job="$job"})
          legend: responding
    - title: Leader changes
      kind: line
      style: { draw: bars }
      queries:
        - expr: increase(etcd_server_leader_changes_seen_total{job="$job"}[$__rate_interval])
          legend: "{{instance}}"
    - title: Largest database
      kind: line
      unit: bytes
      style: { fill: 20 }
      overrides: [{ name: quota, style: { fill: 0, dashed: true, color: gray } }]
      queries:
        - expr: max(etcd_mvcc_db_total_size_in_bytes{job="$job"})
          legend: size
        - expr: max(etcd_mvcc_db_total_size_in_use_in_bytes{job="$job"})
          legend: in use
        - expr: min(etcd_server_quota_backend_bytes{job="$job"})
          legend: quota
    - title: WAL fsync, 99th percentile
      kind: line
      unit: s
      legend: { values: [mean, max] }
      queries:
        - expr: >-
            histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="$job"}[$__rate_interval]))
          legend: "{{instance}}"
    - title: Operations per second
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: sum(rate(etcd_mvcc_range_total{job="$job"}[$__rate_interval]))
          legend: reads
        - expr: max(rate(etcd_mvcc_put_total{job="$job"}[$__rate_interval]))
          legend: writes
    - title: Pending proposals
      kind: line
      queries:
        - expr: etcd_server_proposals_pending{job="$job"}
          legend: "{{instance}}"
