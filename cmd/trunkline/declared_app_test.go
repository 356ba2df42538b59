package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/wire"
)

const declaredSecret = "a-declared-secret-of-some-length"

func listApps(t *testing.T, node *testNode) []admin.App {
	t.Helper()
	var list admin.AppList
	if err := json.Unmarshal([]byte(node.mustRun(t, "", "apps", "list", "--json")), &list); err != nil {
		t.Fatal(err)
	}
	return list.Apps
}

// startDeclaringNode starts a node that has declaredSecret in its variable, with a line end from Windows.
func startDeclaringNode(t *testing.T, dataDir string) *testNode {
	t.Helper()
	node := &testNode{status: make(chan int, 1), portsFile: filepath.Join(t.TempDir(), "ports.json")}
	node.testCLI = newTestCLI("", "TRUNKLINE_DECLARE_APP", "game", server.DeclareAppSecretVariable, declaredSecret+"\r")
	node.launch(t, withFreePorts("serve", "--tls", "off", "--data-dir", dataDir, "--declare-app-id", "dev", "--ports-file", node.portsFile))
	node.err.await(t, "the node is up")
	node.readPorts(t)

	if log := node.err.String(); strings.Contains(log, declaredSecret) || strings.Contains(log, "unknown environment variable") {
		t.Errorf("the log has the secret, or a warning about its variable:\n%s", log)
	}
	return node
}

func TestDeclaredAppIsCreatedOnceAndThenBelongsToTheOperator(t *testing.T) {
	t.Parallel()
	dataDir, fingerprint := t.TempDir(), wire.AppIDOf(declaredSecret).String()
	node := startDeclaringNode(t, dataDir)
	apps := listApps(t, node)
	if len(apps) != 1 || apps[0].ID != wire.AppIDOf(server.DevSecret).String() || apps[0].Settings.Name != "game" ||
		!reflect.DeepEqual(apps[0].Secrets, []string{fingerprint}) {
		t.Fatalf("after the first start: %+v", apps)
	}

	node.mustRun(t, "", "apps", "set", "game", "--name", "renamed", "--max-rooms", "7")
	node.mustRun(t, "", "apps", "secret", "add", "renamed")
	node.mustRun(t, "", "apps", "secret", "remove", "renamed", fingerprint)
	changed := listApps(t, node)
	node.stop(t)

	node = startDeclaringNode(t, dataDir)
	node.err.await(t, "'trunkline apps secret add "+apps[0].ID[:12]+" --secret-file FILE'")
	if got := listApps(t, node); !reflect.DeepEqual(got, changed) {
		t.Errorf("a restart has changed %+v to %+v", changed, got)
	}

	node.mustRun(t, "", "apps", "delete", "renamed", "--yes")
	node.stop(t)

	node = startDeclaringNode(t, dataDir)
	node.err.await(t, "stays deleted")
	if got := listApps(t, node); len(got) != 0 {
		t.Errorf("a restart has brought back %+v", got)
	}
}

func TestDeclaredSecretFileMayComeFromWindows(t *testing.T) {
	t.Parallel()
	utf16 := "\xff\xfe" + strings.Join(strings.Split(declaredSecret+"\r\n", ""), "\x00") + "\x00"
	for _, text := range []string{"\ufeff" + declaredSecret + " \r\n", utf16} {
		config := fmt.Sprintf("declare-app: game\r\ndeclare-app-secret-file: %s\r\n", writeFile(t, "secret", text, 0o400))
		node := startNode(t, "serve", "--tls", "off", "--data-dir", t.TempDir(), "--config", writeFile(t, "node.yaml", config, 0o600))
		if apps := listApps(t, node); len(apps) != 1 || apps[0].ID != wire.AppIDOf(declaredSecret).String() {
			t.Errorf("with %q: %+v", text[:3], apps)
		}
	}
}

func TestConfigCheckJudgesADeclaredAppAndNeverPrintsItsSecret(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "secret", declaredSecret, 0o600)
	for _, tc := range []struct{ args, variable, want string }{
		{"--declare-app game", declaredSecret, "The configuration is valid"},
		{"--declare-app game --declare-app-id " + strings.Repeat("AB", 32), declaredSecret, "The configuration is valid"},
		{"--declare-app game --declare-app-secret-file " + file, "", "The configuration is valid"},
		{"", declaredSecret, "has no name"},
		{"--declare-app-id dev", "", "has no name"},
		{"--declare-app game", " ", "requires the app's secret"},
		{"--declare-app game", server.DevSecret, "shorter than 22 bytes"},
		{"--declare-app game", strings.Repeat(declaredSecret, 40), "at most 1024 bytes"},
		{"--declare-app game", "APP_SECRET=" + declaredSecret, "only the part after the ="},
		{"--declare-app game", declaredSecret + "\xff", "not UTF-8"},
		{"--declare-app " + strings.Repeat("n", 129), declaredSecret, "at most 128 bytes"},
		{"--declare-app game --declare-app-id " + declaredSecret, declaredSecret, "64 hexadecimal digits"},
		{"--declare-app game --declare-app-secret=" + declaredSecret, "", "unknown flag"},
		{"--declare-app game --declare-app-secret-file " + file, declaredSecret, "mutually exclusive"},
		{"--declare-app game --declare-app-secret-file " + writeFile(t, "secret", "\r\n", 0o600), "", "is empty"},
		{"--declare-app game --declare-app-secret-file " + file + " --static " + filepath.Dir(file), "", "would publish"},
	} {
		term := newTestCLI("", server.DeclareAppSecretVariable, tc.variable)
		status := runCLI(t, term, strings.Fields("config check --tls off --data-dir data "+tc.args)...)

		output := term.out.String() + term.err.String()
		if !strings.Contains(output, tc.want) || strings.Contains(output, declaredSecret) || (status == exitOK) != strings.HasSuffix(tc.want, "is valid") {
			t.Errorf("%s: status %d, want %q and no secret in:\n%s", tc.args, status, tc.want, output)
		}
	}
}
