package link

import (
	"github.com/trunkline-edge/trunkline/wire"
)

// StrandBits is the size of a strand's number. A strand is the part of a flow whose frames keep their order: one room, and the
// few others whose IDs have the same hash. The low StrandBits bits of each channel number must be [Strand] of the channel's room.
const StrandBits = 10

// Strand returns the number of a room's strand.
func Strand(room wire.RoomID) uint32 { return uint32(mix(uint64(room)) >> (64 - StrandBits)) }

func mix(h uint64) uint64 {
	for range 2 {
		h = (h ^ h>>32) * 0xd6e8feb86659fd93
	}
	return h ^ h>>32
}

// wholeFlow is the pseudo strand of a frame that names neither a room nor a channel. Such a frame stays in order with all other frames
// of its flow.
const wholeFlow = 1 << StrandBits

// leadingStrand returns the strand of the first of some complete frames, and the size of the leading frames that belong to it.
func leadingStrand(frames []byte) (number uint32, n int) {
	for n < len(frames) {
		size := frameSize(frames[n:])
		next := strandOf(frames[n+4 : n+size])
		if n > 0 && next != number {
			break
		}
		number = next
		n += size
	}
	return number, n
}

func strandOf(body []byte) uint32 {
	var f wire.Frame
	err := f.Decode(body)
	switch {
	case err != nil:
		return wholeFlow
	case f.Room != 0, f.Epoch != 0, f.Type == wire.Credit: // 0 is a room too
		return Strand(f.Room)
	case f.Channel != 0:
		return f.Channel % (1 << StrandBits)
	}
	return wholeFlow
}

const (
	// heavyBytes is the volume in one review interval from which a strand gets a lane to itself.
	heavyBytes = 64 << 10
	// busyWrites is the count of recent writes from which a strand is busy, and needs a lane of its own. Each review halves the count,
	// so that takes about four writes in every interval.
	busyWrites = 8
	// idleReviews is the number of reviews without a write after which a strand is no longer active.
	idleReviews = 3
)

// A strand adds its weight to its lane's load, by which the sender finds the least used lane.
const (
	quietWeight = 1
	// busyWeight is also the number of quiet strands that need one lane together.
	busyWeight = 16
	// heavyWeight makes a heavy strand count for more than all the others that a lane is likely to have.
	heavyWeight = 1000 * busyWeight
)

// strand records which lane carries a strand's frames, and how much the strand has sent recently. It is active while it has a lane.
// The lock of the link's lanes guards it.
type strand struct {
	last   position // the end of its latest frames
	lane   *lane    // the lane for its next frames
	weight int      // its share of lane.load
	bytes  int      // since the last review
	writes int      // since it became active; halved at each review
	idle   int      // reviews since the last write

	stripes stripes
}

// position is a place in one of a link's streams.
type position struct {
	lane   laneID
	offset uint64
}

// moveTo chooses the lane for the strand's next frames. With nil, the strand becomes inactive.
func (st *strand) moveTo(to *lane) {
	if st.lane != nil {
		st.lane.load -= st.weight
	}
	if to != nil {
		to.load += st.weight
	} else {
		st.stripes.want(0)
	}
	st.lane = to
}

func (st *strand) setWeight(weight int) {
	st.lane.load += weight - st.weight
	st.weight = weight
}

// recentWeight returns the weight that the strand's recent writes give it.
func (st *strand) recentWeight() int {
	switch {
	case st.bytes >= heavyBytes:
		return heavyWeight
	case st.writes >= busyWrites:
		return busyWeight
	}
	return quietWeight
}

// review ends a review interval, and reports whether the strand is still active. A heavy strand stays heavy while its lane has at least
// heavyBytes unacknowledged.
func (st *strand) review() (active bool) {
	staysHeavy := st.weight == heavyWeight && st.lane.s.out.unacked.Load() >= heavyBytes
	if !staysHeavy {
		st.setWeight(st.recentWeight())
	}

	st.bytes = 0
	st.writes /= 2
	st.idle++
	if st.idle > idleReviews && st.weight < heavyWeight {
		st.moveTo(nil)
	}
	return st.lane != nil
}
