# Linkerd's proxies. The scrape job adds the labels of the workload, as that of Linkerd Viz does.
name: linkerd
title: Linkerd
# Older proxies have the second name. Names such as response_total are too common to identify Linkerd.
match: [control_identity_cert_expiration_timestamp_seconds, identity_cert_expiration_timestamp_seconds]
limits:
  errors_percent: 5
  errors_critical_percent: 50
  latency_ms: 2000
  undelivered_per_sec: 0.1
  # By default, a certificate lasts 24 hours, and is renewed with about 7 hours left.
  certificate_hours: 4
  certificate_critical_hours: 1
resources:
  # An expiring issuer affects every proxy, so it alerts here, once.
  - kind: mesh
    by: [job]
    discover: count by (job) (proxy_build_info)
    name: "Linkerd ({{ $labels.job }})"
    metrics:
      proxies: count by (job) (proxy_build_info)
    rules:
      # A proxy that is starting reports 0.
      - name: certificate
        expr: >-
          (((control_identity_cert_expiration_timestamp_seconds or identity_cert_expiration_timestamp_seconds) > 0)
          - time()) / 3600
        warning: "< $certificate_hours"
        critical: "< $certificate_critical_hours"
        for: 5m
        subject: [instance]
        transient: ".*"
        reason: >-
          the certificate of the proxy {{ or $labels.pod $labels.instance }}
          {{ if gt $value 0.0 }}expires in {{ $value | printf "%.1f" }} hours{{ else }}has expired{{ end }}
        remedy: Run `linkerd check --proxy`. Rotate the issuer certificate if it expires, or repair linkerd-identity.
  # A proxy deletes idle series, so they cannot list the workloads. Probes and scrapes (port 4191) would dilute the
  # errors.
  - kind: service
    by: [job, namespace, deployment, statefulset, daemonset]
    discover: >-
      group by (job, namespace, deployment, statefulset, daemonset)
      (proxy_build_info unless proxy_build_info{deployment="", statefulset="", daemonset=""})
    name: >-
      {{ $labels.namespace }}/{{ or $labels.deployment $labels.statefulset $labels.daemonset }} ({{ $labels.job }})
    forget_after: 1h
    traces: "{{ or $labels.deployment $labels.statefulset $labels.daemonset }}"
    calls:
      expr: >-
        sum by (job, namespace, deployment, statefulset, daemonset,
        dst_namespace, dst_deployment, dst_statefulset, dst_daemonset)
        (rate(response_total{direction="outbound", dst_namespace!=""}[5m]))
      from: [job, namespace, deployment, statefulset, daemonset]
      to: [job, dst_namespace, dst_deployment, dst_statefulset, dst_daemonset]
    metrics:
      requests_per_sec: >-
        sum by (job, namespace, deployment, statefulset, daemonset)
        (rate(response_total{direction="inbound", route_name!="probe", target_addr!~".*:4191"}[3m]))
      errors_percent: >-
        100 * sum by (job, namespace, deployment, statefulset, daemonset)
        (rate(response_total{direction="inbound", route_name!="probe", target_addr!~".*:4191",
        classification="failure"}[3m]) or 0 * proxy_build_info)
        / sum by (job, namespace, deployment, statefulset, daemonset)
        (rate(response_total{direction="inbound", route_name!="probe", target_addr!~".*:4191"}[3m]))
      latency_p95_ms: >-
        histogram_quantile(0.95, sum by (job, namespace, deployment, statefulset, daemonset, le)
        (rate(response_latency_ms_bucket{direction="inbound", route_name!="probe", target_addr!~".*:4191"}[3m])))
    rules:
      # A few errors are a large share of a quiet service's requests.
      - name: outage
        expr: &errors >-
          100 * (sum by (job, namespace, deployment, statefulset, daemonset)
          (increase(response_total{direction="inbound", route_name!="probe", target_addr!~".*:4191",
          classification="failure"}[3m])) >= 5)
          / sum by (job, namespace, deployment, statefulset, daemonset)
          (increase(response_total{direction="inbound", route_name!="probe", target_addr!~".*:4191"}[3m]))
        critical: "> $errors_critical_percent"
        for: 2m
        optional: true
        # A proxy has no series while it is idle.
        if_present: true
        latest: &latest-errors >-
          100 * sum by (job, namespace, deployment, statefulset, daemonset)
          (irate(response_total{direction="inbound", route_name!="probe", target_addr!~".*:4191",
          classification="failure"}[3m]))
          / sum by (job, namespace, deployment, statefulset, daemonset)
          (irate(response_total{direction="inbound", route_name!="probe", target_addr!~".*:4191"}[3m]))
        reason: '{{ $value | printf "%.0f" }}% of the requests fail'
        remedy: Check its latest deployment and its logs, or watch the requests with `linkerd viz tap`.
      # Waits longer than `outage`, so that a sudden failure pages once, as CRITICAL.
      - name: errors
        expr: *errors
        warning: "> $errors_percent"
        for: 5m
        optional: true
        if_present: true
        latest: *latest-errors
        explained_by: [outage]
        reason: '{{ $value | printf "%.0f" }}% of the requests fail'
        remedy: Check its latest deployment and its logs, or watch the requests with `linkerd viz tap`.
      # A service without ready pods receives nothing, so only its callers see the failure.
      - name: undelivered
        expr: sum by (job, namespace, deployment, statefulset, daemonset, error) (rate(outbound_http_errors_total[3m]))
        warning: "> $undelivered_per_sec"
        for: 5m
        optional: true
        if_present: true
        subject: []
        latest: >-
          sum by (job, namespace, deployment, statefulset, daemonset, error) (irate(outbound_http_errors_total[3m]))
        reason: 'its proxies cannot deliver {{ $value | printf "%.1f" }} requests per second ({{ $labels.error }})'
        remedy: Find the destination in the log of the linkerd-proxy container, and check that it has ready pods.
      # The percentile needs 20 requests.
      - name: latency
        expr: >-
          histogram_quantile(0.95, sum by (job, namespace, deployment, statefulset, daemonset, le)
          (rate(response_latency_ms_bucket{direction="inbound", route_name!="probe", target_addr!~".*:4191"}[3m])))
          and sum by (job, namespace, deployment, statefulset, daemonset)
          (increase(response_total{direction="inbound", route_name!="probe", target_addr!~".*:4191"}[3m])) >= 20
        warning: "> $latency_ms"
        for: 10m
        optional: true
        if_present: true
        reason: '5% of the requests take more than {{ $value | printf "%.0f" }} ms'
        remedy: Find the slow step in its traces, and check whether its pods reach their CPU limit.
