//go:build e2e

package real

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// typedClient follows the section "Typed rooms" of docs/reference/protocols.md, and uses nothing else of the JavaScript package.
type typedClient struct {
	t       *testing.T
	session *sdk.Client
	page    string
	joined  eventlog.Log[bool] // gets an entry with the answer to the first sync
	events  eventlog.Log[[]any]
	ended   eventlog.Log[error] // the result of the session's Run

	mu          sync.Mutex
	last        int // the number of the last message
	awaitedSync int // 0 unless the answer to a sync is due
	open        map[int]*eventlog.Log[typedOutcome]
	version     int
	life        string // empty until the first sync is answered
	isDeleted   bool
	view        any
	recovered   int // the replies that have come in the answer to a sync
}

// typedOutcome is a reply without its number.
type typedOutcome struct {
	Value           any
	Refused, Detail string
	Failed          bool
	unknown         bool
}

type typedMessage struct {
	Sync, Version int
	Life          string
	Deleted       bool
	View          json.RawMessage
	Patches       [][]any
	Events        [][]any
	Replies       []struct {
		N int
		typedOutcome
	}
}

func joinTyped(t *testing.T, node *harness.Node, app harness.App, user, room string) *typedClient {
	c := &typedClient{t: t, page: rand.Text(), open: map[int]*eventlog.Log[typedOutcome]{}}
	session, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: []string{"ws://" + node.Client}, App: app.ID, Room: room, Token: app.IssueToken(t, node, user),
		OnMessage: c.receive, OnGap: func(sdk.Gap) { c.sync() },
	})
	harness.Check(t, err)
	c.session = session
	c.sync()
	harness.Go(t, func(ctx context.Context) { c.ended.Add(session.Run(ctx)) })
	return c
}

// send returns the message's number. The caller holds c.mu.
func (c *typedClient) send(message map[string]any) int {
	c.last++
	oldestNeeded := slices.Min(append(slices.Collect(maps.Keys(c.open)), c.last))
	maps.Copy(message, map[string]any{"page": c.page, "n": c.last, "settled": oldestNeeded - 1})
	if c.life != "" {
		message["life"] = c.life
	}
	data, _ := json.Marshal(message)
	if err := c.session.Send(data); err != nil {
		c.t.Errorf("send %s: %v", data, err)
	}
	return c.last
}

func (c *typedClient) sync() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awaitedSync = c.send(map[string]any{})
}

// start sends a call of a client that has joined, and returns a function that waits for its outcome.
func (c *typedClient) start(name string, input any) (wait func() typedOutcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	outcome := new(eventlog.Log[typedOutcome])
	n := c.send(map[string]any{"call": name, "input": input})
	c.open[n] = outcome
	return func() typedOutcome { return harness.WaitNext(c.t, "the outcome of "+name, outcome) }
}

func (c *typedClient) call(name string, input any) typedOutcome { return c.start(name, input)() }

func (c *typedClient) receive(data []byte) {
	var message typedMessage
	if err := json.Unmarshal(data, &message); err != nil {
		c.t.Errorf("decode %s: %v", data, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if message.Sync == c.awaitedSync {
		c.awaitedSync = 0
		c.show(message)
		c.settle(message)
	}
	for _, event := range message.Events {
		c.events.Add(event)
	}
}

func (c *typedClient) show(message typedMessage) {
	if message.Sync > 0 {
		c.version = message.Version
	}
	if message.Sync > 0 && c.life == "" {
		c.life = message.Life
		c.joined.Add(true)
	}
	c.isDeleted = message.Deleted
	if message.View != nil {
		c.view = nil
		_ = json.Unmarshal(message.View, &c.view) // receive has checked it
	}
	for _, patch := range message.Patches {
		c.view = applyPatch(c.view, patch[0].([]any), patch[1:])
	}
}

func (c *typedClient) settle(message typedMessage) {
	for _, reply := range message.Replies {
		if outcome := c.open[reply.N]; outcome != nil {
			outcome.Add(reply.typedOutcome)
			delete(c.open, reply.N)
			c.recovered += min(message.Sync, 1)
		}
	}
	for n, outcome := range c.open {
		if n < message.Sync {
			outcome.Add(typedOutcome{unknown: true})
			delete(c.open, n)
		}
	}
}

// applyPatch returns a value after one patch, whose parts after the path are in change.
func applyPatch(value any, path, change []any) any {
	index := func(number any) int { return int(number.(float64)) }
	switch list, isList := value.([]any); {
	case len(path) == 0 && len(change) == 1:
		return change[0]
	case len(path) == 0:
		return slices.Replace(list, index(change[0]), index(change[0])+index(change[1]), change[2].([]any)...)
	case isList:
		list[index(path[0])] = applyPatch(list[index(path[0])], path[1:], change)
	case len(path) == 1 && len(change) == 0:
		delete(value.(map[string]any), path[0].(string))
	default:
		object, key := value.(map[string]any), path[0].(string)
		object[key] = applyPatch(object[key], path[1:], change)
	}
	return value
}

// viewAsJSON returns the view with sorted keys.
func (c *typedClient) viewAsJSON() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	data, _ := json.Marshal(c.view)
	return string(data)
}
