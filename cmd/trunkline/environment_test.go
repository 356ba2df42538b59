package main

import (
	"slices"
	"strings"
	"testing"
)

// A stray environment variable must not skip a confirmation, rename an app or choose a secret.
func TestEnvironmentDoesNotChangeCommands(t *testing.T) {
	t.Parallel()
	address := startFakeAdmin(t)
	term := newTestCLI("", "TRUNKLINE_ADMIN", address, "TRUNKLINE_YES", "true")
	if status := runCLI(t, term, "apps", "delete", "dev"); status != exitFailed || !strings.Contains(term.err.String(), "canceled") {
		t.Errorf("TRUNKLINE_YES: status %d: %s", status, term.err.String())
	}
	var env []string
	for _, variable := range []string{"NAME", "SECRET", "SECRET_FILE", "MAX_STATES", "TOKEN_FILE", "APP", "NODE", "JSON", "FOR"} {
		env = append(env, "TRUNKLINE_"+variable, "true")
	}
	for _, args := range []string{"key add", "apps set dev --max-message 1KiB", "apps create", "connect abc", "rooms", "config check"} {
		_, src, err := parseArgs(t, newTestCLI("", env...), strings.Fields(args)...)
		if err != nil || len(src.origin) != 0 {
			t.Errorf("the environment changes `trunkline %s`: %v, %v", args, src.origin, err)
		}
	}
}

func TestEnvironmentSetsNodesAndTheAdminAPI(t *testing.T) {
	t.Parallel()
	for command, variables := range map[string][]string{
		"serve":        {"NODE_ID", "HOLD", "ADMIN_TOKEN_FILE"},
		"dev":          {"NODE_ID", "RTT"},
		"config check": {"NODE_ID"},
		"status":       {"ADMIN", "ADMIN_TOKEN_FILE", "ADMIN_CA"},
		"key add":      {"ADMIN"},
		"connect abc":  {"ADMIN"},
	} {
		for _, variable := range variables {
			_, src, err := parseArgs(t, newTestCLI("", "TRUNKLINE_"+variable, "1s"), strings.Fields(command)...)
			if err != nil || len(src.origin) != 1 {
				t.Errorf("TRUNKLINE_%s does not set a flag of `trunkline %s`: %v, %v", variable, command, src.origin, err)
			}
		}
	}
}

func TestMisspeltVariablesAreNamed(t *testing.T) {
	t.Parallel()
	term := newTestCLI("",
		"TRUNKLINE_DARIN", "3s", "TRUNKLINE_HOLD", "3s",
		"TRUNKLINE_SERVICE_HOST", "10.0.0.1", "TRUNKLINE_PORT", "tcp://10.0.0.1:443", "TRUNKLINE_PORT_443_TCP_ADDR", "10.0.0.1") // Kubernetes injects these variables
	if status := runCLI(t, term, "config", "check", "--data-dir", "d", "--tls", "off", "--admin-addr", "unix:/run/admin.sock"); status != exitOK {
		t.Fatalf("status %d: %s", status, term.err.String())
	}
	warnings := slices.Collect(strings.Lines(term.err.String()))
	if len(warnings) != 1 || !strings.Contains(warnings[0], "TRUNKLINE_DARIN") || !strings.Contains(warnings[0], "TRUNKLINE_DRAIN") {
		t.Errorf("%q", warnings)
	}
}

func TestHelpNamesOnlyVariablesThatWork(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{"serve": "$TRUNKLINE_NODE_ID", "status": "$TRUNKLINE_ADMIN)"} {
		term := newTestCLI("")
		if runCLI(t, term, command, "--help"); !strings.Contains(term.out.String(), want) {
			t.Errorf("the help of %s lacks %s", command, want)
		}
	}
	term := newTestCLI("")
	if runCLI(t, term, "apps", "delete", "--help"); strings.Contains(term.out.String(), "$TRUNKLINE_YES") {
		t.Error(term.out.String())
	}
}

func TestHelpAndVersionAliases(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"--version": "trunkline ", "-v": "trunkline ", "version": "trunkline ",
		"help": "Usage: trunkline", "help serve": "--node-id", "--help": "Usage: trunkline", "": "Usage: trunkline",
	} {
		term := newTestCLI("")
		if status := runCLI(t, term, strings.Fields(args)...); status != exitOK || !strings.Contains(term.out.String(), want) {
			t.Errorf("trunkline %s: status %d, %.200s%s", args, status, term.out.String(), term.err.String())
		}
	}
}
