package mutants

var commitMutants = []mutant{
	{"a commit confirms only what it has captured", "sdk/internal/commit/commits.go", "c.waiters[n].change <= change", "true", "test/scripts", "TestScripts/commits/.*only_what/go"},
	{"a room is saved only as far as its commit", "sdk/internal/commit/stored.go", "st.saved = c.change", "st.saved = st.changes", "test/scripts", "TestScripts/commits/.*only_what/go"},
	{"an acknowledgement has the number at its commit", "sdk/worker.go", "w.up.Ack(channel, ack.seq)", "w.up.Ack(channel, s.lastHandled)", "test/scripts", "TestScripts/commits/.*only_what/go"},
	{"one commit is in flight", "sdk/internal/commit/commits.go", "case c.flight == nil && c.Uncommitted()", "case c.Uncommitted()", "test/scripts", "TestScripts/commits/.*only_what/go"},
	{"a failed commit confirms nothing", "sdk/internal/commit/commits.go", "next.err == nil {", "true {", "test/scripts", "TestScripts/commits/a_fenced/go"},
	{"a release waits for the commit in flight", "sdk/internal/commit/commits.go", "Save() error {\n\tc.handleFailure(c.AwaitFlight())", "Save() error {", "test/scripts", "TestScripts/commits/a_(release|move|deletion)_waits/go"},
	{"a failed handler waits for the commit in flight", "sdk/internal/commit/commits.go", "_ = c.AwaitFlight() // the checkpoint", "// the checkpoint", "test/scripts", "TestScripts/commits/a_failed_handler/go"},
	{"a failed handler undoes no alarm", "sdk/alarm.go", "err = st.TakeCheckpoint()", "", "test/scripts", "TestScripts/commits/.*undoes_no_alarm/go"},
	{"an alarm waits for the commit of its last run", "sdk/alarm.go", " && a.stored.IsCommitted(a.ranAt)", "", "test/scripts", "TestScripts/commits/.*runs_again/go"},
	{"an alarm waits for its own commit", "sdk/alarm.go", "isStored := a.saved.Time != 0 && a.saved.Time <= time.Now().UnixMilli()", "isStored := true", "test/scripts", "TestScripts/commits/.*its_own_commit/go"},
	{"a stalled store pauses its room", "sdk/internal/commit/schedule.go", "now.Sub(s.behindSince) >= s.pauseAfter", "false", "test/scripts", "TestScripts/commits/a_stalled/go"},
	{"saveEvery stalls no sender", "sdk/internal/commit/schedule.go", "s.unsaved[client] >= maxUnsaved", "false", "test/scripts", "TestScripts/commits/.*sent_much/go"},
	{"a stop commits before its tunnel closes", "sdk/internal/commit/commits.go", "c.stopping.Store(true)", "", "test/scripts", "TestScripts/commits/a_stop/go"},
	{"a deletion waits for its files", "sdk/internal/commit/room_writer.go", "return w.cleaner.await(0)", "return nil", "test/scripts", "TestScripts/commits/a_deleted_room/go"},
	{"the handler Error waits for the lease", "sdk/failures.go", "fl.b.lease.Wait(fl.life.ctx.Done())", "true", "test/scripts", "TestScripts/errors/.*waits_for_the_lease/go"},
	{"a player is expected until the join", "sdk/rejoins.go", "slices.AppendSeq([]store.Player{}, maps.Keys(j.missing))", "slices.AppendSeq([]store.Player{}, maps.Keys(map[store.Player]bool{}))", "test/scripts", "TestScripts/presence/.*second_crash/go"},
	{"a checkpoint copies the result of Save", "sdk/internal/commit/stored.go", "bytes.Clone(content)", "content[:]", "sdk", "CommitCopies"},
}
