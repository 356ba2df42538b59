package mutants

const (
	alarmModel   = "test/simulation/alarm_test.go"
	backendModel = "test/simulation/backend_test.go"
	commitModel  = "test/simulation/commit_test.go"
)

// modelMutants switch off a rule of the design in the simulation's own models. A schedule must then fail.
var modelMutants = []mutant{
	{rule: "model: no commit of an alarm before its hold", file: alarmModel, code: "return r.alarm != r.committed", replacement: "return false"},
	{rule: "model: no rest after an unknown commit", file: alarmModel, code: "case r.uncommitted():", replacement: "case false:"},
	{rule: "model: no rest without opening the store", file: alarmModel, code: "case r.writer == nil:", replacement: "case false:"},
	{rule: "model: a failed release is repeated", file: "test/simulation/reminder_test.go", code: "|| n.w.serves ||", replacement: "|| true ||"},
	{rule: "model: an alarm waits for the wall clock", file: alarmModel, code: "case left <= 0:", replacement: "case left <= releaseAfter:"},

	{rule: "model: a commit confirms only what it has captured", file: commitModel, code: "r.saved = c.change", replacement: "r.saved = r.changes"},
	{rule: "model: a commit confirms only its own alarm", file: commitModel, code: "r.committed = c.state.Alarm", replacement: "r.committed = r.alarm"},
	{rule: "model: one commit is in flight", file: commitModel, code: "case r.writing:", replacement: "case false:"},
	{rule: "model: a commit writes the message numbers of its content", file: commitModel, code: "err := b.write(r, c)", replacement: "c.state.Handled = r.capture().state.Handled; err := b.write(r, c)"},
	{rule: "model: a commit writes the alarm of its content", file: commitModel, code: "err := b.write(r, c)", replacement: "c.state.Alarm = r.alarm; err := b.write(r, c)"},
	{rule: "model: a duplicate waits for the commit of its original", file: backendModel, code: `b.reach("a backend skips a duplicate", seq)`, replacement: "c.acknowledge(seq)"},
	{rule: "model: deletions keep their order", file: commitModel, code: "append(c.obsolete, name)", replacement: "append([]string{name}, c.obsolete...)"},

	{rule: "model: a short grace runs to its end", file: "test/simulation/owner_test.go", code: "t.gen, t.grace,", replacement: "t.gen, t.grace-t.backend.grace/4,"},
	{rule: "model: a backend shortens an older node's grants", file: backendModel, code: "min(granted, b.longestLease())", replacement: "granted"},
}
