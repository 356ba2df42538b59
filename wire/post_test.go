package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

type postPayload interface {
	Append([]byte) []byte
	Decode([]byte) error
}

var goldenPosts = []struct {
	name    string
	payload postPayload
	hex     string
}{
	{"request", &PostRequest{Target: "top", Batch: []byte{1, 2}}, "03 746f70 0102"},
	{
		"request with a sender", &PostRequest{Target: "top", Batch: []byte{1, 2}, Sender: &PostSender{Kind: "m", Retries: true}},
		"00 01 01 6d 03 746f70 0102",
	},
	{"request with a region", &PostRequest{Target: "top", Batch: []byte{1, 2}, Region: "syd"}, "00 02 03 737964 03 746f70 0102"},
	{
		"request with a region and a sender", &PostRequest{Target: "top", Batch: []byte{1, 2}, Sender: &PostSender{Kind: "m"}, Region: "syd"},
		"00 02 03 737964 00 00 01 6d 03 746f70 0102",
	},
	{"result", &PostResult{Status: 200, Body: []byte{0, 0, 0, 1, 0}}, "00c8 0000 0000000100"},
	{"result without a response", &PostResult{Code: CodeRoomNotFound, Body: []byte("no")}, "0000 0fa0 6e6f"},
	{
		"batch",
		&PostBatch{Sender: 2, Name: "m:1", Posts: []BatchedPost{
			{PostNumber{7, 1}, 1800000000000, []byte("hi")}, {PostNumber{8, 2}, 1800000000001, []byte{}},
		}},
		"0000000000000002 03 6d3a31" +
			"0000000000000007 0000000000000001 000001a3185c5000 00000002 6869" +
			"0000000000000008 0000000000000002 000001a3185c5001 00000000",
	},
	{"answer", &PostAnswer{Finished: 2, Outcome: PostRefused, Detail: "full"}, "00000002 01 66756c6c"},
}

func emptyLike(p postPayload) postPayload {
	return reflect.New(reflect.TypeOf(p).Elem()).Interface().(postPayload)
}

// The JavaScript backend is tested against testdata/posts.json.
func TestPostsHaveGoldenBytes(t *testing.T) {
	all := map[string]string{}
	for _, g := range goldenPosts {
		want := testenv.Unhex(g.hex)
		if got := g.payload.Append(nil); !bytes.Equal(got, want) {
			t.Errorf("%s: got %x, want %x", g.name, got, want)
		}
		decoded := emptyLike(g.payload)
		if err := decoded.Decode(want); err != nil || !reflect.DeepEqual(decoded, g.payload) {
			t.Errorf("%s: got %+v and %v", g.name, decoded, err)
		}
		all[g.name] = hex.EncodeToString(want)
	}
	checkGolden(t, "testdata/posts.json", all)
}

