//go:build e2e

package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"testing"
)

func smokeCrowd(t *testing.T, binary string) {
	t.Parallel()
	for _, flag := range []string{"--tls=false", "--tls"} {
		t.Run(flag, func(t *testing.T) { runCrowd(t, binary, flag) })
	}
}

func runCrowd(t *testing.T, binary, tlsFlag string) {
	var progress bytes.Buffer
	cmd := exec.CommandContext(t.Context(), os.Args[0], "crowd", "--binary", binary, "--conns=300", "--interval=1s", "--leader", tlsFlag, "--json")
	cmd.Stderr = &progress
	out, err := cmd.Output()
	var result crowdResult
	if err != nil || json.Unmarshal(out, &result) != nil {
		t.Fatalf("%v\n%s\n%s", err, out, &progress)
	}
	figures := map[string]float64{}
	for _, f := range result.Figures {
		figures[f.Name] = f.Value
	}
	// Only another backend can have answered a message that was sent after the exit.
	if figures["backend killed: its sampled rooms"] == 0 || figures["backend killed: their pause, p50 ms"] == 0 ||
		figures["node killed: its clients"] == 0 || figures["messages sent"] < 900 {
		t.Errorf("the faults have not hit the clients:\n%s", &progress)
	}
	if figures["after set-up: elections"] == 0 || figures["play: share of all processors in use, %"] == 0 {
		t.Errorf("the election or the load is not reported:\n%s", &progress)
	}
}
