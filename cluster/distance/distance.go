// Package distance stores measured round trips between regions, and finds the nearest regions. It measures nothing itself, and starts
// no goroutines.
package distance

import (
	"slices"
	"time"
)

// sameDistance is the difference below which two regions count as equally near.
const sameDistance = 5 * time.Millisecond

// A Map holds the round trip between each known pair of regions. In a nil Map, no pair is known.
type Map map[Pair]time.Duration

// A Pair holds the names of two regions in alphabetical order, and is the key of a Map.
type Pair [2]string

// PairOf returns the same Pair for either order of the regions.
func PairOf(a, b string) Pair { return Pair{min(a, b), max(a, b)} }

// Has reports whether region is one of the pair's two regions.
func (p Pair) Has(region string) bool { return p[0] == region || p[1] == region }

// Add stores a round trip between two regions, unless the map has a shorter one, since queueing can only lengthen a measurement. It ignores
// a round trip within one region.
func (m Map) Add(a, b string, roundTrip time.Duration) {
	known, ok := m[PairOf(a, b)]
	if a != b && (!ok || roundTrip < known) {
		m[PairOf(a, b)] = roundTrip
	}
}

// Between returns the round trip between two regions, and whether it is known. It is 0 within a region.
func (m Map) Between(a, b string) (time.Duration, bool) {
	roundTrip, ok := m[PairOf(a, b)]
	return roundTrip, ok || a == b
}

// Nearest returns those of the given regions that are nearest to the region from: all within 5 ms of the shortest round trip. If from is
// itself in the list, the result is only from. The result is empty if no distance to any of the regions is known.
func (m Map) Nearest(from string, regions []string) (nearest []string) {
	if slices.Contains(regions, from) {
		return []string{from}
	}

	shortest := time.Hour
	for _, region := range regions {
		if roundTrip, ok := m.Between(from, region); ok {
			shortest = min(shortest, roundTrip)
		}
	}

	for _, region := range regions {
		if roundTrip, ok := m.Between(from, region); ok && roundTrip < shortest+sameDistance {
			nearest = append(nearest, region)
		}
	}
	return nearest
}
