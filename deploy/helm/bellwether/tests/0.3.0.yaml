# Values for the chart of 0.3.0, in which the declared receivers replaced the routing and templates of `config`.
replicas: 1
founders: 1
declarations:
  x-team: &team { team: shop }
  defaults: { interval: 30s }
  templates: { web: { type: ENDPOINT, labels: *team } }
  resources: [{ use: web, name: shop, url: "https://shop.example/" }]
  alerts: { receivers: [{ name: declared }] }
config:
  alerts:
    external_url: https://monitor.example
    route: { receiver: replaced }
    receivers: [{ name: replaced }]
    templates: [/templates/*.tmpl]
jobAnnotations: { sidecar.istio.io/inject: "false" }
