//go:build race

package memory

// raceEnabled makes ReturnBuffer spoil the buffers that it recycles.
const raceEnabled = true
