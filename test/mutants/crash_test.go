package mutants

// crashMutants switch off the rules that find a room which crashes its backends.
var crashMutants = []mutant{
	{"one crash starts no trace", "internal/crashes/log.go", "a.crashesInRow >= untracedCrashes &&", "a.crashesInRow >= 1 &&", "internal/crashes", "TwoKills"},
	{"a finding needs a backend that has stayed up", "internal/crashes/crash.go", " && !r.began.Before(r.TryAt(end.UpSince))", "", "internal/crashes", "FindingNeeds"},
	{"a finding needs a suspect that runs alone", "internal/crashes/crash.go", "len(causes) == 1", "len(causes) > 0", "internal/crashes", "FindingNeeds"},
	{"a crash at the same uptime proves nothing", "internal/crashes/crash.go", " && !causes[0].mayBeBadDeploy(end)", "", "internal/crashes", "AfterTheProbation"},
	{"an end by chance proves nothing", "internal/crashes/crash.go", " && !causes[0].mayBeChance(end)", "", "internal/crashes", "ChanceExplains"},
	{"a late silence proves nothing", "internal/crashes/crash.go", "return !r.hasBlocked(end)", "return false", "internal/crashes", "ChanceExplains"},
	{"a probe tells a pause from a block", "edge/owner/by_trace.go", "record.IsTry(call) {", "record.IsTry(call) && false {", "edge", "PauseAfterTheStart"},
	{"chance explains only a few crashes", "internal/crashes/crash.go", "r.Crashes >= maxChanceHits || ", "", "internal/crashes", "ChanceExplains"},
	{"a suspected load waits for its try", "internal/crashes/case.go", "isLoadOrAlarm || c == r.Suspect", "isLoadOrAlarm && false || c == r.Suspect", "internal/crashes", "StopsFour"},
	{"one crash in a tick postpones no room", "internal/crashes/case.go", "r.Crashes > 1 ||", "r.Crashes > 0 ||", "internal/crashes", "DuringTicks"},
	{"suspects start at different times", "internal/crashes/case.go", "if c.Rank > 0 {", "if false {", "internal/crashes", "SlowCall"},
	{"a call that ends is cleared", "internal/crashes/record.go", "if !r.suspects(c) {", "if true {", "internal/crashes", "IsCleared"},
	{"a busy handler gets no blame", "internal/crashes/crash.go", " && r.runsRarely(now)", "", "internal/crashes", "DuringTicks"},
	{"a suspect that never returns counts against no other call", "internal/crashes/crash.go", "if r.hasOutlastedSuspect(end) {", "if false {", "internal/crashes", "DifferentRequests"},
	{"blames quarantine a room", "internal/crashes/record.go", "|| r.Blames >= maxBlames", "", "internal/crashes", "ManyFatal"},
	{"the pauses of a crashing room double", "internal/crashes/record.go", "maxRefusalDoublings = 5", "maxRefusalDoublings = 0", "internal/crashes", "DoublingPauses"},
	{"a running version is no repair", "internal/crashes/record.go", "backend > r.Newest && ", "", "internal/crashes", "RunningBackend"},
	{"an untraced crash counts for its version", "internal/crashes/log.go", "record.Versions = a.versions", "record.Versions[0] = a.versions[0]", "internal/crashes", "UntracedCrash"},
	{"a new alarm does not evade the pauses", "internal/crashes/record.go", "< firstAlarmPause<<(r.AlarmRuns-1)", "< 0", "internal/crashes", "SetsAnew"},
	{"a report waits for its backend's end", "internal/crashes/log.go", "gen != 0 && gen <= report.Gen", "false", "internal/crashes", "ReportCounts"},
	{"a crash loop lifts no quarantine", "internal/crashes/log.go", "oldest == 0 || oldest > e.Newest", "true", "internal/crashes", "QuarantineEnds"},
	{"a stale record lifts no quarantine", "internal/crashes/log.go", "record.At < old.At", "false", "internal/crashes", "StaleRecord"},
	{"the isolation of messages is bounded", "edge/room/isolation.go", "g.spent >= maxIsolation", "false", "edge", "TwoCrashes"},
}
