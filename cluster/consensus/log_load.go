package consensus

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

const segmentPrefix = "log-"

// load opens and verifies all segments, and records the location of each entry in s.refs.
//
// An invalid batch at the end of the log is normally a torn write. Such a batch was never acknowledged, so load discards it.
// However, load returns ErrCorrupt if a valid batch follows, or if flipping a single bit would repair the batch. Heavier
// damage to the last batch is indistinguishable from a torn write.
func (s *logStore) load() error {
	list, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("list log segments: %w", err)
	}

	for _, e := range list { // names have a fixed width, so ReadDir returns them in index order
		digits, found := strings.CutPrefix(e.Name(), segmentPrefix)
		if !found {
			continue
		}
		first, err := strconv.ParseUint(digits, 16, 64)
		if err != nil {
			return fmt.Errorf("invalid log segment name %q: %w; move this file out of the data directory", e.Name(), err)
		}
		path := filepath.Join(s.dir, e.Name())
		f, err := s.open(path, segmentSize)
		if err != nil {
			return fmt.Errorf("open log segment: %w", err)
		}
		s.segments = append(s.segments, &segment{path: path, file: f, first: first})
	}

	for i, seg := range s.segments {
		if err := s.readSegment(seg, i == len(s.segments)-1); err != nil {
			return fmt.Errorf("read log segment %s: %w", seg.path, err)
		}
	}
	return nil
}

func (s *logStore) readSegment(seg *segment, newest bool) error {
	info, err := os.Stat(seg.path)
	if err != nil {
		return err
	}
	b := make([]byte, min(info.Size(), segmentSize))
	n, err := seg.file.ReadAt(b, 0)
	if err != nil && err != io.EOF {
		return err
	}
	b = b[:n]

	at := 0
	for {
		next, ok := readBatch(b[at:])
		if !ok {
			break
		}
		if len(s.refs) > 0 && next.first > s.lastIndexLocked()+1 {
			return fmt.Errorf("%w: gap in the log: entry %d follows entry %d", ErrCorrupt, next.first, s.lastIndexLocked())
		}
		s.indexBatch(seg, at, next.first, next.sizes)
		at += next.size
		if end := at - next.padding; nonzeroEnd(b[:min(at, len(b))], end) != end { // no checksum covers the padding
			return fmt.Errorf("%w: batch padding starting at byte %d is nonzero", ErrCorrupt, end)
		}
	}
	seg.used = int64(at)

	torn := nonzeroEnd(b, at)
	if torn == at {
		return nil
	}
	if !newest || hasLaterBatch(b[at:]) || hasFlippedBit(b[at:]) {
		return fmt.Errorf("verify log batch at byte %d: %w", at, ErrCorrupt)
	}

	// Overwrite the torn write with zeros and sync the file. Otherwise a shorter batch written here would leave garbage after its end.
	if _, err := seg.file.WriteAt(make([]byte, torn-at), int64(at)); err != nil {
		return err
	}
	return seg.file.Sync()
}

// nonzeroEnd returns the offset after the last nonzero byte in b[at:]. If all of those bytes are zero, it returns at.
func nonzeroEnd(b []byte, at int) int {
	var zeros [4096]byte // skip the unused tail in blocks, which is much faster than byte by byte
	for len(b)-at > len(zeros) && bytes.Equal(b[len(b)-len(zeros):], zeros[:]) {
		b = b[:len(b)-len(zeros)]
	}
	for i := len(b); i > at; i-- {
		if b[i-1] != 0 {
			return i
		}
	}
	return at
}

// hasLaterBatch reports whether b contains a valid batch at a nonzero offset. Such a batch proves that the preceding bytes
// were synced.
func hasLaterBatch(b []byte) bool {
	for at := batchAlign; at < len(b); at += batchAlign {
		if _, ok := readBatch(b[at:]); ok {
			return true
		}
	}
	return false
}

// hasFlippedBit reports whether b starts with a batch that is valid except for one bit. It modifies b temporarily.
func hasFlippedBit(b []byte) bool {
	if len(b) < batchHeaderSize {
		return false
	}

	intactIfFlipped := func(at int, bit byte) bool {
		b[at] ^= bit
		defer func() { b[at] ^= bit }()
		return isIntact(b)
	}
	for i := range 8 * batchChecksumStart { // try each bit of the header fields that the checksum does not cover
		if intactIfFlipped(i/8, 1<<(i%8)) {
			return true
		}
	}

	n := int(binary.BigEndian.Uint32(b[4:]))
	if binary.BigEndian.Uint32(b) != batchMagic || n > len(b)-batchHeaderSize {
		return false
	}
	covered := b[batchChecksumStart : batchHeaderSize+n]
	at, bit, ok := findFlippedBit(covered, binary.BigEndian.Uint32(b[8:]))
	return ok && intactIfFlipped(batchChecksumStart+at, bit)
}

// isIntact reports whether b starts with a valid batch whose own checksum and whose entries' checksums all match.
func isIntact(b []byte) bool {
	next, ok := readBatch(b)
	at := batchHeaderSize
	for _, size := range next.sizes {
		var l raft.Log
		ok = ok && readEntry(b[at:at+size], 0, &l) == nil
		at += size
	}
	return ok
}

// findFlippedBit returns the byte offset and the mask of the bit to flip in b so that the CRC-32C of b equals sum, or false if there is no
// such bit. Flipping a bit changes the checksum by a unique value, which depends only on the bit's distance from the end of b.
func findFlippedBit(b []byte, sum uint32) (at int, bit byte, ok bool) {
	change := crc32.Checksum(b, castagnoli) ^ sum
	const lastBitDelta = crc32.Castagnoli // the effect of flipping the last bit
	for i, d := 0, uint32(lastBitDelta); i < 8*len(b); i++ {
		if d == change {
			return len(b) - 1 - i/8, 0x80 >> (i % 8), true
		}
		carry := d & 1
		if d >>= 1; carry == 1 {
			d ^= lastBitDelta
		}
	}
	return 0, 0, false
}
