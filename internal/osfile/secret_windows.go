package osfile

import "io/fs"

// IsMountedSecret always returns false, because Windows has no permission bits.
func IsMountedSecret(fs.FileInfo) bool { return false }
