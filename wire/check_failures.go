package wire

import (
	"encoding/binary"
	"math"
	"time"
)

const (
	maxCheckBody       = 1 << 10 // the limit of a frame's user field
	failedFunctionHead = 8 + 8 + 4 + 2
)

// FailedFunction reports that one function of a room has failed at least once. Each text has a u8 length.
//
//	│ number u64 │ room u64 │ age in ms u32 │ handler u16 │ function │ room's name │
type FailedFunction struct {
	Number   uint64 // orders a backend's list, and stays the same when the function fails again
	Room     RoomID
	Age      time.Duration // since the last failure
	Handler  Handler
	Function string // like Activity.LastFunction
	Name     string // the room's name; empty if unknown
}

// AppendFailedFunctions appends the first failures to the body of a check's answer, as many as fit into the frame.
func AppendFailedFunctions(body []byte, failures []FailedFunction) []byte {
	for _, f := range failures {
		next := binary.BigEndian.AppendUint64(body, f.Number)
		next = binary.BigEndian.AppendUint64(next, uint64(f.Room))
		next = binary.BigEndian.AppendUint32(next, uint32(min(max(f.Age.Milliseconds(), 0), math.MaxUint32)))
		next = binary.BigEndian.AppendUint16(next, uint16(f.Handler))
		next = appendCheckText(appendCheckText(next, CleanFunctionName(f.Function)), f.Name)
		if len(next) > maxCheckBody {
			break
		}
		body = next
	}
	return body
}

// DecodeFailedFunctions parses the answer to CheckFailures. It ignores an incomplete entry at the end.
func DecodeFailedFunctions(b []byte) (failures []FailedFunction) {
	for len(b) > failedFunctionHead {
		function, rest, _ := cutCheckText(b[failedFunctionHead:])
		name, rest, ok := cutCheckText(rest)
		if !ok {
			break
		}
		failures = append(failures, FailedFunction{
			Number:   binary.BigEndian.Uint64(b),
			Room:     RoomID(binary.BigEndian.Uint64(b[8:])),
			Age:      time.Duration(binary.BigEndian.Uint32(b[16:])) * time.Millisecond,
			Handler:  Handler(binary.BigEndian.Uint16(b[20:])),
			Function: CleanFunctionName(function),
			Name:     name,
		})
		b = rest
	}
	return failures
}

// DryRun is the result of CheckDryRun. Only Handler and Function are set in its failures, and a refusal by load is not among them.
//
//	│ failed handler u16 │ room's name, with a u8 length │ FailedFunction ... │
type DryRun struct {
	Room     CheckedRoom
	Failures []FailedFunction
}

// Encode returns the body of the answer to CheckDryRun. It omits the failures that do not fit into the frame.
func (d DryRun) Encode() []byte {
	body := binary.BigEndian.AppendUint16(nil, uint16(d.Room.Failed))
	return AppendFailedFunctions(appendCheckText(body, d.Room.Name), d.Failures)
}

// DecodeDryRun parses the answer to CheckDryRun. It returns the zero value if b is too short.
func DecodeDryRun(b []byte) DryRun {
	name, rest, ok := cutCheckText(b[min(len(b), 2):])
	if !ok {
		return DryRun{}
	}
	return DryRun{CheckedRoom{Failed: Handler(binary.BigEndian.Uint16(b)), Name: name}, DecodeFailedFunctions(rest)}
}

func appendCheckText(dst []byte, text string) []byte {
	text = text[:min(len(text), math.MaxUint8)]
	return append(append(dst, byte(len(text))), text...)
}

func cutCheckText(b []byte) (text string, rest []byte, ok bool) {
	if len(b) == 0 || int(b[0]) >= len(b) {
		return "", nil, false
	}
	end := 1 + int(b[0])
	return string(b[1:end]), b[end:], true
}
