package mutants

// crashMutants switch off the rules that find a room which crashes its backends.
var crashMutants = []mutant{
	{"one crash convicts no call", "internal/crashes/verdict.go", "cause != nil && cause.runsSuspect()", "cause != nil", "internal/crashes", "KilledBackends"},
	{"a suspect runs alone", "internal/crashes/turns.go", "return q.suspects == 0", "return true", "internal/crashes", "StopsThree"},
	{"a room's wait for turns is bounded", "internal/crashes/turns.go", "return r.began.Add(left)", "return r.began.Add(left + longWait)", "internal/crashes", "SlowCall"},
	{"a call that ends is acquitted", "internal/crashes/trace.go", "r.state == running && r.runsSuspect()", "false", "internal/crashes", "Acquitted"},
	{"a busy handler gets no blame", "internal/crashes/verdict.go", "isProven || r.runsRarely(end.At)", "true", "internal/crashes", "KilledBackends"},
	{"blames quarantine a room", "internal/crashes/record.go", "|| r.Blames >= maxBlames", "", "internal/crashes", "ManyFatal"},
	{"a room keeps all versions that it has crashed", "internal/crashes/record.go", "if r.Crashes > 1 {", "if false {", "internal/crashes", "TwoVersions"},
	{"a running version is no repair", "internal/crashes/record.go", "backend > r.Newest && ", "", "internal/crashes", "RunningBackend"},
	{"an untraced crash counts for its version", "internal/crashes/log.go", "record.addVersion(a.versions[2])", "", "internal/crashes", "UntracedCrash"},
	{"a new alarm does not evade the pauses", "internal/crashes/record.go", "= evadesPauses,", "= evadesPauses && false,", "internal/crashes", "SetsAnew"},
	{"a report waits for its backend's end", "internal/crashes/log.go", "gen != 0 && gen <= report.Gen", "false", "internal/crashes", "ReportCounts"},
	{"a crash loop lifts no quarantine", "internal/crashes/log.go", "oldest == 0 || oldest > e.Newest", "true", "internal/crashes", "QuarantineEnds"},
	{"a stale record lifts no quarantine", "internal/crashes/log.go", "record.At < old.At", "false", "internal/crashes", "StaleRecord"},
	{"the isolation of messages is bounded", "edge/room/isolation.go", "g.spent >= maxIsolation", "false", "edge", "TwoCrashes"},
}
