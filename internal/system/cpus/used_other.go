//go:build !linux

package cpus

import "time"

// Used returns the processor time of all threads so far. It returns 0 on systems without a Quota.
func Used() time.Duration { return 0 }
