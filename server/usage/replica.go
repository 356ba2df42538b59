package usage

import (
	"encoding/json"

	"github.com/trunkline-edge/trunkline/internal/spread"
)

// replica implements [spread.Log]. The data of a page is a pullResponse.
type replica struct{ *Recorder }

func (r replica) Origin() uint64 { return r.store.origin }

func (r replica) Seen(origin uint64) (seq uint64) {
	_ = r.store.view(func(t tx) error { // the next write reports a damaged file
		seq = t.seen(origin)
		return nil
	})
	return seq
}

func (r replica) Vector() (v spread.Vector, err error) {
	err = r.store.view(func(t tx) error {
		v = t.allSeen()
		return nil
	})
	return v, err
}

func (r replica) Read(seen spread.Vector, all bool) (page spread.Page, err error) {
	response, err := r.store.since(seen, all)
	if err != nil || len(response.Records)+len(response.Trimmed) == 0 {
		return page, err
	}
	for _, record := range response.Records {
		if record.Origin == r.store.origin {
			page.Last = record.Seq
		}
	}
	page.More = response.More
	page.Data, err = json.Marshal(response)
	return page, err
}

func (r replica) Write(peer string, data []byte) error {
	_, err := r.merge(peer, data)
	return err
}
