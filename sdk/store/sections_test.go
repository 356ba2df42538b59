package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// documentedRecord returns the golden bytes of a state with keyed requests.
func documentedRecord(t testing.TB) []byte { return documentedRecords(t)[0] }

// documentedRecords returns the golden bytes of a state with keyed requests, and those of a state with an alarm.
func documentedRecords(t testing.TB) (records [][]byte) {
	text, err := os.ReadFile("testdata/golden.md")
	testenv.Check(t, err)
	for _, block := range regexp.MustCompile("54525332[^`]*").FindAllString(string(text), -1) {
		data, err := hex.DecodeString(strings.Join(strings.Fields(block), ""))
		testenv.Check(t, err)
		records = append(records, data)
	}
	return records
}

func TestAlarmRecordHasGoldenBytes(t *testing.T) {
	golden := documentedRecords(t)[1]
	r, err := decodeRecord(golden)
	testenv.Check(t, err)
	if string(r.state.Content) != "hi" || r.state.Alarm != (Alarm{Time: 1800000000000, Retries: 2}) || !bytes.Equal(r.encode(), golden) {
		t.Fatalf("got %+v, which encodes as %x", r, r.encode())
	}
	r.state.Requests = []Request{{Status: 200}}
	if both, err := decodeRecord(r.encode()); err != nil || both.state.Alarm != r.state.Alarm || len(both.state.Requests) != 1 {
		t.Errorf("with a request: got %+v and %v", both, err)
	}
}

func TestInvalidAlarmIsNotCommittedOrRead(t *testing.T) {
	w, _ := open(t, new(membucket.Bucket), 1)
	for _, alarm := range []Alarm{{Retries: 1}, {Time: -1}, {Time: MaxAlarmTime + 1}} {
		if w.Commit(t.Context(), State{Alarm: alarm}) == nil {
			t.Errorf("committed %+v", alarm)
		}
		if _, err := decodeRecord(record{kind: kindState, state: State{Alarm: alarm}}.encode()); err == nil && alarm.Time != 0 {
			t.Errorf("read %+v", alarm)
		}
	}
}

func TestKeyedRecordHasGoldenBytes(t *testing.T) {
	golden := documentedRecord(t)
	r, err := decodeRecord(golden)
	testenv.Check(t, err)
	if r.epoch != 7 || r.previous != 3 || string(r.state.Content) != "hi" || len(r.state.Requests) != 2 {
		t.Fatalf("got %+v", r)
	}
	first, second := r.state.Requests[0], r.state.Requests[1]
	if headers, body := first.Parts(); first.Status != 201 || string(headers) != "A: b\r\n" || string(body) != "ok" ||
		second.Status != 204 || len(second.Response) != 0 {
		t.Errorf("got %+v", r.state.Requests)
	}
	if got := r.encode(); !bytes.Equal(got, golden) {
		t.Errorf("got %x", got)
	}
}

func TestCallersHaveGoldenBytes(t *testing.T) {
	golden := documentedRecords(t)[2]
	r, err := decodeRecord(golden)
	testenv.Check(t, err)
	if list := r.state.Requests; len(list) != 2 || list[1].Time != 1800000000 || list[0].Caller == list[1].Caller {
		t.Fatalf("got %+v", list)
	}
	if got := r.encode(); !bytes.Equal(got, golden) {
		t.Errorf("got %x", got)
	}
}

// Proves rule 33.3.
func TestTableOfCallersSurvivesAnOlderSDK(t *testing.T) {
	first, later := Request{Key: [16]byte{1}, Caller: [8]byte{7}, Time: 9}, Request{Key: [16]byte{2}}
	table := *callersEntry([]Request{first})
	first.Caller, first.Time = [8]byte{}, 0
	if got := cutCallers([]Request{table, first, later}); len(got) != 2 || got[0].Caller[0] != 7 || got[1].Time != 0 {
		t.Errorf("with a later key: got %+v", got)
	}
	table.Response = nil
	if got := cutCallers([]Request{table, first}); len(got) != 1 || got[0].Time != 0 {
		t.Errorf("without the table's response: got %+v", got)
	}
}

// Proves rule 33.2.
func TestRecordOfANewerSDKIsRefusedAndKept(t *testing.T) {
	for name, offset := range map[string]int{"magic": 3, "tag": headerSize + 2*4 + 1} {
		data := documentedRecord(t)
		data = data[:len(data)-sha256.Size]
		data[offset] += tagEnd
		sum := sha256.Sum256(data)
		bucket := new(membucket.Bucket)
		overwrite(t, bucket, recordName(4), append(data, sum[:]...))
		before := filesOf(t, bucket)
		if _, _, err := Open(t.Context(), bucket, testRoom, 8); err == nil || !strings.Contains(err.Error(), "upgrade this backend's SDK") {
			t.Errorf("unknown %s: got %v", name, err)
		}
		if !maps.Equal(filesOf(t, bucket), before) {
			t.Errorf("unknown %s: the folder has changed", name)
		}
	}
}

func TestUnreadableRequestIsNotCommitted(t *testing.T) {
	w, _ := open(t, new(membucket.Bucket), 1)
	for _, r := range []Request{{}, {Status: 200, Response: []byte{0, 1}}, {Status: 200, Response: []byte("\x00\x01a")}} {
		if w.Commit(t.Context(), State{Requests: []Request{r}}) == nil {
			t.Errorf("committed %+v", r)
		}
	}
}
