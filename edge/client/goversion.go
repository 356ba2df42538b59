package client

import (
	"go/version"
	"strings"
)

// hasHTTP2Holes reports whether a build with this runtime.Version serves HTTP/2 with code that lets a client crash the node or exhaust it
// (GO-2026-6603, GO-2026-6611 and GO-2026-6617). Go 1.26 has those holes until 1.26.9, but there the node runs the code of x/net.
func hasHTTP2Holes(goVersion string) bool {
	goVersion, _, _ = strings.Cut(goVersion, " ") // experiments may follow
	return version.Lang(goVersion) == "go1.27" && version.Compare(goVersion, "go1.27.2") < 0
}
