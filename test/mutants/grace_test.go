package mutants

var graceMutants = []mutant{
	{"a node's grants end within a short grace", "internal/tunnel/lease.go", "min(g.nodeLimit, g.graceLimit)", "g.nodeLimit", "internal/tunnel", "WithinTheGrace"},
	{"a backend cannot lengthen its lease", "internal/tunnel/lease.go", "min(g.nodeLimit, g.graceLimit)", "g.graceLimit", "internal/tunnel", "WithinTheGrace"},
	{"a grace has a minimum", "internal/tunnel/grace.go", ", MinGrace)", ", 0)", "internal/tunnel", "WithinTheGrace"},
	{"a backend shortens a long grant", "internal/tunnel/lease.go", "min(r.granted, leaseLimit(l.grace))", "r.granted", "internal/tunnel", "ShrinksWithTheGrace"},
	{"a backend cannot lengthen its grace", "edge/owner/backend.go", "min(asked, b.Grace)", "asked", "edge", "OnlyShorten"},
	{"a backend that asks for nothing has the node's grace", "edge/owner/backend.go", "asked == 0", "false", "edge", "OnlyShorten"},
	{"a short grace runs to its end", "edge/owner/graces.go", "t.Gen, t.CurrentGrace(), t)", "t.Gen, t.CurrentGrace()*9/10, t)", "edge", "OnlyShorten"},
	{"a crash report precedes the rooms", "edge/owner/graces.go", "left > 0 &&", "left > time.Hour &&", "edge", "ReportsPrecede"},
	{"a cloned machine is not local", "internal/tunnel/exit.go", "|| !isFromHere", "&& !isFromHere", "internal/tunnel", "FromThisMachine"},
	{"a shorter grace cuts the lease", "internal/tunnel/lease.go", "change.To < change.From", "false", "internal/tunnel", "GraceFollows"},
	{"a node's grace follows its grants", "edge/owner/tunnel.go", "t.grace.Store(int64(t.backend.graceFor(asked)))", "", "edge", "ChangedGrace"},
	{"JS: a backend shortens a long grant", "sdk/js/backend/tunnel/tunnel.js", "Math.min(size, lease.longest)", "size", "backend/grace", "grants more"},
	{"JS: a short lease ends before the grace", "sdk/js/backend/tunnel/lease.js", "grace * 0.9", "grace", "backend/grace", "grants more"},

	{"pings for round trips are bounded", "edge/client/probes.go", " && len(due) < limit", "", "edge/client", "ProbesAreBounded"},
}
