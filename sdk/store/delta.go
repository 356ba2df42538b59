package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"

	"github.com/trunkline-edge/trunkline/wire/unpack"
)

// This file expands incremental commits, which only the JavaScript SDK writes. docs/internals/design/store.md has the format.

// delta describes a state as the steps from an earlier full state, its base. The zero value means that a record is not a delta.
type delta struct {
	base     uint64
	checksum []byte // of the base
	steps    []byte
}

// readExpanded is like readRecordFile, but returns a delta's whole state, and the bytes of an equivalent full record. newest is the
// highest record number that the caller knows.
func readExpanded(ctx context.Context, bucket Bucket, folder string, number, newest uint64) (record, []byte, error) {
	r, file, err := readRecordFile(ctx, bucket, folder, number)
	if err != nil || r.delta.base == 0 {
		return r, file, err
	}

	_, base, err := readRecordFile(ctx, bucket, folder, r.delta.base)
	if errors.Is(err, errRaced) || err == nil && !bytes.HasSuffix(base, r.delta.checksum) {
		err = explainMissingBase(ctx, bucket, folder, newest)
	}
	if err != nil {
		return record{}, nil, err
	}

	file = r.delta.apply(base)
	full, err := decodeRecord(file)
	if err == nil && (full.kind != kindState || full.delta.base != 0) {
		err = errDamaged
	}
	if err != nil {
		return record{}, nil, explainUndecodable(err, folder, number)
	}
	full.delta = r.delta
	return full, file, nil
}

// apply returns the full record, or nil if the steps are invalid.
func (d delta) apply(base []byte) []byte {
	var full []byte
	for in := (unpack.Reader{Rest: d.steps}); in.More(); {
		added := in.Take(uint64(in.U32()))
		start := uint64(in.U32())
		end := start + uint64(in.U32())
		if in.Failed || end > uint64(len(base)) || len(full)+len(added)+int(end-start)+sha256.Size > maxRecord {
			return nil
		}
		full = append(append(full, added...), base[start:end]...)
	}
	sum := sha256.Sum256(full)
	return append(full, sum[:]...)
}
