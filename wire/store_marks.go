package wire

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/trunkline-edge/trunkline/wire/unpack"
)

// With these kinds of Trace frames, a backend finds out whether it may use its store. They need MoreStoreTerms.
// docs/internals/design/store.md#ownership has the rules.
const (
	TraceStoreReport TraceKind = 34 // code is a StoreFault, epoch the store's generation, and index a number that the response repeats
	TraceStoreTerms  TraceKind = 35 // the response, once the table has the report; user is a StoreTerms
)

// StoreFault is the reason why a backend must not use its store. The values are stored in snapshots.
type StoreFault uint8

// These are the values of a StoreFault.
const (
	StoreSound     StoreFault = iota
	StoreUnchecked            // the backend has yet to read the store's mark; as a report, it changes nothing
	StoreForeign              // the store belongs to another cluster or app
	StoreOutdated             // the store's generation is below the table's
)

// StoreHint is what a backend has last read in its store. It lets a node give rooms to a backend before the first StoreTerms.
type StoreHint struct {
	IsSet      bool   // the backend reports on its store
	Owner      uint32 // the Incarnation.Prefix of the store's cluster, or 0 if it has none
	Generation uint32
}

// Prefix returns the incarnation's first four bytes.
func (i Incarnation) Prefix() uint32 { return binary.BigEndian.Uint32(i[:]) }

// ClusterID identifies a cluster through all its incarnations. A snapshot lacks it, so a restore into a new data directory gets a new one.
type ClusterID [16]byte

// ForApp derives the ID with which an app marks its store, so that apps cannot share one.
func (c ClusterID) ForApp(app AppID) ClusterID {
	sum := sha256.Sum256(slices.Concat([]byte("trunkline cluster ID\x00"), c[:], app[:]))
	return ClusterID(sum[:])
}

// MaxLiveBackends is the most IDs in StoreTerms.Live that fit into a frame.
const MaxLiveBackends = 120

// StoreTerms is what a node tells a backend about the store of its app. It is encoded as:
//
//	u8 flags (1 development, 2 adopt) | cluster | incarnation | u32 cluster generation | u32 store | u32 generation | u64 horizon | u64 live...
type StoreTerms struct {
	IsDevelopment bool // the cluster owns no store, and uses only those without an owner
	Adopt         bool // an operator has told the backend to take its store, whatever its mark

	Cluster           ClusterID // from ForApp
	Incarnation       Incarnation
	ClusterGeneration uint32 // rises with each restore and recovery

	Store      StoreID // the app's, or 0
	Generation uint32  // the highest that a backend has reported for Store

	// Live lists the app's backends. Any other backend with an ID up to Horizon is gone.
	Horizon BackendID
	Live    []BackendID
}

const (
	termsDevelopment = 1 << iota
	termsAdopt
)

// Append appends the encoded terms to dst.
func (t *StoreTerms) Append(dst []byte) []byte {
	var flags byte
	if t.IsDevelopment {
		flags |= termsDevelopment
	}
	if t.Adopt {
		flags |= termsAdopt
	}

	dst = append(dst, flags)
	dst = append(dst, t.Cluster[:]...)
	dst = append(dst, t.Incarnation[:]...)
	dst = binary.BigEndian.AppendUint32(dst, t.ClusterGeneration)
	dst = binary.BigEndian.AppendUint32(dst, uint32(t.Store))
	dst = binary.BigEndian.AppendUint32(dst, t.Generation)
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.Horizon))
	for _, id := range t.Live {
		dst = binary.BigEndian.AppendUint64(dst, uint64(id))
	}
	return dst
}

// DecodeStoreTerms parses the user field of a TraceStoreTerms frame.
func DecodeStoreTerms(b []byte) (StoreTerms, error) {
	in := unpack.Reader{Rest: b}
	flags := in.U8()
	t := StoreTerms{
		IsDevelopment: flags&termsDevelopment != 0, Adopt: flags&termsAdopt != 0,
		Cluster: ClusterID(in.Fixed(16)), Incarnation: Incarnation(in.Fixed(16)), ClusterGeneration: in.U32(),
		Store: StoreID(in.U32()), Generation: in.U32(), Horizon: BackendID(in.U64()),
	}
	for in.More() {
		t.Live = append(t.Live, BackendID(in.U64()))
	}
	return t, finish(&in)
}
