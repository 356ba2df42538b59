//go:build !linux

package cpus

import "time"

// Used always returns 0. Only the Linux version measures the processor time of the process, because only Linux has a Quota.
func Used() time.Duration { return 0 }
