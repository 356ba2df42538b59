package storemarks

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestOnlyAProvablyStoppedBackendIsNoUser(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has a boot ID")
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^$")
	testenv.Check(t, child.Run())
	running := thisProcess()
	exited := holder{running.Host, child.Process.Pid, running.Machine}
	elsewhere := holder{"fra", child.Process.Pid, "fra boot pid:[1]"}
	beforeBoot := holder{running.Host, running.PID, strings.Fields(running.Machine)[0] + " boot pid:[1]"}

	for name, c := range map[string]struct {
		content            []byte
		isUser, isUnderDev bool
	}{
		"running":         {running.encode(), true, true},
		"exited":          {exited.encode(), false, false},
		"on another host": {elsewhere.encode(), true, true},
		"before the boot": {beforeBoot.encode(), true, false},
		"corrupt":         {[]byte("{"), true, true},
	} {
		dir, file := store.Dir(t.TempDir()), Presence{Incarnation: wire.Incarnation{1}, isClaim: true}.name()
		testenv.Check(t, dir.Create(t.Context(), folder, file, c.content))
		for isDevelopment, want := range map[bool]bool{false: c.isUser, true: c.isUnderDev} {
			user, err := Files{file}.FindUser(t.Context(), dir, wire.StoreTerms{IsDevelopment: isDevelopment})
			if err != nil || (user != nil) != want {
				t.Errorf("%s, development %t: got %+v, %v", name, isDevelopment, user, err)
			}
		}
	}
}

// sdk/js/test/backend/ownership.test.js expects the same format.
func TestMarkGolden(t *testing.T) {
	dir := store.Dir(t.TempDir())
	want := Mark{Generation: 12, Store: 7, Owner: Owner{wire.ClusterID{1}, 3, wire.Incarnation{2}}}
	testenv.Check(t, want.Write(t.Context(), dir))
	text, err := dir.Read(t.Context(), folder, "cluster-0000000012")
	if err != nil || string(text) != "00000007 01000000000000000000000000000000 3 02000000000000000000000000000000\n" {
		t.Errorf("got %q, %v", text, err)
	}
	if got, _, err := Read(t.Context(), dir); err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
}
