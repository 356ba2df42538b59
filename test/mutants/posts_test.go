package mutants

var postMutants = []mutant{
	{"only committed posts are sent", "sdk/post_sender.go", "range s.committed.Posts {", `range s.outbox.State("").Posts {`, "test/scripts", "TestScripts/posting/.*only_the_posts/go"},
	{"no commit of a post before its pin", "sdk/internal/commit/stored.go", " || len(c.state.Outbox.Posts) > 0", "", "test/scripts", "TestScripts/posting/no_post_is/go"},
	{"no tombstone with posts before its pin", "sdk/internal/commit/commits.go", "if len(remains.Outbox.Posts) > 0 {", "if false {", "test/scripts", "TestScripts/posting/.*closes_its_clients/go"},
	{"a room with posts keeps its reminder", "sdk/room_life.go", "retry: earlier(forPosts.retry, forAlarm.retry)", "retry: forAlarm.retry", "sdk", "DeletedRoomDoesNotWait"},
	{"a target has one batch in flight", "sdk/post_queue.go", " && q.inFlight == 0", "", "test/scripts", "TestScripts/posting/.*one_batch/go"},
	{"a name and its ID share a queue", "sdk/post_sender.go", "s.fillQueues(att.tun.App())", "s.fillQueues(wire.AppID{})", "test/scripts", "TestScripts/posting/a_name_and/go"},
	{"the next batch waits for the commit of a failure", "sdk/post_sender.go", "q.isReady(now) && isCommitted(q.resumeAfter)", "q.isReady(now)", "test/scripts", "TestScripts/posting/later_posts_wait/go"},
	{"a lost try may have been handled", "sdk/post_queue.go", " || n.Counter <= q.lostUpTo", "", "test/scripts", "TestScripts/posting/.*after_a_lost_try/go"},
	{"a duplicate post reaches no handler", "sdk/internal/posts/senders.go", "i < 0 || post.Number.After(l.list[i].Last)", "true", "test/scripts", "TestScripts/posts/duplicates_reach"},
	{"a post's number is committed with its effect", "sdk/internal/commit/stored.go", ", Senders: st.content.Senders(false)", "", "test/scripts", "TestScripts/posts/duplicates_reach"},
	{"a batch is answered after its commit", "sdk/post_receiver.go", "p.requests.respondAfterCommit(q) // an abandoned", "q.respond() // an abandoned", "test/scripts", "TestScripts/posts/a_fenced_target/go"},
	{"a lost refusal is repeated", "sdk/internal/posts/senders.go", "return false, l.list[i].Outcome", "return false, wire.PostHandled", "test/scripts", "TestScripts/posts/a_refusal_ends"},
	{"a forgotten sender's post is not handled", "sdk/internal/posts/senders.go", "l.horizon != 0 &&", "false &&", "test/scripts", "TestScripts/posts/a_deletion_forgets/go"},
	{"senders outlive their target", "sdk/internal/commit/commits.go", "return c.delete(c.content.Outbox(), c.content.Senders(true))", "return c.delete(c.content.Outbox(), store.Senders{})", "test/scripts", "TestScripts/posts/a_deleted_target/go"},
	{"a first commit is fenced by another's senders", "sdk/internal/commit/room_writer.go", " || !found.Senders.Equal(store.Senders{})", "", "test/scripts", "TestScripts/posts/a_first_commit/go"},
	{"a post needs its sender's epoch", "edge/owner/posts.go", "!c.isAssigned(try.Room, try.Epoch)", "false", "edge", "PostOfAFormer"},
}
