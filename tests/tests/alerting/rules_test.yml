rule_files: [rules.yml]
evaluation_interval: 1m
tests:
  - name: for, keep_firing_for and queries in templates
    interval: 1m
    external_labels: {site: north}
    input_series:
      - {series: 'up{instance="db:9100"}', values: 1 1 0x3 1 _x2 stale}
      - {series: 'requests_total{job="web"}', values: 0+120x20}
    alert_rule_test:
      - eval_time: 4m
        alertname: Down
        exp_alerts: &down
          - exp_labels: {instance: "db:9100", host: db, severity: page, team: shop}
            exp_annotations: {summary: "db:9100 in north is down", rate: "2.0"}
      - {eval_time: 8m, alertname: Down, exp_alerts: *down}
      - {eval_time: 10m, alertname: Down, exp_alerts: []}
    promql_expr_test:
      - expr: job:requests:rate2m
        eval_time: 5m
        exp_samples: [{labels: 'job:requests:rate2m{job="web", team="shop"}', value: 2}]
      - expr: count by (alertstate) (ALERTS)
        eval_time: 3m
        exp_samples: [{labels: '{alertstate="pending"}', value: 1}]
  - name: humanize functions
    interval: 1m
    input_series:
      - {series: 'number{n="small"}', values: "0.00123456"}
      - {series: 'number{n="large"}', values: "98765432.1"}
      - {series: 'number{n="negative"}', values: "-59.5"}
    alert_rule_test:
      - eval_time: 0m
        alertname: Numbers
        exp_alerts:
          - exp_labels: {n: small, team: shop}
            exp_annotations: {all: "0.00123456|1.235m|0.001235|1.235ms|0.1235%|1970-01-01 00:00:00.001 +0000 UTC"}
          - exp_labels: {n: large, team: shop}
            exp_annotations: {all: "9.87654321e+07|98.77M|94.19Mi|1143d 2h 50m 32s|9.877e+09%|1973-02-17 02:50:32.1 +0000 UTC"}
          - exp_labels: {n: negative, team: shop}
            exp_annotations: {all: "-59.5|-59.5|-59.5|-59.5s|-5950%|1969-12-31 23:59:00.5 +0000 UTC"}
