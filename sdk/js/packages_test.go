package js

import (
	"encoding/json"
	"io/fs"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline"
)

// If a peer's version differed from that of its copy in vendor, npm would refuse to install a project from `trunkline new`.
func TestPackagesAndTheirPeersHaveTheProgramsVersion(t *testing.T) {
	for _, folder := range []string{"client", "backend", "rooms"} {
		text, err := fs.ReadFile(Packages, folder+"/package.json")
		if err != nil {
			t.Fatal(err)
		}
		var manifest struct {
			Version          string
			PeerDependencies map[string]string
		}
		if err := json.Unmarshal(text, &manifest); err != nil {
			t.Fatal(err)
		}
		if manifest.Version != trunkline.Version() {
			t.Errorf("%s has version %s, and VERSION %s", folder, manifest.Version, trunkline.Version())
		}
		for peer, version := range manifest.PeerDependencies {
			if strings.HasPrefix(peer, "@trunkline/") && version != trunkline.Version() {
				t.Errorf("%s needs version %s of %s, and VERSION is %s", folder, version, peer, trunkline.Version())
			}
		}
	}
}
