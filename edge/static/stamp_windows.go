package static

// stampOf has no time of the last change, so each request hashes its file, up to maxRehashed.
func stampOf(f *file) (stamp, error) {
	return stamp{size: f.info.Size(), modified: f.info.ModTime().UnixNano()}, nil
}
