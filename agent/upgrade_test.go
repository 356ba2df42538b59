package agent

import "testing"

func TestOnlyStatus426KeepsItsUpgradeHeader(t *testing.T) {
	if !passesInResponse(426, "Upgrade") || passesInResponse(101, "Upgrade") || passesInResponse(426, "Content-Length") {
		t.Error("the wrong headers of the server's connection reach the client")
	}
}
