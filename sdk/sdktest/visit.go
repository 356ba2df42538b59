package sdktest

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"sync"

	"github.com/trunkline-edge/trunkline/sdk"
)

const visitHeader = "X-Test-Action"

// visit lends a room to the test. It is an HTTP request whose handler waits, so the node finds and loads the room, and the response
// follows the room's commit.
type visit struct {
	id      string
	journal *journal
	ended   chan struct{}
	end     func()
	room    *sdk.Room // set under the journal's lock when the handler has begun
}

func (b *backend) newVisit() *visit {
	v := &visit{id: rand.Text(), journal: b.journal, ended: make(chan struct{})}
	v.end = sync.OnceFunc(func() { close(v.ended) })
	b.journal.update(func() { b.visits[v.id] = v })
	return v
}

// request sends the visit's POST to the room, with the visit's ID in a header. It returns when the visit has ended and the room is
// committed, and returns an error for any status but 200.
func (v *visit) request(ctx context.Context, access sdk.FetchConfig, room string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "/", nil)
	if err != nil {
		return err
	}
	req.Header.Set(visitHeader, v.id)

	resp, err := sdk.FetchRoom(access, room, req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(resp.Body) // the status says enough
		return fmt.Errorf("status %d: %s", resp.StatusCode, body)
	}
	return nil
}

// hold passes the room to the test, and blocks until the visit ends. It runs in the room's handler for requests.
func (v *visit) hold(r *sdk.Room) {
	v.journal.update(func() { v.room = r })
	<-v.ended
}
