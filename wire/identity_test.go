package wire

import (
	"bytes"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestProcessIdentityFollowsTheFeaturesOfAnOffer(t *testing.T) {
	id := ProcessIdentity{PID: 0x010203, Scope: ScopeOf("97f95680-e86e-4b77-ac4e-707d4ad1cc91 pid:[4026531836]", 40000)}
	payload := AppendBackendOffer(nil, BaselineMore, id)
	if want := testenv.Unhex("0700000000000000 00010203 117cbf75d42fa19d43a358182883949d"); !bytes.Equal(payload, want) {
		t.Errorf("the payload is %x, want %x", payload, want)
	}
	if features, got := DecodeOffer(payload), ProcessOfOffer(append(payload, 1)); features != BaselineMore || got != id {
		t.Errorf("the payload has the features %#x and the identity %v", features, got)
	}
	for n := range payload {
		if got := ProcessOfOffer(payload[:n]); got != (ProcessIdentity{}) {
			t.Errorf("%d bytes have the identity %v", n, got)
		}
	}
	if got := AppendBackendOffer(nil, BaselineMore, ProcessIdentity{}); !bytes.Equal(got, []byte{7}) {
		t.Errorf("without an identity, the payload is %x", got)
	}
}
