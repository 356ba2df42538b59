package static

// stampOf returns a stamp without a change time, which never settles. So each request hashes its file, up to the size maxRehashed.
func stampOf(f *file) (stamp, error) {
	return stamp{size: f.info.Size(), modified: f.info.ModTime().UnixNano()}, nil
}
