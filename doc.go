// Package trunkline provides the version of the module and nothing else. It starts no goroutines. The server is in
// cmd/trunkline, and the library for backends and clients is in sdk.
package trunkline

import (
	_ "embed"
	"strings"
)

//go:embed VERSION
var version string

// Version returns the module's release version, such as "0.1.0". It is embedded from the VERSION file.
func Version() string { return strings.TrimSpace(version) }
