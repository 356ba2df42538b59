package mutants

// crashMutants switch off the rules that find a room which crashes its backends.
var crashMutants = []mutant{
	{"one crash starts no trace", "internal/protocol/crashes/log.go", "a.crashesInRow >= untracedCrashes &&", "a.crashesInRow >= 1 &&", "internal/protocol/crashes", "TwoKills"},
	{"a finding needs a backend that has stayed up", "internal/protocol/crashes/crash.go", " && !r.began.Before(r.TryAt(end.UpSince))", "", "internal/protocol/crashes", "FindingNeeds"},
	{"a finding needs a suspect that runs alone", "internal/protocol/crashes/crash.go", "len(causes) == 1", "len(causes) > 0", "internal/protocol/crashes", "FindingNeeds"},
	{"a crash at the same uptime proves nothing", "internal/protocol/crashes/crash.go", " && !causes[0].mayBeBadDeploy(end)", "", "internal/protocol/crashes", "TheSameUptime"},
	{"an end by chance proves nothing", "internal/protocol/crashes/crash.go", " && !causes[0].mayBeChance(end)", "", "internal/protocol/crashes", "ChanceExplains"},
	{"a late silence proves nothing", "internal/protocol/crashes/crash.go", "return !r.hasBlocked(end)", "return false", "internal/protocol/crashes", "ChanceExplains"},
	{"a probe tells a pause from a block", "edge/owner/by_trace.go", "record.IsTry(call) {", "record.IsTry(call) && false {", "edge", "PauseAfterTheStart"},
	{"chance explains only a few crashes", "internal/protocol/crashes/crash.go", "r.Crashes >= maxChanceHits || ", "", "internal/protocol/crashes", "ChanceExplains"},
	{"a suspected load waits for its try", "internal/protocol/crashes/case.go", "isLoadOrAlarm || c.repeats", "isLoadOrAlarm && false || c.repeats", "internal/protocol/crashes", "StopsFour"},
	{"one crash in a tick postpones no room", "internal/protocol/crashes/case.go", "r.Crashes > 1 ||", "r.Crashes > 0 ||", "internal/protocol/crashes", "DuringTicks"},
	{"suspects start at different times", "internal/protocol/crashes/case.go", "if c.Rank > 0 {", "if false {", "internal/protocol/crashes", "SlowCall"},
	{"a call that ends is cleared", "internal/protocol/crashes/record.go", "if !r.suspects(c) {", "if true {", "internal/protocol/crashes", "IsCleared"},
	{"a busy handler gets no blame", "internal/protocol/crashes/crash.go", " && r.runsRarely(now)", "", "internal/protocol/crashes", "DuringTicks"},
	{"a suspect that never returns counts against no other call", "internal/protocol/crashes/crash.go", "if r.hasOutlastedSuspect(end) {", "if false {", "internal/protocol/crashes", "DifferentRequests"},
	{"blames quarantine a room", "internal/protocol/crashes/record.go", "|| r.Blames >= maxBlames", "", "internal/protocol/crashes", "ManyFatal"},
	{"the pauses of a crashing room double", "internal/protocol/crashes/record.go", "int(r.Findings)-1, maxRefusal)", "0, maxRefusal)", "internal/protocol/crashes", "DoublingPauses"},
	{"a running version is no repair", "internal/protocol/crashes/record.go", "backend > r.Newest && ", "", "internal/protocol/crashes", "RunningBackend"},
	{"an untraced crash counts for its version", "internal/protocol/crashes/log.go", "record.Versions = a.versions", "record.Versions[0] = a.versions[0]", "internal/protocol/crashes", "UntracedCrash"},
	{"a new alarm does not evade the pauses", "internal/protocol/crashes/record.go", "UnixMilli(r.At)) < pause", "UnixMilli(r.At)) < 0*pause", "internal/protocol/crashes", "SetsAnew"},
	{"a report waits for its backend's end", "internal/protocol/crashes/log.go", "gen != 0 && gen <= report.Gen", "false", "internal/protocol/crashes", "ReportCounts"},
	{"a crash loop lifts no quarantine", "internal/protocol/crashes/log.go", "oldest == 0 || oldest > e.Newest", "true", "internal/protocol/crashes", "QuarantineEnds"},
	{"a stale record lifts no quarantine", "internal/protocol/crashes/log.go", "record.At < old.At", "false", "internal/protocol/crashes", "StaleRecord"},
	{"the isolation of messages is bounded", "edge/room/isolation.go", "g.spent >= maxIsolation", "false", "edge", "TwoCrashes"},
}
