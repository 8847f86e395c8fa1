//go:build tools

// Package tools imports the programs that scripts/components builds, so that go.mod and go.sum pin
// their versions and their dependencies.
package tools

import (
	_ "k8s.io/kubernetes/cmd/kube-proxy"
	_ "k8s.io/kubernetes/cmd/kubelet"
)
