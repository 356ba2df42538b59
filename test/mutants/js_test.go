package mutants

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// In these mutants, pkg names a test file in sdk/js/test.
var jsMutants = []mutant{
	{"JS: a handler waits for the lease", "sdk/js/backend/room/room.js", "!this.#router.lease.held", "false", "backend/lease", "rooms pause"},
	{"JS: a lease counts a suspension", "sdk/js/backend/tunnel/lease.js", "Date.now() < this.#wall", "true", "backend/lease", "suspended"},
	{"JS: a lease ignores a wall clock that is set back", "sdk/js/backend/tunnel/lease.js", "performance.now() < this.#monotonic", "true", "backend/lease", "set back"},
	{"JS: an opener seals the room", "sdk/js/backend/store/store.js", "name: recordName(last + 1)", "name: recordName(last + 2)", "backend/store", "no stale commit"},
	{"JS: an opener stops at a higher epoch", "sdk/js/backend/store/store.js", "newest.epoch > epoch", "false", "backend/store", "no stale commit"},
	{"JS: an opener's seal is the newest record", "sdk/js/backend/store/store.js", "highest !== last + 1", "!highest", "backend/store", "no stale commit"},
	{"JS: a commit needs a free number", "sdk/js/backend/store/store.js", "!stored ||", "", "backend/store", "no stale commit"},
	{"JS: a commit needs the writer's seal", "sdk/js/backend/store/store.js", "?.equals(this.#seal.data)", " && false", "backend/store", "no stale commit"},
	{"JS: a number gets only one content", "sdk/js/backend/store/store.js", "if (this.#pending)", "if (false)", "backend/store", "lost response"},
	{"JS: a bucket that overwrites is rejected", "sdk/js/backend/store/store.js", "if (overwrites) throw new Error(`open", "if (false) throw new Error(`open", "backend/store", "overwrites"},
	{"JS: an opener keeps the base", "sdk/js/backend/store/store.js", " && number !== base", "", "backend/store", "compact often"},
	{"JS: a writer spares the base of its newest state", "sdk/js/backend/store/store.js", " && previous.number !== current.base", "", "backend/store", "compact often"},
	{"JS: a writer retires only a replaced base", "sdk/js/backend/store/store.js", " && previous.base !== current.base", "", "backend/store", "compact often"},
	{"JS: a delta needs its own base", "sdk/js/backend/store/store.js", "!base?.subarray(-CHECKSUM_SIZE).equals(delta.checksum)", "!base", "backend/delta", "another state"},
	{"JS: a later record explains a missing base", "sdk/js/backend/store/lost.js", "await bucket.list(folder)) === newest", "await bucket.list(folder)) >= newest", "backend/store", "compact often"},
	{"JS: a foreign store is rejected", jsOwnership, "!admits(mark.owner, terms)", "false", "backend/ownership", "another cluster changes nothing"},
	{"JS: an outdated store is rejected", jsOwnership, "mark.generation < least &&", "false &&", "backend/ownership", "before a stop"},
	{"JS: rooms wait for the verdict", jsOwnership, "if (this.#monitor.isRejected)", "if (false)", "backend/ownership", "before a stop"},
	{"JS: a commit raises the generation", jsOwnership, " && this.#monitor.hasCommitted)", " && false)", "backend/ownership", "before a stop"},
	{"JS: only a later incarnation takes a store", "sdk/js/backend/store/marks.js", " && owner.clusterGeneration <= terms.clusterGeneration", "", "backend/ownership", "restored cluster"},
	{"JS: a backend skips committed messages", "sdk/js/backend/commit/stored.js", "seq <= (this.#handled.get(session.key) ?? 0)", "false", "slow/store", "every message once"},
	{"JS: a response waits for its commit", "sdk/js/backend/requests/requests.js", "if (commits) commits.after(finish)", "if (false) commits.after(finish)", "backend/keyed", "after its commit"},
	{"JS: a key is committed with its effect", "sdk/js/backend/commit/stored.js", "hasNewKeys ? this.keyed.encode()", "hasNewKeys ? undefined", "backend/keyed", "changes a room once"},
	{"JS: no commit of an alarm before its pin", "sdk/js/backend/commit/commits.js", "await this.#room.reminder.pin()", "void this.#room.reminder.pin()", "backend/alarm", "before its pin"},
	{"JS: no rest after an unknown commit", "sdk/js/backend/commit/stored.js", "this.writer.opened && !this.abandoned", "this.writer.opened", "backend/alarm", "unknown result"},
	{"JS: a room with running work does not rest", "sdk/js/backend/room/room.js", "!this.background.isPending", "true", "backend/conditions", "does not rest"},
	{"JS: an alarm waits for the wall clock", "sdk/js/backend/room/alarm.js", "this.dueAt(this.current) - Date.now()", "this.current ? 0 : Infinity", "backend/alarm", "wall clock"},
	{"JS: a paused deletion spares the next name", "sdk/js/backend/store/store.js", "this.#seal.name === recordName(1)", "true", "backend/delete", "spares its successor"},
	{"JS: a backend probes before it registers", "sdk/js/backend/tunnel/tunnel.js", "frame.code === TRY_LATER", "false", "backend/leave", "no registration"},
	{"JS: a typed room stores its replies", "sdk/js/rooms/server/calls/client-calls.js", "replies.add(user, page, reply);", "", "slow/typed-crash", "every result"},
	{"JS: a typed room's pages wait for the commit", "sdk/js/rooms/server/views/publisher.js", "this.#needs.room.committed({ lazy: change.isLazy })", "Promise.resolve(true)", "slow/typed-crash", "every result"},
	{"JS: a typed room stores the keys of server calls", "sdk/js/rooms/server/calls/receipts.js", "keys: this.#savedKeys", "keys: []", "slow/typed-crash", "every result"},
	{"JS: a typed room stores server calls without a key", "sdk/js/rooms/server/calls/receipts.js", "clients: [...this.#clients.values()]", "clients: []", "slow/typed-crash", "every result"},
	{"JS: a saved key's receipt never changes", "sdk/js/rooms/server/calls/receipts.js", "oldest.length === 2", "true", "rooms/incremental", "receipts are stored"},
	{"JS: a saved client's receipts never change", "sdk/js/rooms/server/calls/receipts.js", ".map(copyOf)", "", "rooms/incremental", "receipts are stored"},
	{
		"JS: a task leaves in the commit of its result", "sdk/js/rooms/server/tasks/runner.js", "this.cancel(id);",
		"this.#open(task, false); void this.#needs.room.committed().then(() => this.#needs.room.do(() => this.cancel(id)));", "slow/typed-crash", "every result",
	},
	{"JS: a task's work waits for the commit", "sdk/js/rooms/server/tasks/runner.js", "!await room.committed()", "!await true", "slow/typed-crash", "every result"},
	{"JS: an optimistic room's replies wait for the commit", "sdk/js/rooms/server/views/optimistic.js", "!replies?.length && !this.#lastUnanswered.has(session)", "true", "slow/typed-crash", "results are exact"},
	{"JS: an optimistic room's life waits for the commit", "sdk/js/rooms/server/views/optimistic.js", "wasStored ? undefined : new Set()", "undefined", "rooms/optimistic", "neither its life"},
}

// checkJS runs the mutant's tests in a copy of the JavaScript SDK. They must pass without the mutation, and fail with it.
func (m mutant) checkJS(t *testing.T) {
	root := t.TempDir()
	for _, dir := range []string{"bin", "sdk/js", "sdk/store/testdata", "docs", "test/jsbubble"} { // some tests need golden records, examples or fake time
		if err := os.CopyFS(filepath.Join(root, dir), os.DirFS(filepath.Join("../..", dir))); err != nil {
			t.Fatalf("%v; run 'make mutants'", err)
		}
	}
	run := func() ([]byte, error) {
		test := exec.Command("node", "--test-reporter", "tap", "--test-name-pattern", m.run, filepath.Join(root, "sdk/js/test", m.pkg+".test.js"))
		return test.CombinedOutput()
	}
	if out, err := run(); err != nil {
		t.Fatalf("a test fails without the mutation:\n%.2000s", out)
	}
	path := filepath.Join(root, m.file)
	if err := os.WriteFile(path, []byte(m.mutate(t, path)), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, _ := run(); !regexp.MustCompile(`not ok \d+ - .*` + m.run).Match(out) {
		t.Errorf("no test failed:\n%.2000s", out)
	}
}
