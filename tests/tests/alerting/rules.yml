groups:
  - name: shop
    labels: {team: shop}
    rules:
      - record: job:requests:rate2m
        expr: sum by (job) (rate(requests_total[2m]))
      - alert: Down
        expr: up == 0
        for: 2m
        keep_firing_for: 3m
        labels: {severity: page, host: "{{ $labels.instance | stripPort }}"}
        annotations:
          summary: "{{ $labels.instance }} in {{ $externalLabels.site }} is down{{ $labels.none }}"
          rate: '{{ with query "job:requests:rate2m" }}{{ . | first | value | printf "%.1f" }}{{ end }}'
      - alert: Numbers
        expr: number
        annotations:
          all: >-
            {{ $value }}|{{ humanize $value }}|{{ humanize1024 $value }}|{{ humanizeDuration $value }}|{{
            humanizePercentage $value }}|{{ humanizeTimestamp $value }}
