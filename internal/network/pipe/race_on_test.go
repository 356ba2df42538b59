//go:build race

package pipe

// raceEnabled disables allocation checks, because the race detector makes sync.Pool drop buffers.
const raceEnabled = true
