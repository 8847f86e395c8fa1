# HAProxy's built-in exporter, from 2.4, which added the label `state`.
name: haproxy
title: HAProxy
match: [haproxy_process_max_connections]
limits:
  connections_percent: 90
  errors_percent: 5
  errors_critical_percent: 50
  queued_requests: 10
resources:
  - kind: server
    type: LOAD_BALANCER
    serves_metrics: true
    discover: haproxy_process_max_connections
    name: "HAProxy {{ $labels.instance }}"
    metrics:
      requests_per_sec: sum by (job, instance) (rate(haproxy_frontend_http_requests_total[3m]))
      connections_percent: 100 * haproxy_process_current_connections / haproxy_process_max_connections
    rules:
      - name: connections
        metric: connections_percent
        warning: "> $connections_percent"
        for: 2m
        reason: '{{ $value | printf "%.0f" }}% of the global maxconn is in use'
        remedy: Raise maxconn or shorten the client timeouts, because new clients wait at the limit.
      - name: frontend-connections
        expr: 100 * haproxy_frontend_current_sessions / (haproxy_frontend_limit_sessions > 0)
        warning: "> $connections_percent"
        critical: ">= 100"
        for: 2m
        optional: true
        subject: [proxy]
        input: haproxy_frontend_current_sessions
        transient: ".*"
        reason: 'frontend {{ $labels.proxy }} uses {{ $value | printf "%.0f" }}% of its maxconn'
        remedy: Raise its maxconn or shorten the client timeouts, because new clients wait at the limit.
  - kind: backend
    by: [job, instance, proxy]
    discover: haproxy_backend_active_servers
    name: "Backend {{ $labels.proxy }} on {{ $labels.instance }}"
    depends_on: [server]
    forget_after: 0s
    metrics:
      active_servers: haproxy_backend_active_servers
      requests_per_sec: rate(haproxy_backend_sessions_total[3m])
      errors_percent: >-
        100 * rate(haproxy_backend_http_responses_total{code="5xx"}[3m])
        / ignoring (code) rate(haproxy_backend_http_requests_total[3m])
      latency_ms: 1000 * haproxy_backend_response_time_average_seconds
    rules:
      # A backend whose servers are all in maintenance is DOWN too, which matters only if it gets requests.
      - name: backend-down
        expr: >-
          haproxy_backend_status{state="DOWN"} and on (job, instance, proxy)
          (haproxy_server_status{state="DOWN"} == 1 or rate(haproxy_backend_connection_errors_total[3m]) > 0)
          or 0 * haproxy_backend_status{state="DOWN"}
        critical: "== 1"
        for: 30s
        subject: []
        latest: >-
          haproxy_backend_status{state="DOWN"} and on (job, instance, proxy)
          (haproxy_server_status{state="DOWN"} == 1 or irate(haproxy_backend_connection_errors_total[3m]) > 0)
        reason: no server is available
        remedy: Start the servers, or end their maintenance. HAProxy's log says why each health check failed.
      # Long enough for a restart during a rolling deployment.
      - name: server-down
        expr: haproxy_server_status{state="DOWN"}
        warning: "== 1"
        for: 2m
        optional: true
        subject: [server]
        input: haproxy_server_status{state="DOWN"}
        # A backend may have no servers, and discovery adds and removes them.
        if_present: true
        transient: ".*"
        explained_by: [backend-down]
        reason: "server {{ $labels.server }} is down"
        remedy: HAProxy's log says why its health check failed. For planned work, set its state to maint.
      # A few errors are a large share of a quiet backend's responses.
      - name: outage
        expr: &errors >-
          100 * (increase(haproxy_backend_http_responses_total{code="5xx"}[3m]) >= 5)
          / ignoring (code) increase(haproxy_backend_http_requests_total[3m])
        critical: "> $errors_critical_percent"
        for: 2m
        optional: true
        # A TCP backend has no responses.
        if_present: true
        subject: []
        latest: &latest-errors >-
          100 * irate(haproxy_backend_http_responses_total{code="5xx"}[3m])
          / ignoring (code) irate(haproxy_backend_http_requests_total[3m])
        explained_by: [backend-down]
        reason: '{{ $value | printf "%.0f" }}% of the responses are 5xx'
        remedy: Read the servers' logs. For 502, 503 and 504, read the termination state in HAProxy's log.
      # Waits longer than `outage`, so that a sudden failure pages once, as CRITICAL.
      - name: errors
        expr: *errors
        warning: "> $errors_percent"
        for: 5m
        optional: true
        if_present: true
        subject: []
        latest: *latest-errors
        explained_by: [backend-down, outage]
        reason: '{{ $value | printf "%.0f" }}% of the responses are 5xx'
        remedy: Read the servers' logs. For 502, 503 and 504, read the termination state in HAProxy's log.
      - name: queue
        expr: haproxy_backend_current_queue
        warning: "> $queued_requests"
        for: 3m
        explained_by: [backend-down]
        reason: "{{ $value }} requests wait for a free server"
        remedy: Find out why the servers are slow, add servers, or raise their maxconn.
dashboard:
  title: HAProxy
  variables:
    - { name: instance, kind: query, query: 'label_values(haproxy_process_max_connections, instance)' }
  panels:
    - title: Responses per second
      kind: line
      style: { stack: normal, fill: 40 }
      overrides:
        - { name: 2xx, style: { color: green } }
        - { name: 4xx, style: { color: yellow } }
        - { name: 5xx, style: { color: red } }
      queries:
        - expr: sum by (code) (rate(haproxy_frontend_http_responses_total{instance="$instance"}[$__rate_interval]))
          legend: "{{code}}"
    - title: Connections by frontend
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: haproxy_frontend_current_sessions{instance="$instance"}
          legend: "{{proxy}}"
    - title: Available servers by backend
      kind: line
      style: { draw: steps }
      queries:
        - expr: haproxy_backend_active_servers{instance="$instance"}
          legend: "{{proxy}}"
    - title: 5xx responses per second by backend
      kind: line
      queries:
        - expr: rate(haproxy_backend_http_responses_total{instance="$instance", code="5xx"}[$__rate_interval])
          legend: "{{proxy}}"
    - title: Mean response time by backend
      kind: line
      unit: s
      queries:
        - expr: haproxy_backend_response_time_average_seconds{instance="$instance"}
          legend: "{{proxy}}"
    - title: Queued requests by backend
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: haproxy_backend_current_queue{instance="$instance"}
          legend: "{{proxy}}"
