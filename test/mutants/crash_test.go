package mutants

// crashMutants switch off the rules that find a room which crashes its backends.
var crashMutants = []mutant{
	{"one crash starts no trace", "internal/crashes/log.go", "a.streak >= untracedCrashes &&", "a.streak >= 1 &&", "internal/crashes", "TwoKills"},
	{"a verdict needs a backend that has stayed up", "internal/crashes/verdict.go", " && !w.began.Before(w.TryAt(end.UpSince))", "", "internal/crashes", "VerdictNeeds"},
	{"a verdict needs a suspect that runs alone", "internal/crashes/verdict.go", "len(tried) == 1 && len(accused) == 1", "len(tried) > 0", "internal/crashes", "VerdictNeeds"},
	{"a crash at the same uptime proves nothing", "internal/crashes/verdict.go", " && !tried[0].mayBeBadDeploy(end)", "", "internal/crashes", "AfterTheProbation"},
	{"a suspected load waits for its try", "internal/crashes/case.go", "isLoadOrAlarm || c == r.Suspect", "isLoadOrAlarm && false || c == r.Suspect", "internal/crashes", "StopsFour"},
	{"one crash in a tick postpones no room", "internal/crashes/case.go", "r.Crashes > 1 ||", "r.Crashes > 0 ||", "internal/crashes", "DuringTicks"},
	{"suspects start at different times", "internal/crashes/case.go", "if c.Rank > 0 {", "if false {", "internal/crashes", "SlowCall"},
	{"a call that ends is acquitted", "internal/crashes/record.go", "if !r.suspects(c) {", "if true {", "internal/crashes", "Acquitted"},
	{"a busy handler gets no blame", "internal/crashes/verdict.go", " && r.runsRarely(now)", "", "internal/crashes", "DuringTicks"},
	{"a suspect that never returns counts against no other call", "internal/crashes/verdict.go", "if w.hasOutlastedSuspect(end) {", "if false {", "internal/crashes", "DifferentRequests"},
	{"blames quarantine a room", "internal/crashes/record.go", "|| r.Blames >= maxBlames", "", "internal/crashes", "ManyFatal"},
	{"the pauses of a guilty room double", "internal/crashes/record.go", "maxRefusalDoublings = 5", "maxRefusalDoublings = 0", "internal/crashes", "DoublingPauses"},
	{"a running version is no repair", "internal/crashes/record.go", "backend > r.Newest && ", "", "internal/crashes", "RunningBackend"},
	{"an untraced crash counts for its version", "internal/crashes/log.go", "record.Versions = a.versions", "record.Versions[0] = a.versions[0]", "internal/crashes", "UntracedCrash"},
	{"a new alarm does not evade the pauses", "internal/crashes/record.go", "< firstAlarmPause<<(r.AlarmRuns-1)", "< 0", "internal/crashes", "SetsAnew"},
	{"a report waits for its backend's end", "internal/crashes/log.go", "gen != 0 && gen <= report.Gen", "false", "internal/crashes", "ReportCounts"},
	{"a crash loop lifts no quarantine", "internal/crashes/log.go", "oldest == 0 || oldest > e.Newest", "true", "internal/crashes", "QuarantineEnds"},
	{"a stale record lifts no quarantine", "internal/crashes/log.go", "record.At < old.At", "false", "internal/crashes", "StaleRecord"},
	{"the isolation of messages is bounded", "edge/room/isolation.go", "g.spent >= maxIsolation", "false", "edge", "TwoCrashes"},
}
