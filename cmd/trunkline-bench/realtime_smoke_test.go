//go:build e2e

package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"testing"
)

// smokeRealtime plays with both SDKs. The benchmark itself fails unless every message counts once.
func smokeRealtime(t *testing.T, binary string) {
	t.Parallel()
	for _, language := range []string{"go", "js"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			label, flag := realtimeLabels[language], "--sdk="+language
			tables := runRealtime(t, binary, flag, "--store=slow", "--only=rooms,stall,calls")
			calls := tables["calls per room and hour"][label+", saveEvery 300ms"]
			if len(tables) != 5 || len(calls["create"]) != 1 || len(tables["ticks per second"][label+", 30 Hz, 2 rooms"]["slow bucket"]) != 1 {
				t.Errorf("figures are missing: %v", tables)
			}
			pauses := runRealtime(t, binary, flag, "--store=directory", "--only=kill")["pause after a kill, ms"]
			if len(pauses[label]["directory"]) != 1 {
				t.Errorf("pauses are missing: %v", pauses)
			}
			recovered := runRealtime(t, binary, flag, "--store=directory", "--only=recovery")["2 rooms after the last kill"]
			if len(recovered[label+", one kill, target 2s"]) != 3 || len(recovered[label+", three kills, target 5s"]) != 3 {
				t.Errorf("recoveries are missing: %v", recovered)
			}
		})
	}
}

// runRealtime returns the values by table, line and column.
func runRealtime(t *testing.T, binary string, flags ...string) map[string]map[string]map[string][]float64 {
	var progress bytes.Buffer
	cmd := exec.CommandContext(t.Context(), os.Args[0], append([]string{
		"realtime", "--binary", binary, "--script=../../sdk/js/bench/realtime.js", "--json",
		"--duration=600ms", "--warmup=0s", "--rooms=2", "--stall=100ms", "--kills=1", "--save-every=300ms", "--killed-rooms=2", "--watch=1s",
	}, flags...)...)
	cmd.Stderr = &progress
	out, err := cmd.Output()
	var tables figureTables
	if err != nil || json.Unmarshal(out, &tables) != nil {
		t.Fatalf("%v\n%s\n%s", err, out, &progress)
	}
	values := map[string]map[string]map[string][]float64{}
	for _, table := range tables {
		values[table.Title] = table.Values
	}
	return values
}
