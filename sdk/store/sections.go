package store

import (
	"encoding/binary"
	"regexp"

	"github.com/trunkline-edge/trunkline/wire"
	"github.com/trunkline-edge/trunkline/wire/unpack"
)

// Request is the stored record of an HTTP request with an Idempotency-Key: two hashes that identify the key and the request, the status
// and the response that it got, its caller and its time. docs/internals/design/store.md defines the two hashes.
type Request struct {
	Key, Fingerprint [16]byte
	Status           uint16
	// Response is the stored response: the 2-byte length of the header lines, those lines, and the body. It is empty if only the status
	// is kept.
	Response []byte
	// Caller is a hash of the sender, and Time is in Unix seconds. Both are zero if an SDK of version 0.3.0 has stored the request.
	Caller [8]byte
	Time   uint32
}

// Parts returns the headers and the body in r.Response.
func (r *Request) Parts() (wire.Headers, []byte) {
	in := unpack.Reader{Rest: r.Response}
	return in.Field16(), in.Rest
}

func (r *Request) valid() bool {
	in := unpack.Reader{Rest: r.Response}
	return r.Status >= 200 && r.Status <= 999 && (len(r.Response) == 0 || wire.Headers(in.Field16()).Valid() && !in.Failed)
}

// Alarm is the time of a room's alarm, and the number of its failed runs. The zero value means that the room has no alarm.
type Alarm struct {
	// Time is in Unix milliseconds, from 1 to [MaxAlarmTime].
	Time int64
	// Retries counts the runs of the alarm's handler that have failed.
	Retries uint8
}

// MaxAlarmTime is the latest time that an alarm may have, in Unix milliseconds: the last millisecond of the year 9999.
const MaxAlarmTime = 253402300799999

func (a Alarm) valid() bool { return a.Time > 0 && a.Time <= MaxAlarmTime }

var kindPattern = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,32}$`)

// IsKind reports whether a kind of rooms may have this name: 1 to 32 ASCII letters, digits, "_" and "-".
func IsKind(name string) bool { return kindPattern.MatchString(name) }

const (
	tagRequests = 1 + iota
	tagAlarm
	tagKind
	tagOutbox
	tagSenders
	tagEnd
)

const (
	// alarmSize is the encoded size of an Alarm: its time and its retries.
	alarmSize = 8 + 1
	// requestSize is the encoded size of a Request without its response: the hashes, the status and the response's length.
	requestSize = 16 + 16 + 2 + 4
	// sectionHeaderSize is the encoded size of a section's tag and length.
	sectionHeaderSize = 1 + 4
)

// sectionSizes returns the encoded size of each optional section of a record, indexed by its tag: requests, alarm, kind, outbox and
// senders. A section of size 0 is left out of the record.
func (s *State) sectionSizes() (sizes [tagEnd]int) {
	sizes[tagRequests] = s.requestsSize()
	if s.Alarm.Time != 0 {
		sizes[tagAlarm] = alarmSize
	}
	sizes[tagKind] = len(s.Kind)
	sizes[tagOutbox] = s.Outbox.size()
	sizes[tagSenders] = s.Senders.size()
	return sizes
}

// sectionsSize returns the size of the encoded sections with their count, or 0 if the state has none.
func (s *State) sectionsSize() (total int) {
	for _, size := range s.sectionSizes() {
		if size > 0 {
			total += sectionHeaderSize + size
		}
	}
	return total + min(total, 1)
}

func (s *State) requestsSize() (size int) {
	if hasCallers(s.Requests) {
		size = requestSize + callersSize(len(s.Requests))
	}
	for i := range s.Requests {
		size += requestSize + len(s.Requests[i].Response)
	}
	return size
}

func (s *State) appendSections(b []byte) []byte {
	count := len(b)
	b = append(b, 0)
	for tag, size := range s.sectionSizes() {
		if size == 0 {
			continue
		}
		b[count]++
		b = binary.BigEndian.AppendUint32(append(b, byte(tag)), uint32(size))
		switch tag {
		case tagRequests:
			b = s.appendRequests(b)
		case tagAlarm:
			b = append(binary.BigEndian.AppendUint64(b, uint64(s.Alarm.Time)), s.Alarm.Retries)
		case tagKind:
			b = append(b, s.Kind...)
		case tagOutbox:
			b = s.Outbox.append(b)
		case tagSenders:
			b = s.Senders.append(b)
		}
	}
	return b
}

func (s *State) appendRequests(b []byte) []byte {
	if hasCallers(s.Requests) {
		b = callersEntry(s.Requests).append(b)
	}
	for i := range s.Requests {
		b = s.Requests[i].append(b)
	}
	return b
}

func (r *Request) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint16(append(append(b, r.Key[:]...), r.Fingerprint[:]...), r.Status)
	return append(binary.BigEndian.AppendUint32(b, uint32(len(r.Response))), r.Response...)
}

func (s *State) readSections(in *unpack.Reader) error {
	var previous uint8
	count := in.U8()
	if count == 0 {
		return errDamaged
	}

	for range count {
		tag := in.U8()
		section := unpack.Reader{Rest: in.Take(uint64(in.U32()))}
		if !section.More() || tag <= previous {
			return errDamaged
		}

		var valid bool
		previous = tag
		switch tag {
		case tagRequests:
			valid = s.readRequests(&section)
		case tagAlarm:
			s.Alarm = Alarm{Time: int64(section.U64()), Retries: section.U8()}
			valid = s.Alarm.valid() && !section.Failed && !section.More()
		case tagKind:
			s.Kind = string(section.Rest)
			valid = IsKind(s.Kind)
		case tagOutbox:
			valid = s.Outbox.read(&section)
		case tagSenders:
			valid = s.Senders.read(&section)
		default:
			return errNewer
		}
		if !valid {
			return errDamaged
		}
	}
	return nil
}

func (s *State) readRequests(section *unpack.Reader) (valid bool) {
	for section.More() {
		r := Request{Key: [16]byte(section.Fixed(16)), Fingerprint: [16]byte(section.Fixed(16)), Status: section.U16()}
		r.Response = section.Take(uint64(section.U32()))
		if section.Failed || !r.valid() {
			return false
		}
		s.Requests = append(s.Requests, r)
	}
	s.Requests = cutCallers(s.Requests)
	return true
}
