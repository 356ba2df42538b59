package mutants

var requestMutants = []mutant{
	{"a request that was sent is not repeated", "edge/room/request.go", "s.toBackend.Next() > 1", "false", "edge", "RequestEndsWithItsFlow"},
	{"a request that passed a tunnel is not unhandled", "edge/owner/request.go", "m.toBackend.Next() == 1", "true", "edge", "MayHaveSeen"},
	{"a request is opened on one tunnel only", "edge/owner/member.go", "m.info.Kind.IsRequest() && m.state == memberOpen", "false", "edge", "MayHaveSeen"},
	{"a finished response outlives its room", "tunnel/request.go", "ch.responds && ", "false && ", "tunnel", "OutlivesItsRoom"},
}
