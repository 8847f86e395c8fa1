apiVersion: v2
name: bellwether
description: Highly available monitoring for infrastructure, including the Kubernetes cluster that it runs in
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"
