package server

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const secretA = "a secret of the first app"

var appA, appB = wire.AppIDOf(secretA), wire.AppIDOf("a secret of the second app")

func errOf[T any](_ T, err error) error { return err }

func TestInvalidAdminRequestsAreRejected(t *testing.T) {
	_, c := startNode(t)
	ctx := t.Context()
	if _, err := c.CreateApp(ctx, admin.CreateAppRequest{Secret: secretA}); err != nil {
		t.Fatal(err)
	}
	var failed *admin.Failure
	for name, tc := range map[string]struct {
		err  error
		want int
	}{
		"no such app":     {c.DeleteApp(ctx, appB.String()), 404},
		"bad app id":      {c.DeleteApp(ctx, "xyz"), 400},
		"last secret":     {c.RemoveSecret(ctx, appA.String(), appA.String()), 400},
		"bad fingerprint": {c.RemoveSecret(ctx, appA.String(), "abc"), 400},
		"exists":          {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Secret: "a secret of the first app"})), 409},
		"weak":            {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Secret: "dev-secret"})), 400},
		"too long":        {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Secret: strings.Repeat("x", 1025)})), 400},
		"long name":       {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Settings: admin.Settings{Name: strings.Repeat("x", 129)}})), 400},
		"odd name":        {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Settings: admin.Settings{Name: "a\x1b[2J"}})), 400},
		"negative":        {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Settings: admin.Settings{MaxRooms: -1}})), 400},
		"too big":         {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Settings: admin.Settings{MaxMessage: 16 << 20}})), 400},
		"bad room":        {errOf(c.FindRoom(ctx, "", strings.Repeat("x", 65))), 400},
		"bad limit":       {errOf(c.Rooms(ctx, "", "", admin.MaxPage+1)), 400},
		"bad after":       {errOf(c.Rooms(ctx, "", "x", 1)), 400},
		"odd node":        {errOf(c.ForceRemove(ctx, "N 1")), 400},
		"odd key":         {c.DropKey(ctx, "a b"), 400},
		"long key":        {errOf(c.UseKey(ctx, strings.Repeat("k", 65))), 400},
		"long secret":     {errOf(c.AddKey(ctx, admin.AddKeyRequest{Secret: strings.Repeat("s", 1025)})), 400},
	} {
		if !errors.As(tc.err, &failed) || failed.Status != tc.want || failed.Message == "" {
			t.Errorf("%s: %v, want status %d with a message", name, tc.err, tc.want)
		}
	}
	if _, err := c.CreateApp(ctx, admin.CreateAppRequest{Secret: "dev-secret", AllowWeakSecret: true}); err != nil {
		t.Errorf("allowed weak secret: %v", err)
	}
}

func TestEmptyListsAreNotNull(t *testing.T) {
	n, _ := startNode(t)
	for _, path := range []string{"apps", "backends", "rooms", "rooms/1", "cluster", "members", "keys", "raft/peers"} {
		if status, body := n.admin.ServeForwarded(t.Context(), "/v1/"+path); status != http.StatusOK || bytes.Contains(body, []byte("null")) {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
}

func TestClusterSecretIsRotated(t *testing.T) {
	_, c := startNode(t)
	ctx := t.Context()
	before, err := c.Keys(ctx)
	if err != nil {
		t.Fatal(err)
	}
	added, err := c.AddKey(ctx, admin.AddKeyRequest{})
	if err := errors.Join(err, errOf(c.UseKey(ctx, added.ID)), c.DropKey(ctx, before.Keys[0].ID)); err != nil {
		t.Fatal(err)
	}
	if after, err := c.Keys(ctx); err != nil || len(after.Keys) != 1 || after.Members[0].Primary != added.ID {
		t.Errorf("keys after the rotation: %+v, %v", after, err)
	}
}

// A node that has not joined yet must return an error, because its table may be stale or empty.
func TestTableIsUnavailableBeforeJoin(t *testing.T) {
	n, _ := startNode(t)
	defer n.joined.Store(n.joined.Swap(nil))
	usesTable := regexp.MustCompile(`/v1/(apps|rooms|backends)`)
	for pattern, endpoint := range n.adminEndpoints() {
		if !usesTable.MatchString(pattern) {
			continue
		}
		if failure, ok := errors.AsType[*admin.Failure](errOf(endpoint(nil))); !ok || failure.Code != admin.Unavailable.Name {
			t.Errorf("%s: got %v, want unavailable", pattern, failure)
		}
	}
}

func TestClusterErrorsMapToCodes(t *testing.T) {
	for want, list := range map[admin.Code][]error{
		admin.NotFound:    {cluster.ErrNoNode, trust.ErrNoKey, placement.ErrNoApp},
		admin.Refused:     {cluster.ErrSelfRemoval, errors.New("too many secrets")},
		admin.NotYet:      {cluster.ErrRotationIncomplete},
		admin.Unavailable: {cluster.ErrNoLeader, cluster.ErrNotMember, placement.ErrUnknown, rpc.ErrNotSent, context.DeadlineExceeded},
	} {
		for _, err := range list {
			if got := apiError(fmt.Errorf("revoke: %w", err)).(*admin.Failure); got.Code != want.Name {
				t.Errorf("%v has code %s, want %s", err, got.Code, want.Name)
			}
		}
	}
}

func TestUnexpectedAppChangeErrorsAreInternal(t *testing.T) {
	for err, want := range map[error]bool{placement.ErrStale: false, placement.ErrFull: true, placement.ErrNoApp: true, placement.ErrUnknown: true} {
		if _, got := errors.AsType[*admin.Failure](appChangeError(err)); got != want {
			t.Errorf("%v has an API code: %t, want %t", err, got, want)
		}
	}
}

// A dead voter must appear in the cluster status, because it still counts toward the quorum size.
func TestStatusShowsNodesThatAreGone(t *testing.T) {
	got := describeDeadServers([]cluster.Member{
		{Node: "n1", Lease: 4, Role: "voter", Status: "live"},
		{Node: "n2", Role: "voter", Status: "gone"},
		{Node: "n3", Status: "left"},
		{Node: "n4", Role: "non-voter", Status: "gone", Revoked: true},
	})
	if len(got) != 2 || got[0].NodeID != "n2" || !strings.HasPrefix(got[0].Error, "gone") || got[1].NodeID != "n4" || !strings.HasPrefix(got[1].Error, "revoked") {
		t.Errorf("%+v", got)
	}
}

// If the request or response exceeded the RPC size limit, countSessions would silently omit the sessions of other nodes.
func TestSessionCountsFitInOneRPC(t *testing.T) {
	app := strings.Repeat("f", 64)
	q, a := sessionsRequest{Rooms: map[string][]string{}}, sessionCounts{Rooms: map[string][]int{}}
	for range maxCountedBackends {
		q.Backends, a.Backends = append(q.Backends, math.MaxUint64), append(a.Backends, 1_000_000)
	}
	backends := [2]any{q, a}
	q.Backends, a.Backends = nil, nil
	for range admin.MaxPage {
		q.Rooms[app], a.Rooms[app] = append(q.Rooms[app], wire.RoomID(math.MaxUint64).String()), append(a.Rooms[app], 1_000_000)
	}
	for _, call := range [][2]any{backends, {q, a}} {
		for _, body := range call {
			if text, err := json.Marshal(body); err != nil || len(text) > rpc.MaxBody {
				t.Errorf("%T of %d bytes, %v", body, len(text), err)
			}
		}
	}
}
