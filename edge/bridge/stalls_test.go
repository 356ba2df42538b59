package bridge

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestStallsNoticeKeepsItsBytes(t *testing.T) {
	entries := []roomStall{{room: 2, epoch: 3, reason: wire.WaitSlowStore}}
	notice := appendStalls(nil, 1, entries)
	if got, want := hex.EncodeToString(notice), "06"+"0000000000000001"+"0000000000000002"+"0000000000000003"+"00000008"; got != want {
		t.Errorf("the notice is %s, want %s", got, want)
	}
	if backend, got, ok := decodeStalls(notice); !ok || backend != 1 || !slices.Equal(got, entries) {
		t.Errorf("decoded %v, %v, %v", backend, got, ok)
	}
	if _, _, ok := decodeStalls(notice[:len(notice)-1]); ok {
		t.Error("a truncated notice was accepted")
	}
}
