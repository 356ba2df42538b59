//go:build e2e

package real

import (
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestMain(m *testing.M) {
	harness.Main(m, new(counterBackend), new(alarmBackend), new(crashingBackend), new(graceBackend), new(harmlessBackend),
		new(stopsBackend), new(postBackend), new(namesBackend))
}
