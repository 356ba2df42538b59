//go:build !linux

package osfile

import "os"

// Allocate extends a file to size and reserves its disk space if the system supports that.
func Allocate(f *os.File, size int64) error { return f.Truncate(size) }

// SyncData syncs the content of a file. It may skip metadata such as timestamps.
func SyncData(f *os.File) error { return f.Sync() }
