package static

import "errors"

// stampOf returns a file's size and modification time. Without a ctime, the stamp may miss a change, so a file up to maxRehashed is hashed
// again for the ETag of each request.
func stampOf(f *file) (stamp, error) {
	return stamp{size: f.info.Size(), modified: f.info.ModTime().UnixNano()}, nil
}

func stampOfPath(string) (stamp, error) { return stamp{}, errors.ErrUnsupported }

// sources reports false, because no stamp settles without a ctime.
func (folder) sources([]string) ([]source, bool) { return nil, false }
