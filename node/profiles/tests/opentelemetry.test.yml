profile_files: [../opentelemetry.yaml]
evaluation_interval: 1m
tests:
  - name: only errors of incoming requests count, and only several
    interval: 1m
    input_series:
      - series: 'traces_span_metrics_calls_total{job="j", instance="a", service_name="web", span_kind="SPAN_KIND_SERVER", status_code="STATUS_CODE_UNSET"}'
        values: 0+60x15
      - series: 'traces_span_metrics_calls_total{job="j", instance="a", service_name="web", span_kind="SPAN_KIND_CLIENT", status_code="STATUS_CODE_ERROR"}'
        values: 0+60x15
      - series: 'traces_span_metrics_calls_total{job="j", instance="a", service_name="cart", span_kind="SPAN_KIND_SERVER", status_code="STATUS_CODE_UNSET"}'
        values: 0+90x15
      - series: 'traces_span_metrics_calls_total{job="j", instance="a", service_name="cart", span_kind="SPAN_KIND_SERVER", status_code="STATUS_CODE_ERROR"}'
        values: 0+10x15
      - series: 'traces_span_metrics_calls_total{job="j", instance="a", service_name="mail", span_kind="SPAN_KIND_CONSUMER", otel_status_code="ERROR"}'
        values: 0+60x15
      - series: 'traces_span_metrics_calls_total{job="j", instance="a", service_name="quiet", span_kind="SPAN_KIND_SERVER", status_code="STATUS_CODE_ERROR"}'
        values: 0+1x15
      - series: 'traces_service_graph_request_total{job="j", instance="a", client="web", server="cart"}'
        values: 0+60x15
      - series: 'traces_service_graph_request_total{job="j", instance="a", client="web", server="mail", connection_type="messaging_system"}'
        values: 0+60x15
    profile_test:
      - eval_time: 14m
        exp_resources:
          - { name: "web", status: HEALTHY, metrics: { requests_per_sec: 1, errors_percent: 0 } }
          - { name: "cart", status: WARNING, reason: "10% of the requests fail" }
          - { name: "mail", status: CRITICAL, reason: "100% of the requests fail" }
          - { name: "quiet", status: HEALTHY }
      - eval_time: 15m
        exp_resources:
          - { name: "web", status: HEALTHY, calls: ["opentelemetry:service:cart"] }
          - { name: "cart", status: WARNING }
          - { name: "mail", status: CRITICAL }
  - name: latency is read in either unit
    interval: 1m
    input_series:
      - series: 'traces_span_metrics_calls_total{job="j", instance="a", service_name="milliseconds", span_kind="SPAN_KIND_SERVER", status_code="STATUS_CODE_UNSET"}'
        values: 0+60x15
      - series: 'traces_span_metrics_duration_milliseconds_bucket{job="j", instance="a", service_name="milliseconds", span_kind="SPAN_KIND_SERVER", le="2000"}'
        values: 0x15
      - series: 'traces_span_metrics_duration_milliseconds_bucket{job="j", instance="a", service_name="milliseconds", span_kind="SPAN_KIND_SERVER", le="5000"}'
        values: 0+60x15
      - series: 'traces_span_metrics_duration_milliseconds_bucket{job="j", instance="a", service_name="milliseconds", span_kind="SPAN_KIND_SERVER", le="+Inf"}'
        values: 0+60x15
      - series: 'traces_span_metrics_calls_total{job="j", instance="a", service_name="seconds", span_kind="SPAN_KIND_SERVER", status_code="STATUS_CODE_UNSET"}'
        values: 0+60x15
      - series: 'traces_span_metrics_duration_seconds_bucket{job="j", instance="a", service_name="seconds", span_kind="SPAN_KIND_SERVER", le="2"}'
        values: 0x15
      - series: 'traces_span_metrics_duration_seconds_bucket{job="j", instance="a", service_name="seconds", span_kind="SPAN_KIND_SERVER", le="5"}'
        values: 0+60x15
      - series: 'traces_span_metrics_duration_seconds_bucket{job="j", instance="a", service_name="seconds", span_kind="SPAN_KIND_SERVER", le="+Inf"}'
        values: 0+60x15
    profile_test:
      - eval_time: 15m
        exp_resources:
          - { name: "milliseconds", status: WARNING, reason: "4850 ms" }
          - { name: "seconds", status: WARNING, reason: "4850 ms" }
  - name: its callers show that a service is down
    interval: 1m
    input_series:
      - series: 'traces_span_metrics_calls_total{job="j", instance="a", service_name="cart", span_kind="SPAN_KIND_SERVER", status_code="STATUS_CODE_UNSET"}'
        values: 60x10
      - series: 'traces_service_graph_request_total{job="j", instance="a", client="web", server="cart", connection_type="virtual_node"}'
        values: 0+60x10
      - series: 'traces_service_graph_request_failed_total{job="j", instance="a", client="web", server="cart", connection_type="virtual_node"}'
        values: 0+60x10
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "cart", status: CRITICAL, reason: "without a span" }
