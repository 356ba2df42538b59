package mutants

var reminderMutants = []mutant{
	{"a hold needs the row's epoch", "placement/reminder.go", "row.epoch != h.Epoch || ", "", "placement", "Reminder"},
	{"a reminder's time needs the row's epoch", "placement/reminder.go", "row.epoch == r.Epoch && ", "", "placement", "Reminder"},
	{"a reminder's time needs the current tunnel", "placement/reminder.go", "c.backends.get(row.backend).Gen == r.Gen", "true", "placement", "Reminder"},
	{"a late release leaves a later hold", "placement/reminder.go", "> r.Seen:", "> r.Seen && false:", "placement", "Reminder"},
	{"a pin commits after a release of unknown outcome", "edge/owner/reminders.go", " && !a.restMayCommit", "", "edge", "Reminder"},
	{"a failed release is repeated", "edge/owner/release.go", "err == nil || errors", "true || errors", "edge", "StaysFrozen"},
	{"a release waits for the room's pin", "edge/owner/release.go", "if pinning != nil {", "if pinning != nil && false {", "edge", "Reminder"},
}
