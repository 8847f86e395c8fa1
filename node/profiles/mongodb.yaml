# For Percona's mongodb_exporter.
name: mongodb
title: MongoDB
match: [mongodb_up]
limits:
  lag_seconds: 60
  connections_percent: 90
  queued_operations: 50
  # WiredTiger's eviction_dirty_trigger is 20, and holds the value near that.
  dirty_cache_percent: 19
resources:
  # The exporter of a stopped server no longer names its replica set, so the name comes from the last hour.
  - kind: replica-set
    type: DATABASE
    by: [job, rs_nm]
    discover: last_over_time(mongodb_rs_myState{rs_nm!=""}[1h]) and on (job, instance) mongodb_up
    name: "MongoDB replica set {{ $labels.rs_nm }}"
    metrics:
      # Each member's own view, so that scrape times do not matter. A configured delay is not lag.
      lag_seconds: >-
        max by (job, rs_nm, member_idx) (
        max by (job, instance) (mongodb_rs_members_optimeDate{member_state="PRIMARY"}) - on (job, instance) group_right
        mongodb_rs_members_optimeDate{member_state="SECONDARY"}) / 1000
        - max by (job, rs_nm, member_idx) (mongodb_rs_cfg_members_secondaryDelaySecs or 0 * mongodb_rs_members_state)
    rules:
      - name: no-primary
        expr: >-
          max by (job, rs_nm) (mongodb_rs_members_state == bool 1
          or 0 * last_over_time(mongodb_rs_myState{rs_nm!=""}[1h]) and on (job, instance) mongodb_up == 0)
        critical: "== 0"
        for: 1m
        reason: no primary is reachable
        remedy: Start a majority of the voting members, and check the network between them with `rs.status()`.
      # The member that most others miss is the one that is down.
      - name: member-down
        expr: sum by (job, rs_nm, member_idx) (1 - mongodb_rs_members_health)
        critical: "> 0"
        for: 1m
        subject: [member_idx]
        transient: ".*"
        explained_by: [no-primary]
        reason: "the member {{ $labels.member_idx }} is unreachable"
        remedy: Start it, or read its lastHeartbeatMessage in `rs.status()`.
      - name: member-stuck
        expr: >-
          group by (job, rs_nm, member_idx, member_state) (mongodb_rs_members_state{member_state=~"RECOVERING|ROLLBACK"})
        warning: "> 0"
        for: 10m
        optional: true
        subject: [member_idx]
        input: mongodb_rs_members_state
        transient: ".*"
        reason: "the member {{ $labels.member_idx }} stays in the state {{ $labels.member_state }}"
        remedy: Read its log. If it has fallen behind the start of the oplog, it needs a new initial sync.
      - name: lag
        metric: lag_seconds
        warning: "> $lag_seconds"
        for: 5m
        optional: true
        subject: [member_idx]
        input: mongodb_rs_members_state
        transient: ".*"
        reason: "the secondary {{ $labels.member_idx }} is {{ $value | humanizeDuration }} behind the primary"
        remedy: Check its disk and network, and look for a lock, such as a backup's fsyncLock, in `db.currentOp()`.
  - kind: server
    type: DATABASE
    discover: >-
      last_over_time(mongodb_rs_myState{rs_nm!=""}[1h]) and on (job, instance) mongodb_up
      or on (job, instance) mongodb_up
    name: "MongoDB {{ $labels.instance }}"
    labels: [rs_nm]
    depends_on: [replica-set]
    metrics:
      operations_per_sec: sum by (job, instance) (rate(mongodb_ss_opcounters[3m]))
      connections_percent: >-
        100 * sum by (job, instance) (mongodb_ss_connections{conn_type="current"})
        / sum by (job, instance) (mongodb_ss_connections{conn_type=~"current|available"})
    rules:
      # Waits longer than the replica set, which pages for its members.
      - name: down
        expr: mongodb_up
        critical: "== 0"
        for: 2m
        subject: []
        reason: the exporter cannot connect to the server
        remedy: Check that the server runs and accepts connections, and the exporter's URI and password.
      - name: connections
        metric: connections_percent
        warning: "> $connections_percent"
        for: 2m
        reason: '{{ $value | printf "%.0f" }}% of its connections are in use'
        remedy: Lower the clients' maxPoolSize, or raise net.maxIncomingConnections and LimitNOFILE.
      # mongos has neither locks nor a cache.
      - name: queue
        expr: mongodb_ss_globalLock_currentQueue{count_type="total"}
        warning: "> $queued_operations"
        for: 5m
        optional: true
        subject: []
        input: mongodb_ss_globalLock_currentQueue
        if_present: true
        reason: "{{ $value }} operations wait for a lock"
        remedy: Find the operation that holds it with `db.currentOp()`.
      - name: dirty-cache
        expr: 100 * mongodb_ss_wt_cache_tracked_dirty_bytes_in_the_cache / mongodb_ss_wt_cache_maximum_bytes_configured
        warning: "> $dirty_cache_percent"
        for: 10m
        optional: true
        subject: []
        input: mongodb_ss_wt_cache_tracked_dirty_bytes_in_the_cache
        if_present: true
        reason: '{{ $value | printf "%.0f" }}% of the WiredTiger cache is dirty, which throttles operations'
        remedy: Slow down bulk writes, end long transactions, or move the data to a faster disk.
dashboard:
  title: MongoDB
  variables:
    - name: job
      kind: query
      query: label_values(mongodb_up, job)
  panels:
    - title: Operations per second
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: sum by (legacy_op_type) (rate(mongodb_ss_opcounters{job="$job"}[$__rate_interval]))
          legend: "{{legacy_op_type}}"
    - title: Mean latency
      kind: line
      unit: ms
      legend: { values: [mean, max] }
      queries:
        - expr: >-
            rate(mongodb_ss_opLatencies_latency{job="$job", op_type=~"reads|writes"}[$__rate_interval]) /
            rate(mongodb_ss_opLatencies_ops{job="$job"}[$__rate_interval]) / 1000
          legend: "{{instance}} {{op_type}}"
    - title: Time behind the primary
      kind: line
      unit: ms
      queries:
        - expr: >-
            max by (member_idx) (max by (instance) (mongodb_rs_members_optimeDate{job="$job", member_state="PRIMARY"}) -
            on (instance) group_right mongodb_rs_members_optimeDate{job="$job", member_state="SECONDARY"})
          legend: "{{member_idx}}"
    - title: Connections
      kind: line
      queries:
        - expr: mongodb_ss_connections{job="$job", conn_type="current"}
          legend: "{{instance}}"
    - title: Operations that wait for a lock
      kind: line
      queries:
        - expr: mongodb_ss_globalLock_currentQueue{job="$job", count_type="total"}
          legend: "{{instance}}"
    - title: WiredTiger cache
      kind: line
      unit: bytes
      queries:
        - expr: mongodb_ss_wt_cache_bytes_currently_in_the_cache{job="$job"}
          legend: "{{instance}} used"
        - expr: mongodb_ss_wt_cache_tracked_dirty_bytes_in_the_cache{job="$job"}
          legend: "{{instance}} dirty"
