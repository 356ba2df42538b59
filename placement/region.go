package placement

import (
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// FoldRegion returns a region's name in lower case, the form that nodes use. It changes only ASCII letters, so the length is unchanged.
//
// Earlier releases stored names without folding them, and a command's effect must not change. The table therefore folds the regions of
// backends and homes when it is read.
func FoldRegion(name string) string {
	var folded []byte
	for i := range len(name) {
		if name[i] < 'A' || name[i] > 'Z' {
			continue
		}
		if folded == nil {
			folded = []byte(name)
		}
		folded[i] += 'a' - 'A'
	}

	if folded == nil {
		return name
	}
	return string(folded)
}

// HasRegion reports whether a node, or a live backend of the app, is in a region. The name must be folded.
func (t *Table) HasRegion(app wire.AppID, region string) bool {
	c, done := t.readLock()
	defer done()
	for _, node := range c.nodes {
		if FoldRegion(node.Region) == region {
			return true
		}
	}

	e := c.appIndex.find(app)
	return e != nil && slices.ContainsFunc(e.live, func(slot uint32) bool { return FoldRegion(c.backends.get(slot).Region) == region })
}

func (h Home) folded() Home { return Home{FoldRegion(h.Region), h.Source} }
