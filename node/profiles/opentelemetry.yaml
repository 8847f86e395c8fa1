# For the Collector's span metrics and service graph connectors. A request is a span that enters the service.
name: opentelemetry
title: OpenTelemetry
match: [traces_span_metrics_calls_total]
limits:
  errors_percent: 5
  errors_critical_percent: 50
  latency_ms: 2000
resources:
  - kind: service
    by: [service_name]
    discover: >-
      group by (service_name) (traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)"})
    name: "{{ $labels.service_name }}"
    forget_after: 1h
    traces: "{{ $labels.service_name }}"
    calls:
      # A producer does not depend on the consumers of its messages.
      expr: sum by (client, server) (rate(traces_service_graph_request_total{connection_type!="messaging_system"}[5m]))
      from: [client]
      to: [server]
    metrics:
      requests_per_sec: >-
        sum by (service_name) (rate(traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)"}[3m]))
      # A feature gate of the connector renames the status label.
      errors_percent: >-
        100 * sum by (service_name) (
        rate(traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)",
        status_code="STATUS_CODE_ERROR"}[3m])
        or rate(traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)", otel_status_code="ERROR"}[3m])
        or 0 * traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)"})
        / sum by (service_name) (rate(traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)"}[3m]))
      # The histogram has either unit, and explicit or exponential buckets. No caller waits for a consumer's span.
      latency_p95_ms: >-
        histogram_quantile(0.95, sum by (service_name, le)
        (rate(traces_span_metrics_duration_milliseconds_bucket{span_kind="SPAN_KIND_SERVER"}[3m])
        or rate(traces_span_metrics_duration_milliseconds{span_kind="SPAN_KIND_SERVER"}[3m])))
        or 1000 * histogram_quantile(0.95, sum by (service_name, le)
        (rate(traces_span_metrics_duration_seconds_bucket{span_kind="SPAN_KIND_SERVER"}[3m])
        or rate(traces_span_metrics_duration_seconds{span_kind="SPAN_KIND_SERVER"}[3m])))
    rules:
      # A service that is down sends no spans, so only its callers show it, on an edge to a virtual node.
      - name: unreachable
        expr: >-
          label_replace(100 * (sum by (server)
          (increase(traces_service_graph_request_failed_total{connection_type="virtual_node", client!="user"}[3m])) >= 5)
          / sum by (server) (increase(traces_service_graph_request_total[3m])), "service_name", "$1", "server", "(.+)")
        critical: "> $errors_critical_percent"
        for: 2m
        optional: true
        subject: []
        # A service that nobody calls has no edge.
        if_present: true
        latest: >-
          label_replace(100 * sum by (server)
          (irate(traces_service_graph_request_failed_total{connection_type="virtual_node", client!="user"}[3m]))
          / sum by (server) (irate(traces_service_graph_request_total[3m])), "service_name", "$1", "server", "(.+)")
        reason: '{{ $value | printf "%.0f" }}% of the calls to it fail without a span from the service'
        remedy: Check that it runs, and read the error in its callers' traces.
      # A few errors are a large share of a quiet service's requests.
      - name: outage
        expr: &errors >-
          100 * (sum by (service_name) (
          increase(traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)",
          status_code="STATUS_CODE_ERROR"}[3m])
          or increase(traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)",
          otel_status_code="ERROR"}[3m])) >= 5)
          / sum by (service_name)
          (increase(traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)"}[3m]))
        critical: "> $errors_critical_percent"
        for: 2m
        optional: true
        latest: &latest-errors >-
          100 * sum by (service_name) (
          irate(traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)",
          status_code="STATUS_CODE_ERROR"}[3m])
          or irate(traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)",
          otel_status_code="ERROR"}[3m]))
          / sum by (service_name)
          (irate(traces_span_metrics_calls_total{span_kind=~"SPAN_KIND_(SERVER|CONSUMER)"}[3m]))
        explained_by: [unreachable]
        reason: '{{ $value | printf "%.0f" }}% of the requests fail'
        remedy: Check its latest deployment, its logs and its traces.
      # Waits longer than `outage`, so that a sudden failure pages once, as CRITICAL.
      - name: errors
        expr: *errors
        warning: "> $errors_percent"
        for: 5m
        optional: true
        latest: *latest-errors
        explained_by: [unreachable, outage]
        reason: '{{ $value | printf "%.0f" }}% of the requests fail'
        remedy: Check its latest deployment, its logs and its traces.
      # The percentile needs 20 requests.
      - name: latency
        expr: >-
          (histogram_quantile(0.95, sum by (service_name, le)
          (rate(traces_span_metrics_duration_milliseconds_bucket{span_kind="SPAN_KIND_SERVER"}[3m])
          or rate(traces_span_metrics_duration_milliseconds{span_kind="SPAN_KIND_SERVER"}[3m])))
          or 1000 * histogram_quantile(0.95, sum by (service_name, le)
          (rate(traces_span_metrics_duration_seconds_bucket{span_kind="SPAN_KIND_SERVER"}[3m])
          or rate(traces_span_metrics_duration_seconds{span_kind="SPAN_KIND_SERVER"}[3m]))))
          and sum by (service_name) (increase(traces_span_metrics_calls_total{span_kind="SPAN_KIND_SERVER"}[3m])) >= 20
        warning: "> $latency_ms"
        for: 10m
        optional: true
        input: >-
          group by (service_name) (traces_span_metrics_duration_milliseconds_bucket{le="+Inf"}
          or traces_span_metrics_duration_seconds_bucket{le="+Inf"}
          or traces_span_metrics_duration_milliseconds or traces_span_metrics_duration_seconds)
        reason: '5% of the requests take more than {{ $value | printf "%.0f" }} ms'
        remedy: Find the slow step in its traces.
