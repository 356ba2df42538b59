//go:build !linux && !darwin

package lease

import "time"

// timeSuspended returns 0. On Windows, Go's monotonic clock already includes suspensions.
func timeSuspended() time.Duration { return 0 }
