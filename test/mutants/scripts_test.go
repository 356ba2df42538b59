package mutants

import (
	"path/filepath"
	"testing"
)

// In these mutants, file is in sdk/js/backend, and run selects scripts of test/scripts.
var scriptMutants = []mutant{
	{"load waits for the lease after the store's open", "room/room.js", "begin(handler);\n    if (await this.awaitLease() !== \"loading\") return;", "begin(handler);", "", "start/load.*open"},
	{"leave waits for the lease", "sessions/sessions.js", `await room.awaitLease() !== "active"`, `room.phase !== "active"`, "", "sessions/leave_waits"},
	{"a failed creation is deleted", "room/discard.js", "await commits.delete()", "undefined", "", "start/create_is_canceled"},
	{"the caller with the most loses first", "requests/key-budget.js", "this.#shares.get(entry.caller) === largest", "true", "", "keys/anonymous"},
	{"an exception undoes no keyed request", "room/room.js", "this.stored?.checkpointDue ||", "", "", "keys/.*shares_its_commit"},
	{"a key outlives its room", "commit/commits.js", "stored.keyed.encodeRecent()", "undefined", "", "keys/.*deletion"},
	{"a 503 that changes the room is remembered", "requests/requests.js", "await stored?.isUnchangedSince(this.#room.before)", "true", "", "keys/.*503"},
	{"the sender of a failed message is told", "sessions/session.js", "this.lost.push(seq);", "", "", "sessions/.*told_without"},

	{"a stored kind wins over the name", "room/kinds.js", "name = stored || offered", "name = offered", "", "kinds/.*wins_over"},
	{"no other handlers get a stored kind", "room/kinds.js", "stored && !declared", "false", "", "kinds/.*lacks"},
	{"no post is committed before its pin", "commit/commits.js", "hasNewAlarm || outbox?.posts.length", "hasNewAlarm", "", "posting/no_post_is"},
	{"a post waits for the lease", "posts/sender.js", "if (!lease.held)", "if (false)", "", "posting/a_post_waits"},
	{"the next batch waits for a failure's commit", "posts/failures.js", "room.commits?.after((saved) => saved && done());", "done();", "", "posting/later_posts"},
	{"a room with posts keeps its reminder", "room/reminder.js", "posts.rest.due", "Infinity", "", "posting/a_released_room"},
	{"a tombstone's posts pass from seal to seal", "store/store.js", "...outbox && { outbox }, ", "", "", "posting/.*outlast_backends"},
	{"another's senders fence a first commit", "commit/room-writer.js", " && !state.senders", "", "", "posts/a_first_commit"},
	{"a batch is answered after its commit", "requests/requests.js", "this.#sendAfterCommit(exchange.prepare(reply)));", "exchange.prepare(reply).send());", "", "posts/a_duplicate_is"},

	{"a commit confirms only what it has captured", "commit/commits.js", "(this.#waiters.peek()?.change ?? Infinity) <= commit.change", "this.#waiters.length", "", "commits/.*only_what"},
	{"a room is saved only as far as its commit", "commit/stored.js", "this.saved = change;", "this.saved = this.changes;", "", "commits/.*only_what"},
	{"an acknowledgement has the number at its commit", "sessions/sessions.js", "session.lastSaved = last;", "session.lastSaved = session.lastHandled;", "", "commits/.*only_what"},
	{"a release waits for the commit in flight", "commit/commits.js", "await this.#stall(CAUSES.save, this.#flight)?.catch(ignore);", "if (this.#flight) return;", "", "commits/a_(release|move|deletion)_waits"},
	{"a failed handler waits for the commit in flight", "commit/commits.js", "await this.#flight?.catch(ignore); // the checkpoint", "// the checkpoint", "", "commits/a_failed_handler"},
	{"a failed handler undoes no alarm", "room/alarm.js", "if (!room.deletion) await stored.takeCheckpoint();", "", "", "commits/.*undoes_no_alarm"},
	{"an alarm waits for the commit of its last run", "room/alarm.js", " && this.#ranAt <= (stored?.saved ?? 0)", "", "", "commits/.*runs_again"},
	{"an alarm waits for its own commit", "room/alarm.js", " && isStored", "", "", "commits/.*its_own_commit"},
	{"a stalled store pauses its room", "commit/schedule.js", "now + this.#pauseAfter", "Infinity", "", "commits/a_stalled"},
	{"saveEvery stalls no sender", "commit/schedule.js", "unsaved >= MAX_UNSAVED", "false", "", "commits/.*sent_much"},
	{"a stop commits before its tunnel closes", "router.js", "room.commits?.saveWithRetries()", "false", "", "commits/a_stop"},
	{"a deletion waits for its files", "commit/room-writer.js", "await this.cleaner.drain();", "", "", "commits/a_deleted_room"},
	{"the handler error waits for the lease", "room/failures.js", "await room.awaitLease() === \"gone\" || !lease.held", "false", "", "errors/.*waits_for_the_lease"},
	{"a player is expected until the join", "sessions/rejoins.js", "new Set(this.#missing)", "new Set()", "", "presence/.*second_crash"},

	{"a confirmation waits for its commit", "commit/confirmations.js", "commits.after((saved) => {", "((finish) => finish(true))((saved) => {", "", "confirmations/.*follows_the_write"},
	{"a commit that omits a new room confirms nothing", "commit/confirmations.js", "Boolean(stored.committed.content || room.deletion || stored.isDeferred)", "true", "", "confirmations/a_new_room"},
	{"a confirmation does not wait for saveEvery", "commit/confirmations.js", "commits.hurry();", "", "", "confirmations/.*saveEvery"},
	{"a check counts all of its posts", "posts/sender.js", "checkSpace(posts.length,", "checkSpace(1,", "", "posting/a_check_counts"},

	{"only committed posts are sent", "posts/sender.js", "outbox = this.#room.stored?.committed.outbox;", "outbox = this.#room.stored?.outbox.snapshot(this.#room.name);", "", "posting/.*only_the_posts"},
	{"a name and its ID share a queue", "posts/sender.js", "this.#queueOf(roomOf(app, post.target))", "this.#queueOf(post.target)", "", "posting/a_name_and"},
	{"a duplicate post reaches no handler", "posts/receiver.js", "earlier !== undefined", "false", "", "posts/duplicates_reach"},
	{"a lost refusal is repeated", "posts/senders.js", "HANDLED : last.outcome", "HANDLED : HANDLED", "", "posts/a_refusal_ends"},
	{"a forgotten sender's post is not handled", "posts/senders.js", "this.#horizon && post.time", "false && post.time", "", "posts/a_deletion_forgets"},
}

func TestEveryScriptMutantMatchesItsFile(t *testing.T) {
	for _, m := range scriptMutants {
		m.mutate(t, filepath.Join("../../sdk/js/backend", m.file))
	}
}
