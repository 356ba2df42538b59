package mutants

const (
	requestMachine = "internal/protocol/delivery/request.go"
	requestModel   = "test/simulation/request_test.go"
	exchangeModel  = "test/simulation/exchange_test.go"
)

// simulatedRequestMutants switch off a rule of a request's state machine, or of the models around it. A schedule must then fail.
var simulatedRequestMutants = []mutant{
	{rule: "request: an unsafe one is not repeated", file: requestMachine, code: "q.Idempotence == Unsafe || ", replacement: ""},
	{rule: "request: a lost one needs its body", file: requestMachine, code: "|| q.bodyDropped ", replacement: ""},
	{rule: "request: an unhandled one needs its body", file: requestMachine, code: " && !q.bodyDropped", replacement: ""},
	{rule: "request: few attempts are lost", file: requestMachine, code: " || q.lost == MaxLostAttempts", replacement: ""},
	{rule: "request: no repeat follows a response", file: requestMachine, code: "return Abort, code", replacement: "return Repeat, code"},
	{rule: "request: no refusal follows a response", file: requestMachine, code: "return Abort\n", replacement: "return Fail\n"},
	{rule: "request: a sent attempt does not wait", file: requestMachine, code: "q.attempt.sent > 0", replacement: "false"},
	{rule: "request: a handler starts with the first part", file: requestMachine, code: "a.opened && a.sent > 0", replacement: "a.opened && a.sent > 1"},
	{rule: "request: no refusal follows a lost attempt", file: requestMachine, code: "q.lost > 0 || ", replacement: ""},
	{rule: "request: no refusal follows a sent body", file: requestMachine, code: " || q.attempt.mayBeSeen()", replacement: ""},
	{rule: "request: only the backend's side rules a handler out", file: requestMachine, code: "!byBackend || ", replacement: ""},
	{rule: "request: only the first part rules a handler out", file: requestMachine, code: " || a.sent > 1", replacement: ""},
	{rule: "request: a repeat is marked", file: requestMachine, code: "q.Idempotence == Keyed && q.lost > 0", replacement: "false"},
	{rule: "request: a refused stream is sent whole", file: requestMachine, code: "return SendWhole, code", replacement: "return Repeat, code"},
	{rule: "request: a key is committed with its change", file: commitModel, code: " Requests: r.keys,", replacement: ""},
	{rule: "request: a release closes what has begun", file: exchangeModel, code: "r.begun = append(r.begun, x)", replacement: ""},
	{rule: "request: only a safe one is sent early", file: requestModel, code: "q.fate.Idempotence == delivery.Safe && ", replacement: ""},
	{rule: "request: a node's own refusal is not the backend's", file: requestModel, code: "wire.CodeTryLater, false", replacement: "wire.CodeTryLater, true"},
}
