# Shared by the three nodes of ../compose.yaml. Per-node settings are in environment variables.
cluster: { name: home, founder: n1 }
node: { data_dir: /var/lib/bellwether }
listen:
  http: "0.0.0.0:7420"
  grpc: "0.0.0.0:7421"
  peer: "0.0.0.0:7422"
  tls: { cert_file: /certs/clients.pem, key_file: /certs/clients.key }
peers: ["n1:7422", "n2:7422", "n3:7422"]
tls: { ca_file: /certs/ca.pem }
auth: {}
