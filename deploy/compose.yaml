# A three-node cluster on one machine, which tolerates the loss of one node. Build the image with `make image`, and
# import it with `docker load`.
#
#   docker compose -f deploy/compose.yaml up --detach --wait
#   docker compose -f deploy/compose.yaml exec n1 bellwether get -w
#
# n1 listens on https://127.0.0.1:7420, n2 on port 7430, and n3 on port 7440.
name: bellwether

x-program: &program
  image: bellwether:${BELLWETHER_VERSION:-0.5.0}
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]

x-node: &node
  <<: *program
  restart: unless-stopped
  # Allow time for a graceful shutdown before the container is killed.
  stop_grace_period: 11m
  depends_on: { certs: { condition: service_completed_successfully } }
  healthcheck:
    test: [CMD, bellwether, cluster, status]
    interval: 5s
    start_period: 1m

services:
  # Creates the certificates, and renews them on each start. The volume also contains the CA key. When nodes run on
  # separate machines, do not give them that key.
  certs:
    <<: *program
    command: [certs, --renew, --out, /var/lib/bellwether, n1, n2, n3, clients]
    volumes: ["certs:/var/lib/bellwether"]

  n1:
    <<: *node
    ports: ["127.0.0.1:7420:7420", "127.0.0.1:7421:7421"]
    volumes: ["./compose:/etc/bellwether:ro", "certs:/certs:ro", "n1:/var/lib/bellwether"]
    environment: &environment
      BELLWETHER_SERVER: unix:/var/lib/bellwether
      BELLWETHER_NODE__NAME: n1
      BELLWETHER_LISTEN__ADVERTISE: n1:7422
      BELLWETHER_TLS__CERT_FILE: /certs/n1.pem
      BELLWETHER_TLS__KEY_FILE: /certs/n1.key

  n2:
    <<: *node
    ports: ["127.0.0.1:7430:7420", "127.0.0.1:7431:7421"]
    volumes: ["./compose:/etc/bellwether:ro", "certs:/certs:ro", "n2:/var/lib/bellwether"]
    environment:
      <<: *environment
      BELLWETHER_NODE__NAME: n2
      BELLWETHER_LISTEN__ADVERTISE: n2:7422
      BELLWETHER_TLS__CERT_FILE: /certs/n2.pem
      BELLWETHER_TLS__KEY_FILE: /certs/n2.key

  n3:
    <<: *node
    ports: ["127.0.0.1:7440:7420", "127.0.0.1:7441:7421"]
    volumes: ["./compose:/etc/bellwether:ro", "certs:/certs:ro", "n3:/var/lib/bellwether"]
    environment:
      <<: *environment
      BELLWETHER_NODE__NAME: n3
      BELLWETHER_LISTEN__ADVERTISE: n3:7422
      BELLWETHER_TLS__CERT_FILE: /certs/n3.pem
      BELLWETHER_TLS__KEY_FILE: /certs/n3.key

volumes: { certs: , n1: , n2: , n3: }
