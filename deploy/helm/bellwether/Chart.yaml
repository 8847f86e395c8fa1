apiVersion: v2
name: bellwether
description: Watches infrastructure, this Kubernetes cluster included, from several nodes that stand in for each other
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.27.0-0"
