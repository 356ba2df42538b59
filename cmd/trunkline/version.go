package main

import (
	"fmt"
	"io"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/trunkline-edge/trunkline"
)

// revision is the commit hash, with the suffix "-dirty" for a modified tree. The Makefile sets it with -ldflags, because
// Go's VCS stamping fails in a clone owned by another user.
var revision string

type buildInfo struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"`
	Modified bool   `json:"modified,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func currentBuild() buildInfo {
	b := buildInfo{Version: trunkline.Version(), Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	b.Revision, b.Modified = strings.CutSuffix(revision, "-dirty")
	if info, ok := debug.ReadBuildInfo(); ok && revision == "" {
		b.Revision, b.Modified = recordedRevision(info)
	}
	return b
}

// pseudoVersion matches the end of a Go pseudo-version, such as v0.0.0-20261218174035-998365e4c1aa.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

// recordedRevision returns the commit hash that `go build` or `go install` embedded in the binary, and whether the tree was modified.
func recordedRevision(info *debug.BuildInfo) (revision string, modified bool) {
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		revision = m[1]
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			revision = s.Value
		case "vcs.modified":
			modified = s.Value == "true"
		}
	}
	return revision, modified
}

// String returns the version and revision, such as "0.1.0+06d001e5f0aa".
func (b buildInfo) String() string {
	if b.Revision == "" {
		return b.Version
	}
	short := b.Revision[:min(len(b.Revision), 12)]
	if b.Modified {
		short += ".dirty"
	}
	return b.Version + "+" + short
}

type versionCommand struct{ outputFlags }

func (c *versionCommand) Run(w *cli) error {
	b := currentBuild()
	return c.print(w, b, func(t io.Writer) {
		writeRow(t, fmt.Sprintf("trunkline %s %s %s", b, b.Go, b.Platform))
	})
}
