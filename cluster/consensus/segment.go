package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/internal/system/osfile"
)

// The log is stored in segment files. They are preallocated, so a sync never has to update the file size. A segment is a
// sequence of batches:
//
//	u32 magic | u32 length of the body | u32 CRC-32C of all that follows it | u64 index of the first entry |
//	u32 number of entries | body | zeros to a multiple of 8
//
// The body is a sequence of entries:
//
//	u32 CRC-32C of all that follows it | u64 term | u8 type | u64 Unix nanoseconds | u32 length of extensions |
//	u32 length of data | extensions | data
//
// Integers are big endian. A batch replaces all entries from its first index on, so an empty batch truncates the log. Synced
// bytes are never overwritten.
const (
	batchMagic         = 0x544c4231 // TLB1
	batchHeaderSize    = 24
	batchChecksumStart = 12 // offset of the first byte that the checksum covers
	batchAlign         = 8
	entryHeaderSize    = 29
	maxEntrySize       = 1 << 20 // maximum combined size of an entry's data and extensions
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrCorrupt means that synced data is damaged. The replica must discard its files and fetch the table from its peers.
var ErrCorrupt = errors.New("corrupt data")

// File is the interface through which a replica uses a log segment or the vote file. Tests substitute slow or failing files.
type File interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
	Close() error
}

// segment is one preallocated file of the Raft log, with the index in its name, the bytes in use, and the reads in progress.
type segment struct {
	path  string
	file  File
	first uint64 // the log index encoded in the file name
	used  int64

	readers sync.WaitGroup // reads in progress, which must finish before file is closed
}

type entryRef struct {
	seg    *segment
	offset uint32
	size   uint32
}

func appendEntry(dst []byte, l *raft.Log) []byte {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint64(dst, l.Term)
	dst = append(dst, byte(l.Type))

	var at int64
	if !l.AppendedAt.IsZero() {
		at = l.AppendedAt.UnixNano()
	}
	dst = binary.BigEndian.AppendUint64(dst, uint64(at))
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(l.Extensions)))
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(l.Data)))
	dst = append(append(dst, l.Extensions...), l.Data...)

	binary.BigEndian.PutUint32(dst[start:], crc32.Checksum(dst[start+4:], castagnoli))
	return dst
}

// entrySize returns the size of the entry at the start of b, or 0 if the entry is truncated or too large.
func entrySize(b []byte) int {
	if len(b) < entryHeaderSize {
		return 0
	}
	ext, data := binary.BigEndian.Uint32(b[21:]), binary.BigEndian.Uint32(b[25:])
	if ext > maxEntrySize || data > maxEntrySize || int(ext+data) > len(b)-entryHeaderSize {
		return 0
	}
	return entryHeaderSize + int(ext+data)
}

// readEntry decodes one log entry into l, which then aliases b. It returns ErrCorrupt if the entry's size or checksum is wrong.
func readEntry(b []byte, index uint64, l *raft.Log) error {
	if entrySize(b) != len(b) || binary.BigEndian.Uint32(b) != crc32.Checksum(b[4:], castagnoli) {
		return fmt.Errorf("decode log entry %d: %w", index, ErrCorrupt)
	}
	ext := int(binary.BigEndian.Uint32(b[21:]))
	*l = raft.Log{Index: index, Term: binary.BigEndian.Uint64(b[4:]), Type: raft.LogType(b[12]), Data: b[entryHeaderSize+ext:]}
	if ext > 0 {
		l.Extensions = b[entryHeaderSize : entryHeaderSize+ext]
	}
	if at := int64(binary.BigEndian.Uint64(b[13:])); at != 0 {
		l.AppendedAt = time.Unix(0, at)
	}
	return nil
}

// beginBatch appends zeros to dst as the space for a batch's header, which endBatch fills in.
func beginBatch(dst []byte) []byte { return append(dst, make([]byte, batchHeaderSize)...) }

// endBatch fills in the header of the batch in dst, and pads the batch to a multiple of batchAlign.
func endBatch(dst []byte, first uint64, count int) []byte {
	b := dst
	binary.BigEndian.PutUint32(b, batchMagic)
	binary.BigEndian.PutUint32(b[4:], uint32(len(b)-batchHeaderSize))
	binary.BigEndian.PutUint64(b[12:], first)
	binary.BigEndian.PutUint32(b[20:], uint32(count))
	binary.BigEndian.PutUint32(b[8:], crc32.Checksum(b[batchChecksumStart:], castagnoli))
	for len(dst)%batchAlign != 0 {
		dst = append(dst, 0)
	}
	return dst
}

type batch struct {
	first   uint64
	sizes   []int // size of each entry
	size    int   // total size, including padding
	padding int
}

// readBatch returns the first index, the entries' sizes and the total size of the batch of log entries at the start of b. It reports
// whether the batch's magic, checksum and lengths are valid.
func readBatch(b []byte) (out batch, ok bool) {
	if len(b) < batchHeaderSize || binary.BigEndian.Uint32(b) != batchMagic {
		return out, false
	}
	n := int(binary.BigEndian.Uint32(b[4:]))
	if n > len(b)-batchHeaderSize || binary.BigEndian.Uint32(b[8:]) != crc32.Checksum(b[batchChecksumStart:batchHeaderSize+n], castagnoli) {
		return out, false
	}

	out.first = binary.BigEndian.Uint64(b[12:])
	count := int(binary.BigEndian.Uint32(b[20:]))
	body := b[batchHeaderSize : batchHeaderSize+n]
	for range count {
		size := entrySize(body)
		if size == 0 {
			return out, false
		}
		out.sizes = append(out.sizes, size)
		body = body[size:]
	}

	// The padding fills the batch up to the next multiple of batchAlign, which is a power of two.
	out.padding = -(batchHeaderSize + n) & (batchAlign - 1)
	out.size = batchHeaderSize + n + out.padding
	return out, len(body) == 0
}

// openPreallocated opens or creates a file and extends it to at least size bytes.
func openPreallocated(path string, size int64) (File, error) {
	f, err := osfile.OpenPrivate(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && info.Size() < size {
		err = osfile.Allocate(f, size)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return diskFile{f}, nil
}

type diskFile struct{ *os.File }

// Sync flushes the file's data to the disk, but not its metadata. The file is preallocated, so its size never changes.
func (f diskFile) Sync() error { return osfile.SyncData(f.File) }

// diskLock is a mutex, made of a channel with a capacity of 1, that may be held during a sync. A sync.Mutex would not do, because tests
// simulate a slow disk in virtual time, and testing/synctest never advances that time while a goroutine waits for one.
type diskLock chan struct{}

func (l diskLock) Lock()   { l <- struct{}{} }
func (l diskLock) Unlock() { <-l }

func (l diskLock) TryLock() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}

// diskMonitor writes and syncs the replica's files, and measures how long syncs take and stall, for the watchdog and the metrics.
type diskMonitor struct {
	stallTimer
	stats     metrics.RaftDisk
	lastSync  atomic.Int64
	usualSync atomic.Int64 // the shorter of the last two syncs, which ignores a single stall
}

func (d *diskMonitor) writeAndSync(f File, b []byte, offset int64) error {
	d.begin()
	defer d.end()
	if _, err := f.WriteAt(b, offset); err != nil {
		return err
	}

	start := time.Now()
	err := f.Sync()
	took := time.Since(start)
	d.stats.Syncs.Add(1)
	d.usualSync.Store(min(d.lastSync.Swap(int64(took)), int64(took)))
	d.stats.SyncTime.Add(took)
	d.stats.LongestSync.Raise(took)
	return err
}
