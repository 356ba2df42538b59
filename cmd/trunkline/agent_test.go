package main

import "testing"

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
