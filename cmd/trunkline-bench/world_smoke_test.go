//go:build e2e

package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// smokeWorld runs each kind of row briefly. The tests of package world cover its JavaScript backend.
func smokeWorld(t *testing.T, binary string) {
	t.Parallel()
	if os.Getuid() != 0 {
		testenv.SkipOrFail(t, "needs root")
	}
	var progress bytes.Buffer
	cmd := exec.CommandContext(t.Context(), os.Args[0], "world", "--binary", binary, "--sdk=go", "--json", "--tries=1", "--duration=1s",
		"--many-rooms=2", "--megabytes=1", "--settle=0s", "--only=first-player,new-room,download,many-rooms,restart")
	cmd.Stderr = &progress
	out, err := cmd.Output()
	var tables figureTables
	if err != nil || json.Unmarshal(out, &tables) != nil || len(tables) != 4 {
		t.Fatalf("%v\n%s\n%s", err, out, &progress)
	}
	for _, table := range tables {
		for line, columns := range table.Values {
			if len(columns) != 2 {
				t.Errorf("%s: %s has the figures %v, want those of Trunkline and of direct connections", table.Title, line, columns)
			}
		}
	}
}
