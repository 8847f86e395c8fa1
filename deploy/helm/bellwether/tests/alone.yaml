# A single pod without the Kubernetes source.
replicas: 1
founders: 1
kubernetes: { name: "" }
networkPolicy: { enabled: true }
