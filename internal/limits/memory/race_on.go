//go:build race

package memory

// raceEnabled is true in builds with the race detector. ReturnBuffer then fills the buffers that it recycles with zeros.
const raceEnabled = true
