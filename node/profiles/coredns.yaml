name: coredns
title: CoreDNS
match: [coredns_build_info]
limits:
  errors_percent: 5
  errors_critical_percent: 50
  latency_ms: 500
resources:
  - kind: server
    serves_metrics: true
    discover: coredns_build_info
    name: "CoreDNS {{ $labels.instance }}"
    metrics:
      requests_per_sec: sum by (job, instance) (rate(coredns_dns_requests_total[3m]))
      # A response code has no series until it occurs.
      errors_percent: >-
        100 * sum by (job, instance) (rate(coredns_dns_responses_total{rcode="SERVFAIL"}[3m]) or 0 * coredns_build_info)
        / sum by (job, instance) (rate(coredns_dns_responses_total[3m]))
      latency_ms: >-
        1000 * sum by (job, instance) (rate(coredns_dns_request_duration_seconds_sum[3m]))
        / sum by (job, instance) (rate(coredns_dns_request_duration_seconds_count[3m]))
    rules:
      # Fires before `outage` and `latency`, which are its symptoms. CoreDNS 1.8 even counts these queries as NOERROR.
      - name: upstreams-down
        expr: rate(coredns_forward_healthcheck_broken_total[3m])
        critical: "> 0"
        for: 3m
        optional: true
        if_present: true
        latest: irate(coredns_forward_healthcheck_broken_total[3m])
        reason: no upstream server of a forwarded zone responds
        remedy: Query the servers of the Corefile's `forward` lines from this host, and check the firewall.
      - name: overloaded
        expr: rate(coredns_forward_max_concurrent_rejects_total[3m])
        warning: "> 0"
        for: 5m
        optional: true
        if_present: true
        latest: irate(coredns_forward_max_concurrent_rejects_total[3m])
        explained_by: [upstreams-down]
        reason: queries are rejected because `forward` has reached max_concurrent
        remedy: Look for a slow upstream or a client that floods the server, or raise max_concurrent.
      # NXDOMAIN is no error: search domains cause many. A few errors are a large share of a quiet zone's responses.
      - name: outage
        expr: &errors >-
          100 * (sum by (job, instance, zone) (increase(coredns_dns_responses_total{rcode="SERVFAIL"}[3m])) >= 5)
          / sum by (job, instance, zone) (increase(coredns_dns_responses_total[3m]))
        critical: "> $errors_critical_percent"
        for: 3m
        optional: true
        latest: &latest-errors >-
          100 * sum by (job, instance, zone) (irate(coredns_dns_responses_total{rcode="SERVFAIL"}[3m]))
          / sum by (job, instance, zone) (irate(coredns_dns_responses_total[3m]))
        explained_by: [upstreams-down]
        reason: '{{ $value | printf "%.0f" }}% of the responses for the zone "{{ $labels.zone }}" are SERVFAIL'
        remedy: Enable the plugins `errors` and `log` to see which names fail, and query the upstream for them.
      # Waits longer than `outage`, so that a sudden failure pages once, as CRITICAL.
      - name: errors
        expr: *errors
        warning: "> $errors_percent"
        for: 5m
        optional: true
        latest: *latest-errors
        explained_by: [upstreams-down, outage]
        reason: '{{ $value | printf "%.0f" }}% of the responses for the zone "{{ $labels.zone }}" are SERVFAIL'
        remedy: Enable the plugins `errors` and `log` to see which names fail, and query the upstream for them.
      - name: reload-failed
        expr: increase(coredns_reload_failed_total[15m])
        warning: "> 0"
        optional: true
        if_present: true
        reason: a changed Corefile was rejected in the last 15 minutes
        remedy: Fix the error that the log names. CoreDNS still runs the old file, but cannot start with the new one.
      - name: panics
        expr: increase(coredns_panics_total[15m])
        warning: "> 0"
        reason: a plugin has panicked in the last 15 minutes
        remedy: Find the plugin in the log, and upgrade CoreDNS.
      - name: latency
        metric: latency_ms
        warning: "> $latency_ms"
        for: 10m
        optional: true
        explained_by: [upstreams-down]
        reason: 'responses take {{ $value | printf "%.0f" }} ms on average'
        remedy: Check the upstream servers and the CPU limit, and enable the plugin `cache`.
dashboard:
  title: CoreDNS
  variables:
    - { name: instance, kind: query, query: 'label_values(coredns_build_info, instance)' }
  panels:
    - title: Queries per second
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: sum by (type) (rate(coredns_dns_requests_total{instance="$instance"}[$__rate_interval]))
          legend: "{{type}}"
    - title: Responses per second
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: sum by (rcode) (rate(coredns_dns_responses_total{instance="$instance"}[$__rate_interval]))
          legend: "{{rcode}}"
    - title: Response time, 99th percentile
      kind: line
      unit: s
      queries:
        - expr: >-
            histogram_quantile(0.99, sum by (le, zone)
            (rate(coredns_dns_request_duration_seconds_bucket{instance="$instance"}[$__rate_interval])))
          legend: "{{zone}}"
    - title: Failed health checks per second by upstream
      kind: line
      queries:
        - expr: >-
            rate(coredns_proxy_healthcheck_failures_total{instance="$instance"}[$__rate_interval]) or
            rate(coredns_forward_healthcheck_failures_total{instance="$instance"}[$__rate_interval])
          legend: "{{to}}"
