profile_files: [../haproxy.yaml]
evaluation_interval: 1m
tests:
  - name: a backend in maintenance is healthy until it gets requests
    interval: 1m
    input_series:
      - { series: 'haproxy_process_max_connections{job="j", instance="a"}', values: 100x40 }
      - { series: 'haproxy_process_current_connections{job="j", instance="a"}', values: 10x40 }
      - { series: 'haproxy_backend_active_servers{job="j", instance="a", proxy="shop"}', values: 0x40 }
      - { series: 'haproxy_backend_status{job="j", instance="a", proxy="shop", state="DOWN"}', values: 1x40 }
      - { series: 'haproxy_backend_current_queue{job="j", instance="a", proxy="shop"}', values: 0x40 }
      - { series: 'haproxy_backend_connection_errors_total{job="j", instance="a", proxy="shop"}', values: 0x10 1+1x9 }
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "Backend shop on a", status: HEALTHY }
      - eval_time: 15m
        exp_resources:
          - { name: "Backend shop on a", status: CRITICAL, reason: "no server is available" }
  - name: servers fail one after the other, and the backend is removed
    interval: 1m
    input_series:
      - { series: 'haproxy_process_max_connections{job="j", instance="a"}', values: 100x40 }
      - { series: 'haproxy_process_current_connections{job="j", instance="a"}', values: 10x40 }
      - { series: 'haproxy_backend_active_servers{job="j", instance="a", proxy="shop"}', values: 2x4 1x4 0x4 2x4 stale }
      - series: 'haproxy_backend_status{job="j", instance="a", proxy="shop", state="DOWN"}'
        values: 0x9 1x4 0x4 stale
      - { series: 'haproxy_backend_current_queue{job="j", instance="a", proxy="shop"}', values: 0x40 }
      - series: 'haproxy_server_status{job="j", instance="a", proxy="shop", server="web1", state="DOWN"}'
        values: 0x4 1x9 0x4 stale
    profile_test:
      - eval_time: 6m
        exp_resources:
          - { name: "Backend shop on a", status: HEALTHY }
      - eval_time: 9m
        exp_resources:
          - { name: "Backend shop on a", status: WARNING, reason: "web1 is down" }
      - eval_time: 14m
        exp_resources:
          - { name: "Backend shop on a", status: CRITICAL, reason: "no server is available" }
      - eval_time: 19m
        exp_resources:
          - { name: "Backend shop on a", status: HEALTHY }
      - eval_time: 30m
        exp_resources:
          - { name: "Backend shop on a", status: ABSENT }
  - name: a few errors are healthy, but many errors and overload are not
    interval: 1m
    input_series:
      - { series: 'haproxy_process_max_connections{job="j", instance="a"}', values: 100x40 }
      - { series: 'haproxy_process_current_connections{job="j", instance="a"}', values: 10x29 95x4 10x5 }
      - { series: 'haproxy_backend_active_servers{job="j", instance="a", proxy="shop"}', values: 2x40 }
      - { series: 'haproxy_backend_status{job="j", instance="a", proxy="shop", state="DOWN"}', values: 0x40 }
      - { series: 'haproxy_backend_current_queue{job="j", instance="a", proxy="shop"}', values: 0x24 40x4 0x10 }
      - series: 'haproxy_backend_http_requests_total{job="j", instance="a", proxy="shop"}'
        values: 0+2x10 120+100x29
      - series: 'haproxy_backend_http_responses_total{job="j", instance="a", proxy="shop", code="5xx"}'
        values: 0+1x10 30+20x9 210x19
      - { series: 'haproxy_frontend_current_sessions{job="j", instance="a", proxy="web"}', values: 1x34 10x5 }
      - { series: 'haproxy_frontend_limit_sessions{job="j", instance="a", proxy="web"}', values: 10x40 }
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "Backend shop on a", status: HEALTHY }
      - eval_time: 20m
        exp_resources:
          - { name: "Backend shop on a", status: WARNING, reason: "20% of the responses are 5xx" }
      - eval_time: 29m
        exp_resources:
          - { name: "Backend shop on a", status: WARNING, reason: "40 requests wait" }
      - eval_time: 34m
        exp_resources:
          - { name: "HAProxy a", status: WARNING, reason: "95% of the global maxconn" }
      - eval_time: 40m
        exp_resources:
          - { name: "HAProxy a", status: CRITICAL, reason: "frontend web uses 100%" }
