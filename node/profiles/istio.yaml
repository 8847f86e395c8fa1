name: istio
title: Istio
match: [istio_build, istio_requests_total]
limits:
  errors_percent: 5
  errors_critical_percent: 50
  latency_ms: 2000
  certificate_days: 14
  certificate_critical_days: 3
resources:
  - kind: control-plane
    by: [job]
    discover: group by (job) (istio_build{component="pilot"})
    name: "istiod ({{ $labels.job }})"
    metrics:
      proxies: sum by (job) (pilot_xds)
      # Without an intermediate certificate, the chain's series is absent or 0.
      certificate_expiry_days: >-
        (min by (job) (0 != citadel_server_cert_chain_expiry_timestamp < citadel_server_root_cert_expiry_timestamp
        or citadel_server_root_cert_expiry_timestamp != 0) - time()) / 86400
    rules:
      - name: certificate
        metric: certificate_expiry_days
        warning: "< $certificate_days"
        critical: "< $certificate_critical_days"
        for: 5m
        optional: true
        input: citadel_server_root_cert_expiry_timestamp
        reason: >-
          the mesh's CA certificate
          {{ if gt $value 0.0 }}expires in {{ $value | printf "%.0f" }} days{{ else }}has expired{{ end }}
        remedy: Rotate the root or intermediate certificate, because mutual TLS fails without it.
      - name: config-rejected
        expr: sum by (job) (increase(pilot_total_xds_rejects[15m]))
        warning: "> 0"
        for: 5m
        optional: true
        if_present: true
        reason: proxies have rejected their configuration in the last 15 minutes
        remedy: Run `istioctl proxy-status` and `istioctl analyze -A`, and review the latest EnvoyFilter.
  # Services, not workloads: if no pod is ready, the callers still report the service, but the workload is "unknown".
  # Both ends report a request, so the expressions keep `reporter` apart, and the higher value counts.
  - kind: service
    by: [job, destination_service_namespace, destination_service_name]
    discover: >-
      group by (job, destination_service_namespace, destination_service_name)
      (istio_requests_total{destination_service_namespace!="unknown",
      destination_service_name!~"unknown|BlackHoleCluster|.*PassthroughCluster.*"})
    name: "{{ $labels.destination_service_namespace }}/{{ $labels.destination_service_name }} ({{ $labels.job }})"
    forget_after: 1h
    traces: "{{ $labels.destination_service_name }}.{{ $labels.destination_service_namespace }}"
    calls:
      expr: >-
        sum by (job, source_workload_namespace, source_canonical_service, destination_service_namespace,
        destination_service_name) (rate(istio_requests_total[5m]))
      from: [job, source_workload_namespace, source_canonical_service]
      to: [job, destination_service_namespace, destination_service_name]
    metrics:
      requests_per_sec: >-
        sum by (job, destination_service_namespace, destination_service_name, reporter) (rate(istio_requests_total[3m]))
      # gRPC fails with HTTP status 200. These are the gRPC codes that blame the server.
      errors_percent: >-
        100 * sum by (job, destination_service_namespace, destination_service_name, reporter)
        (rate(istio_requests_total{response_code=~"5.."}[3m])
        or rate(istio_requests_total{grpc_response_status=~"2|4|12|13|14|15"}[3m]) or 0 * istio_requests_total)
        / sum by (job, destination_service_namespace, destination_service_name, reporter)
        (rate(istio_requests_total[3m]))
      latency_p95_ms: >-
        histogram_quantile(0.95, sum by (job, destination_service_namespace, destination_service_name, reporter, le)
        (rate(istio_request_duration_milliseconds_bucket[3m])))
    rules:
      # Envoy's response flag UH means "no healthy upstream".
      - name: no-endpoints
        expr: >-
          100 * (sum by (job, destination_service_namespace, destination_service_name, reporter)
          (increase(istio_requests_total{response_flags=~".*UH.*"}[3m])) >= 5)
          / sum by (job, destination_service_namespace, destination_service_name, reporter)
          (increase(istio_requests_total[3m]))
        critical: "> $errors_percent"
        for: 2m
        optional: true
        subject: []
        latest: >-
          100 * sum by (job, destination_service_namespace, destination_service_name, reporter)
          (irate(istio_requests_total{response_flags=~".*UH.*"}[3m]))
          / sum by (job, destination_service_namespace, destination_service_name, reporter)
          (irate(istio_requests_total[3m]))
        reason: '{{ $value | printf "%.0f" }}% of the requests find no healthy endpoint'
        remedy: Check that its pods are ready, and that they match the subsets of its DestinationRule.
      # A few errors are a large share of a quiet service's requests. Status 0 means that the caller gave up: some
      # always do, but most do only if the service hangs.
      - name: outage
        expr: >-
          100 * (sum by (job, destination_service_namespace, destination_service_name, reporter)
          (increase(istio_requests_total{response_code=~"5..|0"}[3m])
          or increase(istio_requests_total{grpc_response_status=~"2|4|12|13|14|15"}[3m])) >= 5)
          / sum by (job, destination_service_namespace, destination_service_name, reporter)
          (increase(istio_requests_total[3m]))
        critical: "> $errors_critical_percent"
        for: 2m
        optional: true
        subject: []
        latest: >-
          100 * sum by (job, destination_service_namespace, destination_service_name, reporter)
          (irate(istio_requests_total{response_code=~"5..|0"}[3m])
          or irate(istio_requests_total{grpc_response_status=~"2|4|12|13|14|15"}[3m]))
          / sum by (job, destination_service_namespace, destination_service_name, reporter)
          (irate(istio_requests_total[3m]))
        explained_by: [no-endpoints]
        reason: '{{ $value | printf "%.0f" }}% of the requests fail'
        remedy: Check its latest deployment, its logs and its traces. A response flag points to the mesh or network.
      # Waits longer than `outage`, so that a sudden failure pages once, as CRITICAL.
      - name: errors
        expr: >-
          100 * (sum by (job, destination_service_namespace, destination_service_name, reporter)
          (increase(istio_requests_total{response_code=~"5.."}[3m])
          or increase(istio_requests_total{grpc_response_status=~"2|4|12|13|14|15"}[3m])) >= 5)
          / sum by (job, destination_service_namespace, destination_service_name, reporter)
          (increase(istio_requests_total[3m]))
        warning: "> $errors_percent"
        for: 5m
        optional: true
        subject: []
        latest: >-
          100 * sum by (job, destination_service_namespace, destination_service_name, reporter)
          (irate(istio_requests_total{response_code=~"5.."}[3m])
          or irate(istio_requests_total{grpc_response_status=~"2|4|12|13|14|15"}[3m]))
          / sum by (job, destination_service_namespace, destination_service_name, reporter)
          (irate(istio_requests_total[3m]))
        explained_by: [no-endpoints, outage]
        reason: '{{ $value | printf "%.0f" }}% of the requests fail'
        remedy: Check its latest deployment, its logs and its traces. A response flag points to the mesh or network.
      # The duration of a WebSocket or gRPC stream is no latency. The percentile needs 20 requests.
      - name: latency
        expr: >-
          histogram_quantile(0.95, sum by (job, destination_service_namespace, destination_service_name, reporter, le)
          (rate(istio_request_duration_milliseconds_bucket{request_protocol="http", response_code!="101"}[3m])))
          and sum by (job, destination_service_namespace, destination_service_name, reporter)
          (increase(istio_requests_total{request_protocol="http"}[3m])) >= 20
        warning: "> $latency_ms"
        for: 10m
        optional: true
        subject: []
        reason: '5% of the requests take more than {{ $value | printf "%.0f" }} ms'
        remedy: Find the slow step in its traces, and check whether its pods reach their CPU limit.
