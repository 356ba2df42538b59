package mutants

const alarmModel = "test/simulation/alarm_test.go"

// modelMutants switch off a rule of the design in the simulation's own models. A schedule must then fail.
var modelMutants = []mutant{
	{rule: "model: no commit of an alarm before its hold", file: alarmModel, code: "return r.alarm != r.committed", replacement: "return false"},
	{rule: "model: no rest after an unknown commit", file: alarmModel, code: "case r.dirty:", replacement: "case false:"},
	{rule: "model: no rest without opening the store", file: alarmModel, code: "case r.writer == nil:", replacement: "case false:"},
	{rule: "model: a failed release is repeated", file: "test/simulation/reminder_test.go", code: "|| n.w.serves ||", replacement: "|| true ||"},
	{rule: "model: an alarm waits for the wall clock", file: alarmModel, code: "case left <= 0:", replacement: "case left <= releaseAfter:"},
}
