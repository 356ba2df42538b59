package placement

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

func (h Home) folded() Home { return Home{FoldRegion(h.Region), h.Source} }