dashboard:
  title: Linkerd
  variables:
    - { name: job, kind: query, query: 'label_values(proxy_build_info, job)' }
    - { name: namespace, kind: query, query: 'label_values(proxy_build_info, namespace)' }
  panels:
    - title: Requests per second
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: >-
            sum by (deployment, statefulset, daemonset) (rate(response_total{job="$job", namespace="$namespace",
            direction="inbound", route_name!="probe", target_addr!~".*:4191"}[$__rate_interval]))
          legend: "{{deployment}}{{statefulset}}{{daemonset}}"
    - title: Failures per second
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: >-
            sum by (deployment, statefulset, daemonset) (rate(response_total{job="$job", namespace="$namespace",
            direction="inbound", route_name!="probe", target_addr!~".*:4191",
            classification="failure"}[$__rate_interval]))
          legend: "{{deployment}}{{statefulset}}{{daemonset}}"
    - title: Response time, 95th percentile
      kind: line
      unit: ms
      queries:
        - expr: >-
            histogram_quantile(0.95, sum by (le, deployment, statefulset, daemonset)
            (rate(response_latency_ms_bucket{job="$job", namespace="$namespace", direction="inbound",
            route_name!="probe", target_addr!~".*:4191"}[$__rate_interval])))
          legend: "{{deployment}}{{statefulset}}{{daemonset}}"
    - title: Undelivered outbound requests per second
      kind: line
      queries:
        - expr: >-
            sum by (deployment, statefulset, daemonset, error) (rate(outbound_http_errors_total{job="$job",
            namespace="$namespace"}[$__rate_interval]))
          legend: "{{deployment}}{{statefulset}}{{daemonset}}: {{error}}"
