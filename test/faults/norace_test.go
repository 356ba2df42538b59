//go:build e2e && !race

package faults

const raceEnabled = false
