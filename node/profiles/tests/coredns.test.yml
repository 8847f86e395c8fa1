profile_files: [../coredns.yaml]
evaluation_interval: 1m
tests:
  - name: a server without queries or with NXDOMAIN is healthy, but not with SERVFAIL
    interval: 1m
    input_series:
      - { series: 'coredns_build_info{job="j", instance="a"}', values: 1x40 }
      - { series: 'coredns_panics_total{job="j", instance="a"}', values: 0x40 }
      - series: 'coredns_dns_responses_total{job="j", instance="a", zone=".", rcode="NXDOMAIN"}'
        values: _x5 0+80x30
      - series: 'coredns_dns_responses_total{job="j", instance="a", zone=".", rcode="SERVFAIL"}'
        values: _x16 0+20x19
    profile_test:
      - eval_time: 4m
        exp_resources:
          - { name: "CoreDNS a", status: HEALTHY }
      - eval_time: 15m
        exp_resources:
          - { name: "CoreDNS a", status: HEALTHY, metrics: { errors_percent: 0 } }
      - eval_time: 30m
        exp_resources:
          - { name: "CoreDNS a", status: WARNING, reason: "20% of the responses" }
  - name: upstream servers that are down or slow
    interval: 1m
    input_series:
      - { series: 'coredns_build_info{job="j", instance="a"}', values: 1x40 }
      - { series: 'coredns_panics_total{job="j", instance="a"}', values: 0x40 }
      - { series: 'coredns_forward_healthcheck_broken_total{job="j", instance="a"}', values: 0+9x5 45x34 }
      - { series: 'coredns_forward_max_concurrent_rejects_total{job="j", instance="a"}', values: 0x5 9+9x9 90x24 }
      - { series: 'coredns_dns_request_duration_seconds_sum{job="j", instance="a"}', values: 0x15 60+60x24 }
      - { series: 'coredns_dns_request_duration_seconds_count{job="j", instance="a"}', values: 0+60x40 }
    profile_test:
      - eval_time: 5m
        exp_resources:
          - { name: "CoreDNS a", status: CRITICAL, reason: "no upstream" }
      - eval_time: 15m
        exp_resources:
          - { name: "CoreDNS a", status: WARNING, reason: "max_concurrent" }
      - eval_time: 35m
        exp_resources:
          - { name: "CoreDNS a", status: WARNING, reason: "1000 ms" }
  - name: a rejected Corefile and a panic are reported for 15 minutes
    interval: 1m
    input_series:
      - { series: 'coredns_build_info{job="j", instance="a"}', values: 1x40 }
      - { series: 'coredns_panics_total{job="j", instance="a"}', values: 0x29 1x10 }
      - { series: 'coredns_reload_failed_total{job="j", instance="a"}', values: 0x4 1x35 }
    profile_test:
      - eval_time: 6m
        exp_resources:
          - { name: "CoreDNS a", status: WARNING, reason: "Corefile was rejected" }
      - eval_time: 25m
        exp_resources:
          - { name: "CoreDNS a", status: HEALTHY }
      - eval_time: 31m
        exp_resources:
          - { name: "CoreDNS a", status: WARNING, reason: "panicked" }
  - name: a blip that has ended is healthy, although it is still within the window
    interval: 20s
    input_series:
      - { series: 'coredns_build_info{job="j", instance="a"}', values: 1x40 }
      - { series: 'coredns_panics_total{job="j", instance="a"}', values: 0x40 }
      - { series: 'coredns_forward_healthcheck_broken_total{job="j", instance="a"}', values: 0x14 90 180 270 360 450x21 }
    profile_test:
      - eval_time: 7m
      - eval_time: 8m
      - eval_time: 9m
