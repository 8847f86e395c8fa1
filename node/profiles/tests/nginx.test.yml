profile_files: [../nginx.yaml]
evaluation_interval: 1m
tests:
  - name: a busy server is healthy, also after a few drops and a restart
    interval: 1m
    input_series:
      - { series: 'nginx_up{job="j", instance="a"}', values: 1x20 }
      - { series: 'nginx_connections_accepted{job="j", instance="a"}', values: 0+600x10 0+600x9 }
      - { series: 'nginx_connections_handled{job="j", instance="a"}', values: 0+600x4 2990+600x5 0+600x9 }
      - { series: 'nginx_connections_reading{job="j", instance="a"}', values: 200x20 }
      - { series: 'nginx_connections_active{job="j", instance="a"}', values: 9000x20 }
    profile_test:
      - eval_time: 6m
        exp_resources:
          - { name: "nginx a", status: HEALTHY }
      - eval_time: 12m
        exp_resources:
          - { name: "nginx a", status: HEALTHY }
      - eval_time: 20m
        exp_resources:
          - { name: "nginx a", status: HEALTHY, metrics: { connections: 9000 } }
  - name: dropped connections, slow clients and a stopped server
    interval: 1m
    input_series:
      - { series: 'nginx_up{job="j", instance="a"}', values: 1x20 0x9 }
      - { series: 'nginx_connections_accepted{job="j", instance="a"}', values: 0+600x20 stale }
      - { series: 'nginx_connections_handled{job="j", instance="a"}', values: 0+450x10 5100+600x9 stale }
      - { series: 'nginx_connections_reading{job="j", instance="a"}', values: 0x10 300x9 stale }
      - { series: 'nginx_connections_active{job="j", instance="a"}', values: 400x20 stale }
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "nginx a", status: CRITICAL, reason: "dropped 25%" }
      - eval_time: 17m
        exp_resources:
          - { name: "nginx a", status: CRITICAL, reason: "dropped" }
      - eval_time: 20m
        exp_resources:
          - { name: "nginx a", status: WARNING, reason: "300 clients" }
      - eval_time: 30m
        exp_resources:
          - { name: "nginx a", status: CRITICAL, reason: "nginx is stopped" }
  - name: one burst of drops is healthy, and a second one is not
    interval: 1m
    input_series:
      - { series: 'nginx_up{job="j", instance="a"}', values: 1x12 }
      - { series: 'nginx_connections_accepted{job="j", instance="a"}', values: 0+600x12 }
      - { series: 'nginx_connections_handled{job="j", instance="a"}', values: 0+600x2 1500+600x4 4200+600x4 }
      - { series: 'nginx_connections_reading{job="j", instance="a"}', values: 0x12 }
      - { series: 'nginx_connections_active{job="j", instance="a"}', values: 400x12 }
    profile_test:
      - eval_time: 4m
      - eval_time: 7m
      - eval_time: 12m
        exp_resources:
          - { name: "nginx a", status: CRITICAL, reason: "dropped" }
