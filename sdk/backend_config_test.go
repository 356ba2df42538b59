package sdk

import (
	"slices"
	"testing"
)

func TestAddressesAndAppIDsAreTrimmed(t *testing.T) {
	backend, err := NewBackend(BackendConfig{Addrs: []string{"a:1", " b:2\r\n", ""}, Secret: "s"}, Handlers{})
	if err != nil || !slices.Equal(backend.cfg.Addrs, []string{"a:1", "b:2"}) {
		t.Errorf("backend: %v", err)
	}
	client, err := NewClient(ClientConfig{Addrs: []string{"ws://a", " ws://b\r\n", ""}, App: testApp + "\n", Room: "lobby", Token: "t"})
	if err != nil || !slices.Equal(client.cfg.Addrs, []string{"ws://a", "ws://b"}) {
		t.Errorf("client: %v", err)
	}
}
