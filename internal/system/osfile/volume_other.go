//go:build !linux

package osfile

// isOnReadOnlyVolume always returns false, because only Linux runs the containers that mount secrets.
func isOnReadOnlyVolume(string) bool { return false }
