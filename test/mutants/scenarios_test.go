package mutants

// scenarioMutants has a mutant for each fault scenario that runs in fake time. A scenario that passed with its mutant would show that
// the rig hides something, as a kill once did that left the store to the killed backend.
var scenarioMutants = mutantsOfScenarios([]scenarioMutant{
	{
		"a backend is gone after its grace period", "edge/owner/graces.go", "Add(grace + g.afterOutage", "Add(3*grace + g.afterOutage",
		[]string{"F01"},
	},
	{
		"a backend keeps its rooms for its grace period", "edge/owner/graces.go", "time.Until(end)", "0*time.Until(end)",
		[]string{"F19"},
	},
	{
		"a backend keeps its rooms on a new tunnel", "edge/owner/tunnel.go", "row.Backend == id && row.Epoch == kept", "false",
		[]string{"F05", "F08", "F14", "F23_NodesDrain", "F23_NodesStop", "F31", "F11_NodeThatCannotSend", "F11_NodeThatCannotReceive", "F25"},
	},
	{
		"a client resends what was not acknowledged", "sdk/client_queue.go", "q.out = nil\n", "q.out = nil\n\tq.dropOldest(len(q.pending))\n",
		[]string{"F10", "F26", "F37"},
	},
	{
		"an SDK tries another node at once", "internal/protocol/redial/redial.go", "wait = backoff.Jitter(s.delay)", "wait = MaxDelay",
		[]string{"F29", "F32"},
	},
	{
		"an acknowledgement waits for the commit", "sdk/worker.go", "w.commits.Uncommitted()", "false",
		[]string{"F33"},
	},
	{
		"a backend learns the other nodes", "sdk/connector.go", "!c.cfg.FixedAddrs", "false",
		[]string{"F40", "F41"},
	},
	{
		"an election takes three seconds at most", "cluster/consensus/replica.go",
		"Heartbeat: time.Second, Election: time.Second", "Heartbeat: 3 * time.Second, Election: 3 * time.Second",
		[]string{"F07"},
	},
	{
		"a lease ends soon after its last renewal", "cluster/leader.go", "limit := l.expireAfter()", "limit := 2 * l.expireAfter()",
		[]string{"F09_RoomsLeaveTheMinority", "F09_RoomsLeaveAMinority", "F46"},
	},
	{
		"a leader renews a lease without a write", "cluster/leader.go",
		"l.replica().ConfirmLeadership(ctx, term) == nil", "term > 0 && l.replica().Barrier(ctx) == nil",
		[]string{"F34", "F35"},
	},
	{
		"a node notices that it has dropped out", "cluster/dropout.go", "return hears &&", "return false && hears &&",
		[]string{"F38"},
	},
	{
		"the voters replace a leader whose disk hangs", "cluster/consensus/watchdog.go", "w.handOverIfStalled()\n\t\t\tw.takeOverIfStalled()", "",
		[]string{"F17_LeaderWithAHangingDisk"},
	},
	{
		"a failed sync stops the node", "cluster/consensus/segment.go", "err := f.Sync()", "var err error\n\t_ = f.Sync()",
		[]string{"F17_LeaderExits"},
	},
	{
		"an app with the setting plays without a quorum", "internal/protocol/lease/permit.go", " && p.Waived()", " && false",
		[]string{"F45"},
	},
	{
		"a third node relays a link", "cluster/relay_dial.go", "return m.Lease == 0 ||", "return m.Lease > 0 ||",
		[]string{"F30"},
	},
	{
		"a drain can be canceled", "placement/command_backend.go", "role := RoleOpen", "role := RoleDrained",
		[]string{"F23_Backends"},
	},
	{
		"a slow write stops no replica", "cluster/consensus/watchdog.go",
		"r.log.writeError(); err != nil {", "r.log.writeError(); err != nil || r.disk.stallDuration() > 100*time.Millisecond {",
		[]string{"F17_SlowDisk", "F36_LeaderOutlasts"},
	},
	{
		// The mutant's limit lies about halfway between a punctual renewal and one that is retransmitted once.
		"a lease outlasts a late renewal", "cluster/leader.go", "limit := l.expireAfter()", "limit := l.expireAfter() / 9",
		[]string{"F13"},
	},
	{
		"the rooms of a killed backend move", "edge/owner/graces.go", "if expired &&", "if false && expired &&",
		[]string{"F15"},
	},
	{
		"a cut-off node asks its clients to leave", "edge/client/drain.go", "leavesSafely(c) && ", "false && ",
		[]string{"F39"},
	},
	{
		"a recovery starts a new generation", "cluster/offline.go",
		"max(last+1, c.Generation+1, generationAt(time.Now()))", "max(last, c.Generation)",
		[]string{"F27"},
	},
})

// A scenarioMutant is a mutant that each of several scenarios must catch.
type scenarioMutant struct {
	rule, file, code, replacement string
	scenarios                     []string // the starts of their names
}

func mutantsOfScenarios(list []scenarioMutant) (all []mutant) {
	for _, m := range list {
		for _, name := range m.scenarios {
			all = append(all, mutant{name + ": " + m.rule, m.file, m.code, m.replacement, "test/cluster", "TestFakeTime$/region/" + name})
		}
	}
	return all
}
