package wire

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestAgentControlMessages(t *testing.T) {
	if got := AppendAgentControl(nil, AgentHello, []byte{byte(AgentReconnects)}); string(got) != "\x02\x01\xfe" {
		t.Errorf("the hello is %q", got)
	}
	for message, want := range map[string]AgentControl{
		"\x01\x01\xfe": AgentHello, "\x09\xfe": AgentPing, "beat\x0a\xfe": AgentPong, "\x03\xe8\x08\xfe": AgentClose,
		"": 0, "\xfe": 0, "\x01\xfe": 0, "\x07\xfe": 0, "\x09\xfe\xff": 0, strings.Repeat("x", 126) + "\x09\xfe": 0,
	} {
		if kind, payload := CutAgentControl([]byte(message)); kind != want || kind != 0 && string(payload) != message[:len(message)-2] {
			t.Errorf("%q has kind %d and payload %q, want kind %d", message, kind, payload, want)
		}
	}
}

func FuzzAgentControl(f *testing.F) {
	f.Add(AppendAgentControl(nil, AgentPing, []byte("a")))
	f.Fuzz(func(t *testing.T, message []byte) {
		kind, payload := CutAgentControl(message)
		_, isBinary := CutBinaryMarker(message)
		if kind != 0 && (isBinary || utf8.Valid(message) || !bytes.Equal(AppendAgentControl(nil, kind, payload), message)) {
			t.Fatalf("got kind %d with %q", kind, payload)
		}
	})
}
