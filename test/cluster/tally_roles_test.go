//go:build e2e

package cluster

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
)

// testdata/roles.mjs has the same values.
const (
	alarmPeriod  = 5 * time.Second // long enough for a room to rest
	alarmCrashes = 2               // the runs of a crashing alarm that must count as failed
	crashStatus  = 3               // of a backend that a room has crashed
)

const releaseAfter = 300 * time.Millisecond

// alarmTime returns when alarm n is due. Alarms are numbered by the clock, so a late room has to catch up with each one.
func alarmTime(n int) time.Time { return time.Unix(0, int64(n)*int64(alarmPeriod)) }

// alarmAt returns the number of the last alarm that is due at a time.
func alarmAt(t time.Time) int { return int(t.UnixNano() / int64(alarmPeriod)) }

// crashIn ends the process if the room's ID begins with the name of the running handler.
func (b *storedBackend) crashIn(handler string, r *sdk.Room) {
	if strings.HasPrefix(r.ID().String(), handler) {
		b.emit(event{Op: "crashed", Room: r.ID().String()})
		b.sys.Exit(crashStatus)
	}
}

// request applies the number in the body, and responds with all numbers so far. The first request starts the room's alarms.
func (b *storedBackend) request(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
	b.crashIn("request", r)
	content := r.Data.(roomContent)
	body, _ := io.ReadAll(req.Body)
	n, _ := strconv.Atoi(string(body))
	switch {
	case string(body) == "stop":
		_ = r.SetAlarm(time.Time{})
		return
	case string(body) == "tomorrow":
		_ = r.SetAlarm(time.Now().Add(24 * time.Hour))
	case string(body) == "throw":
		content.apply("requests", 0) // must not reach the store
		b.postToLedger(r, 0)         // nor the ledger
		panic("thrown on request")
	case n == 1:
		_ = b.countAlarm(r, "alarm set", alarmAt(time.Now()))
	}
	content.apply("requests", n)
	b.postToLedger(r, n)
	applied, _ := json.Marshal(content["requests"])
	w.Write(applied)
}

// ledgerOf returns the room that gets the posts of a tally. Several tallies share one, and it gets nothing else.
func ledgerOf(tally string) string { return fmt.Sprint("ledger", tally[len(tally)-1]%3) }

func (b *storedBackend) postToLedger(r *sdk.Room, n int) {
	if !b.Posts || !strings.HasPrefix(r.Name(), "tally") {
		return
	}
	if err := r.Post(ledgerOf(r.Name()), fmt.Append(nil, n)); err != nil {
		panic(err)
	}
}

func (b *storedBackend) post(r *sdk.Room, post sdk.Post) error {
	n, err := strconv.Atoi(string(post.Data))
	r.Data.(roomContent).apply(post.From, n)
	return err
}

func (b *storedBackend) alarm(r *sdk.Room, info sdk.AlarmInfo) error {
	if info.Retries < alarmCrashes {
		b.crashIn("alarm", r)
	}
	if strings.HasPrefix(r.ID().String(), "alarm") {
		b.emit(event{Op: "alarm survived", Room: r.ID().String()})
		return nil
	}
	return b.countAlarm(r, "alarm", r.Data.(roomContent)["alarms"][0][1]+1)
}

// countAlarm applies alarm n, and sets the next one.
func (b *storedBackend) countAlarm(r *sdk.Room, op string, n int) error {
	b.emit(event{Op: op, Room: r.ID().String(), N: n})
	r.Data.(roomContent).apply("alarms", n)
	return r.SetAlarm(alarmTime(n + 1))
}
