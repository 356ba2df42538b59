//go:build !linux

package osfile

import "os"

// Allocate sets the length of f to size bytes. Unlike the Linux version, it does not reserve disk space.
func Allocate(f *os.File, size int64) error { return f.Truncate(size) }

// SyncData flushes the contents and metadata of f to disk.
func SyncData(f *os.File) error { return f.Sync() }