func TestInvalidPostsAreRejected(t *testing.T) {
	batchOf := func(numbers ...PostNumber) []byte {
		b := PostBatch{Name: "a"}
		for _, n := range numbers {
			b.Posts = append(b.Posts, BatchedPost{Number: n})
		}
		return b.Append(nil)
	}
	for name, c := range map[string]struct {
		into postPayload
		data []byte
		want error
	}{
		"no target":           {new(PostRequest), []byte{0, 1}, ErrRoomName},
		"kind with a newline": {new(PostRequest), []byte{0, 0, 1, '\n', 1, 'a', 1}, ErrField},
		"empty region":        {new(PostRequest), []byte{0, 2, 0, 1, 'a', 1}, ErrField},
		"long region":         {new(PostRequest), (&PostRequest{Target: "a", Batch: []byte{1}, Region: strings.Repeat("r", MaxRegion+1)}).Append(nil), ErrField},
		"two regions":         {new(PostRequest), []byte{0, 2, 1, 'r', 0, 2, 1, 'r', 1, 'a', 1}, ErrField},
		"no batch":            {new(PostRequest), []byte{1, 'a'}, ErrShort},
		"no post":             {new(PostBatch), batchOf(), ErrShort},
		"half a post":         {new(PostBatch), batchOf(PostNumber{1, 1})[:20], ErrShort},
		"counter 0":           {new(PostBatch), batchOf(PostNumber{1, 0}), ErrField},
		"falling numbers":     {new(PostBatch), batchOf(PostNumber{2, 1}, PostNumber{1, 2}), ErrField},
		"unknown outcome":     {new(PostAnswer), []byte{0, 0, 0, 1, 4}, ErrField},
		"outcome of no post":  {new(PostAnswer), []byte{0, 0, 0, 0, 1}, ErrField},
	} {
		if err := c.into.Decode(c.data); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestLargestPostFitsIntoAFrame(t *testing.T) {
	name := strings.Repeat("n", MaxRoomName)
	batch := PostBatch{Name: name, Posts: []BatchedPost{{Number: PostNumber{1, 1}, Data: make([]byte, MaxPost)}}}
	q := PostRequest{Target: name, Batch: batch.Append(nil), Sender: &PostSender{Kind: name[:maxKind]}, Region: name[:MaxRegion]}
	if got, want := len(q.Batch), batch.HeadSize()+batch.Posts[0].Size(); got != want {
		t.Errorf("the batch has %d bytes, want %d", got, want)
	}
	var f Frame
	_, err := f.DecodeFirst(AppendFrame(nil, &Frame{Type: Post, Payload: q.Append(nil)}))
	if err != nil || !bytes.Equal(f.Payload, q.Append(nil)) {
		t.Errorf("got %d bytes and %v", len(f.Payload), err)
	}
}

func TestRegisteredWithAppHasGoldenBytes(t *testing.T) {
	for region, want := range map[string]string{"": "0000", "syd": "0003737964"} {
		body := RegisteredBody{Region: region, App: AppID{31: 9}}
		encoded := body.Append(nil)
		if got := hex.EncodeToString(encoded[24:]); got != want+body.App.String() {
			t.Errorf("region %q: got %s", region, got)
		}
		var decoded RegisteredBody
		if err := decoded.Decode(encoded); err != nil || decoded != body {
			t.Errorf("region %q: got %+v and %v", region, decoded, err)
		}
	}
}

func FuzzPosts(f *testing.F) {
	for _, g := range goldenPosts {
		f.Add(testenv.Unhex(g.hex))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, g := range goldenPosts {
			p := emptyLike(g.payload)
			var err error
			testenv.CheckAllocLimit(t, len(data), func() { err = p.Decode(data) })
			if err == nil && !bytes.Equal(p.Append(nil), data) {
				t.Errorf("%x was read as %+v", data, p)
			}
		}
	})
}

func TestSenderReachesTheTargetInTheHead(t *testing.T) {
	for _, sender := range []*PostSender{nil, {}, {Kind: "match"}, {Retries: true}} {
		sent := (&PostRequest{Sender: sender}).Head()
		var head RequestHead
		if err := head.Decode(sent.Append(nil)); err != nil || !reflect.DeepEqual(PostSenderOf(&head), sender) {
			t.Errorf("%+v arrives as %+v and %v", sender, PostSenderOf(&head), err)
		}
	}
}

func TestOnlyAnOperatorsWakeAsksForWhatWaits(t *testing.T) {
	want := GiveUp{Target: "a b&é\n", UpTo: 7}
	giveUp, ask := GiveUpHead(want), WaitingHead()
	if got, ok := ParseWaitingHead(&giveUp); !ok || got != want || giveUp.Check() != nil {
		t.Errorf("%s is read as %+v", giveUp.Target, got)
	}
	if got, ok := ParseWaitingHead(&ask); !ok || got != (GiveUp{}) {
		t.Errorf("%s is read as %+v", ask.Target, got)
	}
	if _, ok := ParseWaitingHead(&RequestHead{}); ok {
		t.Error("a plain wake is read as a question")
	}
}
