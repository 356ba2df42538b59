//go:build race

package pipe

// raceEnabled spoils recycled buffers. It also disables allocation checks, because the race detector makes sync.Pool drop buffers.
const raceEnabled = true
