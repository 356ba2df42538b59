package sdk

import (
	"strings"
	"testing"
)

func TestClientExplainsInvalidInput(t *testing.T) {
	cfg := ClientConfig{Addrs: []string{"ws://localhost"}, App: strings.Repeat("a", 64), Room: "lobby", MaxMessage: 10, Keep: 1}
	c, err := NewClient(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Send([]byte("first")); err != nil {
		t.Fatal(err)
	}
	cfg.Room = strings.Repeat("x", 65)
	_, longName := NewClient(cfg)
	for want, err := range map[string]error{
		"must be 1 to 64 bytes":   longName,
		"split the message":       c.Send(make([]byte, 11)),
		"raise ClientConfig.Keep": c.Send([]byte("second")),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
