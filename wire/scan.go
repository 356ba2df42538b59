package wire

import (
	"encoding/binary"
	"errors"

	"github.com/trunkline-edge/trunkline/wire/unpack"
)

// With these checks, the cluster has a backend scan its store for alarms and unsent posts. docs/internals/design/posts.md#alarms has the rules.
const (
	// CheckStore asks what the backend's store is like. As with CheckPing, the backend responds before it reads the next frame. The
	// response is CheckedStored with one byte of StoreTraits.
	CheckStore Check = 8
	// CheckScan asks for the next page of the scan, which begins at the first stored room whose ID is not below the frame's room. The
	// response is CheckedStored with a ScanPage, or CheckedUnreadable if the store has failed.
	CheckScan Check = 9
)

// StoreTraits is the set of flags in the response to CheckStore.
type StoreTraits uint8

// These flags describe a backend's store. A receiver ignores any other.
const (
	StoreListsRooms  StoreTraits = 1 << iota // the bucket can list its folders
	StoreIsDirectory                         // the bucket is the SDK's own bucket for a directory
)

// MaxDueRooms is the most rooms in ScanPage.Due that fit into a frame.
const MaxDueRooms = 58

// maxAlarmTime is the end of the year 9999, in Unix milliseconds.
const maxAlarmTime = 253_402_300_799_999

var errScanPage = errors.New("malformed page of a store scan")

// DueRoom is a stored room that the cluster must load without waiting for a client.
type DueRoom struct {
	Room  RoomID
	Alarm int64 // Unix milliseconds of an alarm that has not failed, or 0
	// Retry means that the room should be loaded soon: it has unsent posts or a failed alarm, or the bucket has failed to return it.
	Retry bool
}

// ScanPage is the result of scanning a range of room IDs. It is encoded as:
//
//	u64 next | u8 done | u32 rooms | u32 skipped | u64 epoch | for each due room: u64 room | u64 alarm | u8 retry
type ScanPage struct {
	Next    RoomID // where the next page begins; 0 if Done
	Done    bool
	Rooms   uint32    // the number of stored rooms in the range
	Skipped uint32    // how many of them are corrupt or belong to another app
	Epoch   Epoch     // the highest with which one of them was opened
	Due     []DueRoom // sorted by ID
}

// Append appends the encoded page to dst.
func (p ScanPage) Append(dst []byte) []byte {
	dst = appendScanFlag(binary.BigEndian.AppendUint64(dst, uint64(p.Next)), p.Done)
	dst = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, p.Rooms), p.Skipped)
	dst = binary.BigEndian.AppendUint64(dst, uint64(p.Epoch))
	for _, r := range p.Due {
		dst = binary.BigEndian.AppendUint64(dst, uint64(r.Room))
		dst = appendScanFlag(binary.BigEndian.AppendUint64(dst, uint64(r.Alarm)), r.Retry)
	}
	return dst
}

func appendScanFlag(dst []byte, isSet bool) []byte {
	if isSet {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// DecodeScanPage parses the response to a CheckScan that began at from. It fails unless the page makes progress, and its rooms are in
// order and within its range.
func DecodeScanPage(b []byte, from RoomID) (ScanPage, error) {
	in := unpack.Reader{Rest: b}
	p := ScanPage{Next: RoomID(in.U64()), Done: in.U8() != 0, Rooms: in.U32(), Skipped: in.U32(), Epoch: Epoch(in.U64())}
	for in.More() && len(p.Due) < MaxDueRooms {
		r := DueRoom{Room: RoomID(in.U64()), Alarm: int64(in.U64()), Retry: in.U8() != 0}
		isInOrder := r.Room >= from && (len(p.Due) == 0 || r.Room > p.Due[len(p.Due)-1].Room) && (p.Done || r.Room < p.Next)
		if !isInOrder || r.Alarm < 0 || r.Alarm > maxAlarmTime || r.Alarm == 0 && !r.Retry {
			in.Fail()
		}
		p.Due = append(p.Due, r)
	}
	if in.Failed || in.More() || !p.Done && p.Next <= from {
		return ScanPage{}, errScanPage
	}
	return p, nil
}
