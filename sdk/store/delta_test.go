package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// expanded is the state of the golden delta.
var expanded = State{Content: []byte("0123456789hi" + strings.Repeat("0123456789", 20)[12:]), Kind: "k"}

// stepsAt is the offset of a delta's steps.
const stepsAt = headerSize + 8 + sha256.Size

// goldenDelta returns the golden records 2 and 3.
func goldenDelta(t testing.TB) (base, delta []byte) {
	text, err := os.ReadFile("testdata/golden.md")
	testenv.Check(t, err)
	_, section, _ := strings.Cut(string(text), "## A base")
	var records [2][]byte
	for i, block := range regexp.MustCompile("545253[^`]*").FindAllString(section, 2) {
		records[i], err = hex.DecodeString(strings.Join(strings.Fields(block), ""))
		testenv.Check(t, err)
	}
	return records[0], records[1]
}

func bucketWithDelta(t *testing.T) Bucket {
	bucket := new(membucket.Bucket)
	base, delta := goldenDelta(t)
	overwrite(t, bucket, recordName(2), base)
	overwrite(t, bucket, recordName(3), delta)
	return bucket
}

func encodeStep(added string, offset, length int) []byte {
	step := append(binary.BigEndian.AppendUint32(nil, uint32(len(added))), added...)
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(step, uint32(offset)), uint32(length))
}

// withSteps returns a delta with other steps and a valid checksum.
func withSteps(delta []byte, steps ...[]byte) []byte {
	body := slices.Concat(delta[:stepsAt], slices.Concat(steps...))
	sum := sha256.Sum256(body)
	return append(body, sum[:]...)
}

func TestGoldenDeltaIsExpandedAlsoBehindASeal(t *testing.T) {
	bucket, full := bucketWithDelta(t), record{kind: kindState, epoch: 7, previous: 2, state: expanded}.encode()
	for range 3 {
		room, err := ReadRoom(t.Context(), bucket, testRoom.String())
		if err != nil || !bytes.Equal(room.Content, expanded.Content) || room.Kind != expanded.Kind {
			t.Fatalf("ReadRoom returned %+v (error %v)", room, err)
		}
		snapshot, err := ReadSnapshot(t.Context(), bucket, testRoom)
		if err != nil || !reflect.DeepEqual(snapshot.Files, []File{{recordName(3), full}}) {
			t.Fatalf("ReadSnapshot returned %+v (error %v)", snapshot, err)
		}
		if _, state := open(t, bucket, 7); !reflect.DeepEqual(state, expanded) {
			t.Fatalf("Open returned %+v", state)
		}
	}
}

func TestWriterKeepsTheBaseAsLongAsItsDelta(t *testing.T) {
	bucket := bucketWithDelta(t)
	w, _ := open(t, bucket, 7)
	for _, want := range [][]uint64{{2, 3, 4}, {2, 3, 4, 5}, {4, 5, 6}, {4, 6, 7}} {
		if got, _, err := listFolder(t.Context(), bucket, folderName(testRoom)); err != nil || !slices.Equal(slices.Sorted(slices.Values(got)), want) {
			t.Fatalf("the folder has the records %v, want %v (error %v)", got, want, err)
		}
		testenv.Check(t, w.Commit(t.Context(), sample))
	}
}

func TestDeleteRemovesTheBase(t *testing.T) {
	bucket := bucketWithDelta(t)
	w, _ := open(t, bucket, 7)
	testenv.Check(t, w.Delete(t.Context()))
	if files := filesOf(t, bucket); len(files) != 1 {
		t.Errorf("the folder has %q", files)
	}
}

