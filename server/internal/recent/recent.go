// Package recent has the containers in which a node remembers its recent past in memory, and from which the oldest item leaves first.
//
// [Append] keeps the last items of a list, and [Rooms] keeps a record for each room. The callers choose the limits, and do the locking.
// The package starts no goroutines.
package recent

// Append adds an item to a list, and drops the oldest items beyond limit. It zeroes the dropped items so that their memory is freed.
// Therefore no other slice may share the list's array.
func Append[T any](list []T, item T, limit int) []T {
	list = append(list, item)

	excess := max(0, len(list)-limit)
	clear(list[:excess])
	return list[excess:]
}
