package logins

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/wire/unpack"
)

// These constants describe and limit the batches of logins and the cursors that stores exchange, in these formats. Sizes are in bytes.
//
//	batch   "TKL1" | CRC-32C of the records (4) | records
//	record  app (32) | ID length (1) | ID | type length (1) | type | name length (2) | name | seen (8)
//	cursor  store ID (16) | sequence number (8)
const (
	batchMagic       = "TKL1"
	batchHead        = len(batchMagic) + 4
	maxExportRecords = 700 // maximum number of records per batch, which keeps every batch below 1 MiB
	maxImportBytes   = 4 << 20
	maxClockSkew     = 24 * time.Hour // how far in the future an imported record may be dated
	cursorLength     = 24
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errBatch   = errors.New("invalid login replication message")
)

// Export returns an encoded batch of up to 700 identities written after cursor, oldest first, and the next cursor. If cursor is nil or
// comes from another store, Export starts at the oldest identity. The batch is nil if nothing has changed.
func (s *Store) Export(cursor []byte) (batch, next []byte, err error) {
	storeID := s.file.id
	var seq uint64
	if len(cursor) == cursorLength && [16]byte(cursor[:16]) == storeID {
		seq = binary.BigEndian.Uint64(cursor[16:])
	}

	records, reached, err := s.file.changesSince(seq, maxExportRecords)
	if err != nil {
		return nil, nil, fmt.Errorf("export logins: %w", err)
	}

	next = binary.BigEndian.AppendUint64(storeID[:], reached)
	if len(records) == 0 {
		return nil, next, nil
	}
	return encodeRecords(records), next, nil
}

// positionOf splits a peer's cursor into an origin, which is the first 8 bytes of the peer's store ID, and a sequence number, which is
// the last 8 bytes of the cursor. See [boltIndex.adoptUnindexed].
func positionOf(cursor []byte) (origin, seq uint64) { return numberAt(cursor, 0), numberAt(cursor, 2) }

func encodeRecords(records []record) []byte {
	b := append(make([]byte, 0, batchHead+128*len(records)), "TKL1\x00\x00\x00\x00"...)
	for i := range records {
		b = appendRecord(b, &records[i])
	}
	binary.BigEndian.PutUint32(b[len(batchMagic):], crc32.Checksum(b[batchHead:], castagnoli))
	return b
}

func appendRecord(b []byte, r *record) []byte {
	b = append(b, r.app[:]...)
	b = append(append(b, byte(len(r.id))), r.id...)
	b = append(append(b, byte(len(r.kind))), r.kind...)
	b = append(binary.BigEndian.AppendUint16(b, uint16(len(r.name))), r.name...)
	return binary.BigEndian.AppendUint64(b, uint64(r.lastSeen))
}

// Import merges the batch that another store's Export has returned with the cursor next. It keeps the newer of two records for a user, and
// skips expired and future-dated ones. It returns the number of changed identities. A corrupt or oversized batch is an error, and changes
// nothing.
func (s *Store) Import(data, next []byte) (changed int, err error) {
	records, err := decodeBatch(data)
	if err != nil {
		return 0, fmt.Errorf("import logins: %w", err)
	}
	if len(records) > maxExportRecords {
		return 0, fmt.Errorf("import logins: %w: %d records, limit is %d", errBatch, len(records), maxExportRecords)
	}
	origin, seq := positionOf(next)
	return s.merge(batch{origin, seq, records})
}

// skips returns a function that reports whether a peer's record has expired, or is dated more than a day in the future.
func (s *Store) skips() func(record) bool {
	expired := s.expiry()
	latest := s.cfg.Clock().Add(maxClockSkew).UnixMilli()
	return func(r record) bool { return expired(&r) || r.lastSeen > latest }
}

// merge writes a peer's batches without their expired and future-dated records, and keeps the newer of two records for a user. It returns
// the number of changed records. If there are any, it wakes the waiting polls of peers, and warns if the store is nearly full.
func (s *Store) merge(batches ...batch) (changed int, err error) {
	skips := s.skips()
	for i := range batches {
		batches[i].records = slices.DeleteFunc(batches[i].records, skips)
	}
	if changed, err = s.file.write(batches...); err != nil {
		return 0, fmt.Errorf("import logins: %w", err)
	}

	s.stats.Imported.Add(uint64(changed))
	if changed > 0 {
		s.changed.Broadcast()
		s.warnIfFull()
	}
	return changed, nil
}

func decodeBatch(b []byte) ([]record, error) {
	if len(b) < batchHead || len(b) > maxImportBytes {
		return nil, fmt.Errorf("%w: size is %d bytes, want %d to %d", errBatch, len(b), batchHead, maxImportBytes)
	}
	if magic := b[:len(batchMagic)]; string(magic) != batchMagic {
		return nil, fmt.Errorf("%w: unsupported format %q, want %q", errBatch, magic, batchMagic)
	}

	sum := binary.BigEndian.Uint32(b[len(batchMagic):])
	b = b[batchHead:]
	if crc32.Checksum(b, castagnoli) != sum {
		return nil, fmt.Errorf("%w: checksum mismatch", errBatch)
	}

	var out []record
	for in := (unpack.Reader{Rest: b}); in.More(); {
		var r record
		r.app = [32]byte(in.Fixed(32))
		r.id = string(in.Field8())
		r.kind = string(in.Field8())
		r.name = string(in.Field16())
		r.lastSeen = int64(in.U64())
		if in.Failed || !r.valid() {
			return nil, fmt.Errorf("%w: record %d is malformed", errBatch, len(out))
		}
		out = append(out, r)
	}
	return out, nil
}
