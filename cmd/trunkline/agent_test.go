package main

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestAgentTakesADuplicateOfItsStopSignalForOne(t *testing.T) {
	for delay, wantForced := range map[time.Duration]bool{time.Millisecond: false, time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			ended, signals := make(chan error, 1), make(chan os.Signal, 1)
			time.AfterFunc(delay, func() { signals <- os.Interrupt })
			time.AfterFunc(time.Minute, func() { ended <- nil })
			if err := awaitStop(ended, signals); (err != nil) != wantForced {
				t.Errorf("with another signal after %v, the agent ended with %v", delay, err)
			}
		})
	}
}

func TestAgentUsesTLSForRemoteNodes(t *testing.T) {
	secretFile := writeFile(t, "app.secret", "secret", 0o600)
	for flag, wantPlain := range map[string]bool{
		"--node=localhost:7147,[::1]:7147":       true,
		"--node=example.com:7147,localhost:7147": false,
		"--tls=on":                               false,
	} {
		g, _, err := parseArgs(t, newTestCLI(""), "agent", "--app-secret-file", secretFile, flag, "ws://localhost:3000")
		if err != nil {
			t.Fatal(err)
		}
		if cfg, err := g.Agent.backendConfig(); err != nil || cfg.Plain != wantPlain {
			t.Errorf("%s: Plain is %t, want %t; error: %v", flag, cfg.Plain, wantPlain, err)
		}
	}
}
