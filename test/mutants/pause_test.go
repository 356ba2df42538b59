package mutants

var pauseMutants = []mutant{
	{"a replacement does not shorten the grace", "edge/owner/backend.go", "time.Until(end)", "0*time.Until(end)", "edge", "DoesNotShorten"},
	{"a grace period counts from the last tunnel's end", "edge/owner/backend.go", "b.endedTunnels.Load() == ended", "b.endedTunnels.Load() >= ended", "edge", "EarlierGracePeriod"},
	{"a silent backend waits for a replacement", "edge/owner/backend.go", "b.awaitReplacement(ctx, gen)", "", "edge", "ThroughAPause"},
	{"a replacement must respond", "edge/owner/silence.go", "b.owner.responds(ctx, other.ID)", "other.ID != 0", "edge", "CannotRunThem"},
	{"a backend that returns has not crashed", "edge/room/crashes.go", "l.env.LiveBackend(c.backend); live", "l.env.LiveBackend(c.backend); live && false", "edge", "IsNoCrash"},
	{"all nodes count a message's crashes", "edge/owner/suspects.go", "t.owner.Remote.AnnounceInFlight(b.App, b.id, report)", "", "edge", "StopsThreeAtMost"},
	{"a closed session's messages stay in flight", "edge/owner/member.go", "m.noteDeparture()", "", "edge", "StopsThreeAtMost"},
	{"the owner node isolates the messages of all nodes", "edge/owner/suspects.go", "seq > m.lastSuspect", "seq > 0", "edge", "StopsThreeAtMost"},
}
