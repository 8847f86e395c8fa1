profile_files: [../linkerd.yaml]
evaluation_interval: 1m
tests:
  - name: an idle workload is healthy, and calls suggest a dependency
    interval: 1m
    input_series:
      - { series: 'proxy_build_info{job="j", instance="a", namespace="shop", deployment="cart"}', values: 1x40 }
      - series: 'control_identity_cert_expiration_timestamp_seconds{job="j", instance="a", namespace="shop",
          deployment="cart"}'
        values: 86400x40
      - { series: 'proxy_build_info{job="j", namespace="shop", instance="b", deployment="web"}', values: 1x40 }
      - series: 'identity_cert_expiration_timestamp_seconds{job="j", namespace="shop", instance="b", deployment="web"}'
        values: 86400x40
      - series: 'response_total{job="j", instance="a", namespace="shop", deployment="cart", direction="outbound",
          dst_namespace="shop", dst_deployment="web"}'
        values: 0+60x40
      - series: 'response_total{job="j", instance="a", namespace="shop", deployment="cart", direction="inbound",
          classification="success"}'
        values: 0+600x40
    profile_test:
      - eval_time: 10m
        exp_resources:
          - name: "shop/cart (j)"
            status: HEALTHY
            metrics: { requests_per_sec: 10, errors_percent: 0 }
            calls: ["linkerd:service:j:shop:web::"]
          - { name: "shop/web (j)", status: HEALTHY }
  - name: probes and scrapes do not hide errors
    interval: 1m
    input_series:
      - { series: 'proxy_build_info{job="j", instance="a", namespace="shop", deployment="cart"}', values: 1x40 }
      - series: 'control_identity_cert_expiration_timestamp_seconds{job="j", instance="a", namespace="shop",
          deployment="cart"}'
        values: 86400x40
      - series: 'response_total{job="j", instance="a", namespace="shop", deployment="cart", direction="inbound",
          classification="success", route_name="probe"}'
        values: 0+600x40
      - series: 'response_total{job="j", instance="a", namespace="shop", deployment="cart", direction="inbound",
          classification="success", target_addr="0.0.0.0:4191"}'
        values: 0+600x40
      - series: 'response_total{job="j", instance="a", namespace="shop", deployment="cart", direction="inbound",
          classification="failure"}'
        values: 0+10x40
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "shop/cart (j)", status: CRITICAL, reason: "100% of the requests fail" }
  - name: undelivered and slow requests
    interval: 1m
    input_series:
      - { series: 'proxy_build_info{job="j", instance="a", namespace="shop", deployment="cart"}', values: 1x40 }
      - series: 'control_identity_cert_expiration_timestamp_seconds{job="j", instance="a", namespace="shop",
          deployment="cart"}'
        values: 86400x40
      - series: 'outbound_http_errors_total{job="j", instance="a", namespace="shop", deployment="cart",
          error="failfast"}'
        values: 0+60x9 540x30
      - series: 'response_total{job="j", instance="a", namespace="shop", deployment="cart", direction="inbound",
          classification="success"}'
        values: 0+60x40
      - series: 'response_latency_ms_bucket{job="j", instance="a", namespace="shop", deployment="cart",
          direction="inbound", le="5000"}'
        values: 0+60x40
      - series: 'response_latency_ms_bucket{job="j", instance="a", namespace="shop", deployment="cart",
          direction="inbound", le="+Inf"}'
        values: 0+60x40
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "shop/cart (j)", status: WARNING, reason: "1.0 requests per second (failfast)" }
      - eval_time: 20m
        exp_resources:
          - { name: "shop/cart (j)", status: WARNING, reason: "more than 4750 ms" }
  - name: a certificate that is not renewed
    interval: 1m
    input_series:
      - { series: 'proxy_build_info{job="j", instance="a", namespace="shop", deployment="cart"}', values: 1x40 }
      - series: 'control_identity_cert_expiration_timestamp_seconds{job="j", instance="a", namespace="shop",
          deployment="cart"}'
        values: 11340x9 60x30
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "Linkerd (j)", status: WARNING, reason: "expires in 3.0 hours" }
      - eval_time: 20m
        exp_resources:
          - { name: "Linkerd (j)", status: CRITICAL, reason: "has expired" }
