profile_files: [../istio.yaml]
evaluation_interval: 1m
tests:
  - name: a request counts once, and suggests a dependency
    interval: 1m
    input_series:
      - { series: 'istio_build{job="j", instance="a", component="proxy"}', values: 1x40 }
      - series: 'istio_requests_total{job="j", instance="a", reporter="source", destination_service_namespace="shop",
          destination_service_name="cart", response_code="404", source_workload_namespace="shop",
          source_canonical_service="web"}'
        values: 0+600x20
      - series: 'istio_requests_total{job="j", instance="a", reporter="destination",
          destination_service_namespace="shop", destination_service_name="cart", response_code="404"}'
        values: 0+600x20
      - series: 'istio_requests_total{job="j", instance="a", reporter="source", destination_service_namespace="shop",
          destination_service_name="web", response_code="200"}'
        values: 0+60x20
      - series: 'istio_requests_total{job="j", instance="a", reporter="source", destination_service_namespace="shop",
          destination_service_name="BlackHoleCluster", response_code="502"}'
        values: 0+60x20
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "shop/cart (j)", status: HEALTHY, metrics: { requests_per_sec: 10, errors_percent: 0 } }
          - { name: "shop/web (j)", status: HEALTHY, calls: ["istio:service:j:shop:cart"] }
          - { name: "shop/BlackHoleCluster (j)", status: ABSENT }
  - name: gRPC errors, and a service without endpoints
    interval: 1m
    input_series:
      - { series: 'istio_build{job="j", instance="a", component="proxy"}', values: 1x40 }
      - series: 'istio_requests_total{job="j", instance="a", reporter="source", destination_service_namespace="shop",
          destination_service_name="cart", response_code="200", grpc_response_status="5"}'
        values: 0+80x10 800x9
      - series: 'istio_requests_total{job="j", instance="a", reporter="source", destination_service_namespace="shop",
          destination_service_name="cart", response_code="200", grpc_response_status="13"}'
        values: 0+20x10 200x9
      - series: 'istio_requests_total{job="j", instance="a", reporter="source", destination_service_namespace="shop",
          destination_service_name="cart", response_code="503", response_flags="UH"}'
        values: _x10 0+100x10
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "shop/cart (j)", status: WARNING, reason: "20% of the requests fail" }
      - eval_time: 20m
        exp_resources:
          - { name: "shop/cart (j)", status: CRITICAL, reason: "100% of the requests find no healthy endpoint" }
  - name: some callers give up on a healthy service, and all on a hung one
    interval: 1m
    input_series:
      - { series: 'istio_build{job="j", instance="a", component="proxy"}', values: 1x40 }
      - series: 'istio_requests_total{job="j", instance="a", reporter="source", destination_service_namespace="shop",
          destination_service_name="cart", response_code="200"}'
        values: 0+90x10 900x9
      - series: 'istio_requests_total{job="j", instance="a", reporter="source", destination_service_namespace="shop",
          destination_service_name="cart", response_code="0", response_flags="DC"}'
        values: 0+10x20
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "shop/cart (j)", status: HEALTHY }
      - eval_time: 20m
        exp_resources:
          - { name: "shop/cart (j)", status: CRITICAL, reason: "100% of the requests fail" }
  - name: long streams are healthy, but slow requests are not
    interval: 1m
    input_series:
      - { series: 'istio_build{job="j", instance="a", component="proxy"}', values: 1x40 }
      - series: 'istio_requests_total{job="j", instance="a", reporter="source", destination_service_namespace="shop",
          destination_service_name="cart", request_protocol="grpc"}'
        values: 0+60x40
      - series: 'istio_request_duration_milliseconds_bucket{job="j", instance="a", reporter="source",
          destination_service_namespace="shop", destination_service_name="cart", request_protocol="grpc", le="5000"}'
        values: 0+60x40
      - series: 'istio_request_duration_milliseconds_bucket{job="j", instance="a", reporter="source",
          destination_service_namespace="shop", destination_service_name="cart", request_protocol="grpc", le="+Inf"}'
        values: 0+60x40
      - series: 'istio_requests_total{job="j", instance="a", reporter="source", destination_service_namespace="shop",
          destination_service_name="cart", request_protocol="http"}'
        values: 0x20 60+60x19
      - series: 'istio_request_duration_milliseconds_bucket{job="j", instance="a", reporter="source",
          destination_service_namespace="shop", destination_service_name="cart", request_protocol="http", le="5000"}'
        values: 0x20 60+60x19
      - series: 'istio_request_duration_milliseconds_bucket{job="j", instance="a", reporter="source",
          destination_service_namespace="shop", destination_service_name="cart", request_protocol="http", le="+Inf"}'
        values: 0x20 60+60x19
    profile_test:
      - eval_time: 20m
        exp_resources:
          - { name: "shop/cart (j)", status: HEALTHY }
      - eval_time: 40m
        exp_resources:
          - { name: "shop/cart (j)", status: WARNING, reason: "more than 4750 ms" }
  - name: the earlier certificate counts, and rejected configuration
    interval: 1m
    input_series:
      - { series: 'istio_build{job="j", instance="a", component="proxy"}', values: 1x40 }
      - { series: 'istio_build{job="j", instance="a", component="pilot"}', values: 1x40 }
      - { series: 'citadel_server_root_cert_expiry_timestamp{job="j", instance="a"}', values: 86400000x40 }
      - series: 'citadel_server_cert_chain_expiry_timestamp{job="j", instance="a"}'
        values: 0x9 864000x9 60x9 8640000x10
      - { series: 'pilot_total_xds_rejects{job="j", instance="a"}', values: 1x29 2x10 }
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "istiod (j)", status: HEALTHY }
      - eval_time: 19m
        exp_resources:
          - { name: "istiod (j)", status: WARNING, reason: "expires in 10 days" }
      - eval_time: 29m
        exp_resources:
          - { name: "istiod (j)", status: CRITICAL, reason: "has expired" }
      - eval_time: 40m
        exp_resources:
          - { name: "istiod (j)", status: WARNING, reason: "rejected their configuration" }