dashboard:
  title: Istio
  variables:
    - { name: job, kind: query, query: 'label_values(istio_requests_total, job)' }
    - name: destination_service_namespace
      kind: query
      query: label_values(istio_requests_total, destination_service_namespace)
    - name: destination_service_name
      kind: query
      query: >-
        label_values(istio_requests_total{destination_service_namespace="$destination_service_namespace"},
        destination_service_name)
  panels:
    - title: Requests per second by status
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: >-
            max without (reporter) (sum by (reporter, response_code, grpc_response_status)
            (rate(istio_requests_total{job="$job", destination_service_namespace="$destination_service_namespace",
            destination_service_name="$destination_service_name"}[$__rate_interval])))
          legend: "{{response_code}} {{grpc_response_status}}"
    - title: Response time, 95th percentile
      kind: line
      unit: ms
      queries:
        - expr: >-
            histogram_quantile(0.95, sum by (le, reporter) (rate(istio_request_duration_milliseconds_bucket{job="$job",
            destination_service_namespace="$destination_service_namespace",
            destination_service_name="$destination_service_name"}[$__rate_interval])))
          legend: "at the {{reporter}}"
    - title: Requests per second by caller
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: >-
            max without (reporter) (sum by (reporter, source_workload) (rate(istio_requests_total{job="$job",
            destination_service_namespace="$destination_service_namespace",
            destination_service_name="$destination_service_name"}[$__rate_interval])))
          legend: "{{source_workload}}"
    - title: Envoy's response flags per second
      kind: line
      queries:
        - expr: >-
            sum by (reporter, response_flags) (rate(istio_requests_total{job="$job",
            destination_service_namespace="$destination_service_namespace",
            destination_service_name="$destination_service_name", response_flags!="-"}[$__rate_interval]))
          legend: "{{response_flags}} at the {{reporter}}"
