//go:build e2e

package scripts

import "testing"

// Proves rules 33.3 and 46.4.
func TestLongScripts(t *testing.T) { runScripts(t, "testdata/volume") }
