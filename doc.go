// Package trunkline reports the module's version. The server is in cmd/trunkline, and the library for backends and clients
// is in package sdk.
//
// The package starts no goroutines.
package trunkline

import (
	_ "embed"
	"strings"
)

//go:embed VERSION
var version string

// Version returns the module's release version, such as "0.1.0". It is embedded from the VERSION file.
func Version() string { return strings.TrimSpace(version) }
