package sdk

import (
	"bytes"
	"log/slog"
	"strconv"
	"strings"
	"testing"
)

func TestLogCallsARoomByItsNameAndID(t *testing.T) {
	for name, want := range map[string]struct{ attrs, label string }{
		"":             {"msg=line room=7\n", "7"},
		"bag:ann":      {"msg=line room=7 roomName=bag:ann\n", `"bag:ann" (7)`},
		"a\n\x1b[2J b": {`msg=line room=7 roomName="a\n\x1b[2J b"` + "\n", `"a\n\x1b[2J b" (7)`},
	} {
		var out bytes.Buffer
		env := &roomEnv{id: 7, b: &Backend{cfg: BackendConfig{Log: slog.New(slog.NewTextHandler(&out, nil))}}}
		env.name.offer(name)

		env.logger().Info("line")
		if !strings.HasSuffix(out.String(), want.attrs) {
			t.Errorf("the line is %q, want the end %q", &out, want.attrs)
		}

		out.Reset()
		(&caughtPanic{value: "a bug"}).log(env, "Load")
		if quoted := strconv.Quote("panic in Load of room " + want.label + ": a bug\n\n"); !strings.Contains(out.String(), quoted) {
			t.Errorf("the line is %s, want %s", &out, quoted)
		}
	}
}

func TestPanicValueCannotForgeALogLine(t *testing.T) {
	var out bytes.Buffer
	env := &roomEnv{id: 7, b: &Backend{cfg: BackendConfig{Log: slog.New(slog.NewTextHandler(&out, nil))}}}
	(&caughtPanic{value: "no item é%s\n\x1b\u202e"}).log(env, "Load")
	if want := strconv.Quote(`panic in Load of room 7: no item é%s\n\x1b\u202e` + "\n\n"); !strings.Contains(out.String(), want) {
		t.Errorf("the line is %s, want %s", &out, want)
	}
}
