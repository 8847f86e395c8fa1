# nginx-prometheus-exporter, which reads ngx_http_stub_status_module. That module reports no status codes or latencies.
name: nginx
title: nginx
match: [nginx_up]
limits:
  dropped_percent: 1
  # A fifth of the default worker_connections, 512.
  slow_clients: 100
resources:
  - kind: server
    type: LOAD_BALANCER
    discover: nginx_up
    name: "nginx {{ $labels.instance }}"
    metrics:
      requests_per_sec: rate(nginx_http_requests_total[3m])
      connections: nginx_connections_active
      dropped_percent: 100 - 100 * rate(nginx_connections_handled[3m]) / rate(nginx_connections_accepted[3m])
    rules:
      # Without free connections, nginx drops those of the exporter too.
      - name: down
        expr: nginx_up
        critical: "== 0"
        for: 1m
        reason: nginx is stopped, hung or out of connections, or its status page has moved
        remedy: Check that it runs, search its error log for worker_connections, and try the --nginx.scrape-uri.
      # Drops come in bursts, which the long window joins into one alert. The counters differ by one while a worker
      # accepts a connection, and by more if one evaluation reads them from different scrapes.
      - name: dropped
        expr: >-
          100 * (increase(nginx_connections_accepted[10m]) - increase(nginx_connections_handled[10m]) >= 5)
          / increase(nginx_connections_accepted[10m])
        critical: "> $dropped_percent"
        for: 1m
        optional: true
        latest: >-
          100 * (idelta(nginx_connections_accepted[3m]) - idelta(nginx_connections_handled[3m]) > 1)
          / idelta(nginx_connections_accepted[3m])
        explained_by: [down]
        reason: 'nginx ran out of connections, and dropped {{ $value | printf "%.0f" }}% of the new ones in 10 minutes'
        remedy: Raise worker_connections and worker_rlimit_nofile, and look for a slow upstream that keeps them open.
      # A header usually arrives in one packet, so even on a busy server few of the connections are in this state.
      - name: slow-clients
        expr: nginx_connections_reading * (nginx_connections_reading > bool nginx_connections_active / 2)
        warning: "> $slow_clients"
        for: 3m
        reason: "{{ $value }} clients have not finished sending their request headers"
        remedy: Find their addresses with `ss -tn`, and block them or lower client_header_timeout.
dashboard:
  title: nginx
  variables:
    - { name: instance, kind: query, query: 'label_values(nginx_up, instance)' }
  panels:
    - title: Requests per second
      kind: line
      style: { fill: 20 }
      queries:
        - expr: rate(nginx_http_requests_total{instance="$instance"}[$__rate_interval])
          legend: requests
    - title: New connections per second
      kind: line
      queries:
        - expr: rate(nginx_connections_accepted{instance="$instance"}[$__rate_interval])
          legend: accepted
        - expr: rate(nginx_connections_handled{instance="$instance"}[$__rate_interval])
          legend: handled
    - title: Busy connections
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: nginx_connections_reading{instance="$instance"}
          legend: reading a request
        - expr: nginx_connections_writing{instance="$instance"}
          legend: responding
    - title: Idle connections
      kind: line
      queries:
        - expr: nginx_connections_waiting{instance="$instance"}
          legend: idle
