//go:build tools

// Package tools imports the program that scripts/components builds, so that go.mod and go.sum pin
// its version and its dependencies.
package tools

import _ "github.com/goreleaser/nfpm/v2/cmd/nfpm"
