profile_files: [../mongodb.yaml]
evaluation_interval: 1m
tests:
  - name: a secondary is delayed, lags, recovers for too long, and stops
    interval: 1m
    input_series:
      - { series: 'mongodb_up{job="j", instance="a"}', values: 1x40 }
      - { series: 'mongodb_ss_connections{job="j", instance="a", conn_type="current"}', values: 5x40 }
      - { series: 'mongodb_ss_connections{job="j", instance="a", conn_type="available"}', values: 95x40 }
      - { series: 'mongodb_rs_myState{job="j", instance="a", rs_nm="rs"}', values: 1x40 }
      - series: 'mongodb_rs_members_state{job="j", instance="a", rs_nm="rs", member_idx="m1", member_state="PRIMARY"}'
        values: 1x40
      - series: 'mongodb_rs_members_health{job="j", instance="a", rs_nm="rs", member_idx="m1", member_state="PRIMARY"}'
        values: 1x40
      - series: 'mongodb_rs_members_optimeDate{job="j", instance="a", rs_nm="rs", member_idx="m1", member_state="PRIMARY"}'
        values: 120000+60000x40
      - series: 'mongodb_rs_members_optimeDate{job="j", instance="a", rs_nm="rs", member_idx="m2", member_state="SECONDARY"}'
        values: 0+60000x19 stale
      - series: 'mongodb_rs_members_state{job="j", instance="a", rs_nm="rs", member_idx="m2", member_state="SECONDARY"}'
        values: 2x19 stale
      - series: 'mongodb_rs_cfg_members_secondaryDelaySecs{job="j", instance="a", rs_nm="rs", member_idx="m2"}'
        values: 120x9 stale
      - series: 'mongodb_rs_members_state{job="j", instance="a", rs_nm="rs", member_idx="m2", member_state="RECOVERING"}'
        values: _x20 3x14 stale
      - series: 'mongodb_rs_members_health{job="j", instance="a", rs_nm="rs", member_idx="m2", member_state="(not reachable/healthy)"}'
        values: _x35 0x5
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "MongoDB replica set rs", status: HEALTHY, metrics: { lag_seconds: 0 } }
      - eval_time: 19m
        exp_resources:
          - { name: "MongoDB replica set rs", status: WARNING, reason: "m2 is 2m 0s behind" }
      - eval_time: 34m
        exp_resources:
          - { name: "MongoDB replica set rs", status: WARNING, reason: "RECOVERING" }
      - eval_time: 40m
        exp_resources:
          - { name: "MongoDB replica set rs", status: CRITICAL, reason: "m2 is unreachable" }
  - name: a replica set outlasts the series of its last server
    interval: 1m
    input_series:
      - { series: 'mongodb_up{job="j", instance="a"}', values: 1x9 0x10 }
      - { series: 'mongodb_ss_connections{job="j", instance="a", conn_type="current"}', values: 5x9 stale }
      - { series: 'mongodb_ss_connections{job="j", instance="a", conn_type="available"}', values: 95x9 stale }
      - { series: 'mongodb_rs_myState{job="j", instance="a", rs_nm="rs"}', values: 1x9 stale }
      - series: 'mongodb_rs_members_state{job="j", instance="a", rs_nm="rs", member_idx="m1", member_state="PRIMARY"}'
        values: 1x9 stale
      - series: 'mongodb_rs_members_health{job="j", instance="a", rs_nm="rs", member_idx="m1", member_state="PRIMARY"}'
        values: 1x9 stale
    profile_test:
      - eval_time: 20m
        exp_resources:
          - { name: "MongoDB replica set rs", status: CRITICAL, reason: "no primary" }
          - { name: "MongoDB a", status: CRITICAL, reason: "cannot connect" }
  - name: a standalone server is overloaded
    interval: 1m
    input_series:
      - { series: 'mongodb_up{job="j", instance="a"}', values: 1x30 }
      - { series: 'mongodb_ss_connections{job="j", instance="a", conn_type="current"}', values: 95x30 }
      - { series: 'mongodb_ss_connections{job="j", instance="a", conn_type="available"}', values: 5x4 905x25 }
      - series: 'mongodb_ss_globalLock_currentQueue{job="j", instance="a", count_type="total"}'
        values: 0x4 80x9 0x15
      - { series: 'mongodb_ss_wt_cache_tracked_dirty_bytes_in_the_cache{job="j", instance="a"}', values: 5x14 20x15 }
      - { series: 'mongodb_ss_wt_cache_maximum_bytes_configured{job="j", instance="a"}', values: 100x30 }
    profile_test:
      - eval_time: 4m
        exp_resources:
          - { name: "MongoDB a", status: WARNING, reason: "95% of its connections" }
      - eval_time: 14m
        exp_resources:
          - { name: "MongoDB a", status: WARNING, reason: "80 operations" }
      - eval_time: 30m
        exp_resources:
          - { name: "MongoDB a", status: WARNING, reason: "dirty" }
  - name: an exporter without its collector is not healthy
    interval: 1m
    input_series:
      - { series: 'mongodb_up{job="j", instance="a"}', values: 1x10 }
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "MongoDB a", status: UNKNOWN, reason: "mongodb_ss_connections" }
