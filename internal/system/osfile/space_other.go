//go:build !linux && !darwin

package osfile

import "errors"

// Space returns [errors.ErrUnsupported].
func Space(string) (free, size uint64, err error) { return 0, 0, errors.ErrUnsupported }
