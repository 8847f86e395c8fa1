# Grafana reads both variables from its environment. Use a viewer token; a node without `auth` needs none.
apiVersion: 1
datasources:
  - name: Bellwether
    uid: bellwether
    type: prometheus
    access: proxy
    url: $BELLWETHER_SERVER
    jsonData:
      httpMethod: POST
      httpHeaderName1: Authorization
      prometheusType: Prometheus
      prometheusVersion: 3.0.0
    secureJsonData:
      httpHeaderValue1: Bearer $BELLWETHER_TOKEN
