apiVersion: 1
providers:
  - name: Bellwether
    folder: Bellwether
    type: file
    options:
      path: /etc/grafana/bellwether