dashboard:
  title: OpenTelemetry
  variables:
    - name: service_name
      kind: query
      query: label_values(traces_span_metrics_calls_total, service_name)
  panels:
    - title: Requests per second, top 10
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: >-
            topk(10, sum by (span_name) (rate(traces_span_metrics_calls_total{service_name="$service_name",
            span_kind=~"SPAN_KIND_(SERVER|CONSUMER)"}[$__rate_interval])))
          legend: "{{span_name}}"
    - title: Failed spans per second, top 10
      kind: line
      style: { stack: normal, fill: 40 }
      queries:
        - expr: >-
            topk(10, sum by (span_name) (rate(traces_span_metrics_calls_total{service_name="$service_name",
            status_code="STATUS_CODE_ERROR"}[$__rate_interval])
            or rate(traces_span_metrics_calls_total{service_name="$service_name",
            otel_status_code="ERROR"}[$__rate_interval])))
          legend: "{{span_name}}"
    - title: Response time, 95th percentile
      kind: line
      unit: ms
      queries:
        - expr: >-
            histogram_quantile(0.95, sum by (service_name, le)
            (rate(traces_span_metrics_duration_milliseconds_bucket{service_name="$service_name",
            span_kind="SPAN_KIND_SERVER"}[$__rate_interval])
            or rate(traces_span_metrics_duration_milliseconds{service_name="$service_name",
            span_kind="SPAN_KIND_SERVER"}[$__rate_interval]))) or 1000 * histogram_quantile(0.95, sum by (service_name,
            le) (rate(traces_span_metrics_duration_seconds_bucket{service_name="$service_name",
            span_kind="SPAN_KIND_SERVER"}[$__rate_interval])
            or rate(traces_span_metrics_duration_seconds{service_name="$service_name",
            span_kind="SPAN_KIND_SERVER"}[$__rate_interval])))
          legend: "{{service_name}}"
    - title: Calls per second
      kind: line
      queries:
        - expr: sum by (client) (rate(traces_service_graph_request_total{server="$service_name"}[$__rate_interval]))
          legend: "from {{client}}"
        - expr: sum by (server) (rate(traces_service_graph_request_total{client="$service_name"}[$__rate_interval]))
          legend: "to {{server}}"
