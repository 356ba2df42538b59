package trust

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func fixedInvite() *Invite {
	return &Invite{Cluster: "games", ClusterID: [16]byte{5}, Secret: fixedSecret(9), Addrs: []string{"10.0.0.1:7947", "[fd00::1]:7947"}}
}

func TestInviteIsOneWord(t *testing.T) {
	want := fixedInvite()
	word := want.Reveal()
	if !IsInvite(word) || strings.ContainsAny(word, " ,=/+") {
		t.Errorf("%s", word)
	}
	got, err := ParseInvite(word)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	if text := fmt.Sprintf("%v %+v %#v", want, *want, want); strings.Contains(text, want.Secret.Reveal()) {
		t.Error("printing an invite reveals its secret")
	}
}

func TestDamagedInvitesAreRejectedWithoutQuotingThem(t *testing.T) {
	word := fixedInvite().Reveal()
	bad := []string{"", "10.0.0.1", word + "A", word + word, " " + word, invitePrefix + strings.Repeat("A", 1<<20)}
	for i := range word {
		changed := []byte(word)
		changed[i] ^= 1
		bad = append(bad, word[:i], string(changed))
	}
	for _, text := range bad {
		_, err := ParseInvite(text)
		if err == nil {
			t.Errorf("%.80q was accepted", text)
		} else if strings.Contains(err.Error(), word[len(invitePrefix):len(invitePrefix)+20]) {
			t.Errorf("the error quotes the invite: %v", err)
		}
	}
}

func TestKeyFileIsAcceptedOnce(t *testing.T) {
	cluster := fixedKeys("games", fixedSecret(1), fixedSecret(2))
	path := filepath.Join(t.TempDir(), "cluster.key")
	keys := fixedInvite().Keys(path)
	for _, file := range [][]byte{cluster.File(), NewKeys("other").File()} {
		if err := keys.InstallKeyFile(file); err != nil || keys.HasOnlyInvite() || keys.Primary() != cluster.Primary() {
			t.Errorf("accepted %v, %v", keys.List(), err)
		}
		if text, err := os.ReadFile(path); err != nil || !bytes.Equal(text, cluster.File()) {
			t.Errorf("the key file differs, %v", err)
		}
	}
}
