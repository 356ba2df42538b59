package server

import "math"

// descriptorLimit returns a large number, because Windows does not limit open files and sockets.
func descriptorLimit() uint64 { return math.MaxInt32 }
