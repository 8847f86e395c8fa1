# Grafana takes both variables from its environment. The token is that of a viewer; an open node needs none.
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
