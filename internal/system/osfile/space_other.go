//go:build !linux && !darwin

package osfile

import "errors"

// Space returns [errors.ErrUnsupported], because only the version for Linux and macOS measures a file system's free space and size.
func Space(string) (free, size uint64, err error) { return 0, 0, errors.ErrUnsupported }