func TestFaultyBaseOrDeltaIsAnErrorAlsoBehindASeal(t *testing.T) {
	base, delta := goldenDelta(t)
	whole, other := encodeStep("", 0, len(base)-sha256.Size), record{kind: kindState, epoch: 6, state: State{Content: make([]byte, 200)}}
	for what, c := range map[string]struct {
		number uint64
		data   []byte
		want   string
	}{
		"missing base":      {2, nil, "state is lost"},
		"other base":        {2, other.encode(), "state is lost"},
		"corrupt base":      {2, base[:len(base)-1], "record 2 is damaged"},
		"corrupt delta":     {3, delta[:len(delta)-1], "record 3 is damaged"},
		"no steps":          {3, withSteps(delta), "record 3 is damaged"},
		"step beyond base":  {3, withSteps(delta, whole, encodeStep("", len(base), 1)), "record 3 is damaged"},
		"truncated step":    {3, withSteps(delta, whole, whole[:11]), "record 3 is damaged"},
		"result is a seal":  {3, withSteps(delta, encodeStep("TRS1\x01", 5, 100)), "record 3 is damaged"},
		"result is a delta": {3, withSteps(delta, encodeStep(string(delta[:stepsAt]), 0, 0)), "record 3 is damaged"},
	} {
		for _, place := range []string{"newest", "sealed"} {
			t.Run(what+"/"+place, func(t *testing.T) {
				bucket := bucketWithDelta(t)
				if place == "sealed" {
					open(t, bucket, 7)
				}
				testenv.Check(t, bucket.Delete(t.Context(), folderName(testRoom), recordName(c.number)))
				if c.data != nil {
					overwrite(t, bucket, recordName(c.number), c.data)
				}
				expectUnreadable(t, bucket, c.want)
			})
		}
	}
}

// expectUnreadable checks that every reader fails and deletes nothing, and that only a lost state can be discarded.
func expectUnreadable(t *testing.T, bucket Bucket, want string) {
	before := filesOf(t, bucket)
	_, readErr := ReadRoom(t.Context(), bucket, testRoom.String())
	_, snapshotErr := ReadSnapshot(t.Context(), bucket, testRoom)
	_, _, openErr := Open(t.Context(), bucket, testRoom, 8)
	for _, err := range []error{readErr, snapshotErr, openErr} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got the error %v, want %q", err, want)
		}
	}
	after := filesOf(t, bucket)
	maps.DeleteFunc(after, func(name, _ string) bool { return before[name] == "" }) // an opener may have added its seal
	if !maps.Equal(before, after) {
		t.Errorf("the files %q have become %q", before, after)
	}

	err := DiscardLost(t.Context(), bucket, testRoom.String())
	if isLost := errors.Is(openErr, ErrStateLost); isLost != (err == nil) {
		t.Fatalf("DiscardLost returned %v", err)
	} else if !isLost {
		return
	}
	if _, state := open(t, bucket, 8); state.Content != nil || len(filesOf(t, bucket)) != 1 {
		t.Errorf("the discarded room has %+v and the files %q", state, filesOf(t, bucket))
	}
}

func TestReaderStartsOverIfAWriterHasRemovedTheBase(t *testing.T) {
	bucket, calls := bucketWithDelta(t), 0
	room, err := ReadRoom(t.Context(), readOnly{source: bucket, before: func() {
		if calls++; calls == 3 { // after the listing and the delta
			commitRoom(t, bucket, testRoom, 8, sample, sample)
		}
	}}, testRoom.String())
	if err != nil || !bytes.Equal(room.Content, sample.Content) {
		t.Errorf("got %+v (error %v)", room, err)
	}
}

// Any steps give an error or a self-contained state.
func FuzzDelta(f *testing.F) {
	base, delta := goldenDelta(f)
	f.Add(delta[stepsAt : len(delta)-sha256.Size])
	f.Add(encodeStep("", 0, len(base)))
	f.Add(encodeStep("TRS1", -1, -1))
	f.Fuzz(func(t *testing.T, steps []byte) {
		bucket := new(membucket.Bucket)
		overwrite(t, bucket, recordName(2), base)
		overwrite(t, bucket, recordName(3), withSteps(delta, steps))
		r, file, err := readExpanded(t.Context(), bucket, folderName(testRoom), 3, 3)
		if err != nil {
			return
		}
		if full, err := decodeRecord(file); err != nil || full.kind != kindState || full.delta.base != 0 || !reflect.DeepEqual(full.state, r.state) {
			t.Errorf("the steps %x give the record %x (error %v)", steps, file, err)
		}
	})
}
