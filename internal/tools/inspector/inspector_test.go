package inspector

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/admin"
)

var identified = Response{http.StatusOK, []byte(`{"inspector":1}`)}

func expectFailure(t *testing.T, err error, code admin.Code, advice string) {
	t.Helper()
	if f, ok := errors.AsType[*admin.Failure](err); !ok || f.Code != code.Name || f.Status != code.Status || !strings.Contains(f.Message, advice) {
		t.Errorf("got %#v, want %s with %q", err, code.Name, advice)
	}
}

func TestOnlyAnExistingTypedRoomGetsAPost(t *testing.T) {
	for _, c := range []struct {
		status int
		body   string
		code   admin.Code
		advice string
	}{
		{200, `hello`, admin.NoInspector, "plain handlers"},
		{200, `{"inspector":"1"}`, admin.NoInspector, "plain handlers"},
		{200, `{"Inspector":1}`, admin.NoInspector, "plain handlers"},
		{200, `{"state":{"inspector":1}}`, admin.NoInspector, "plain handlers"},
		{501, `{"code":"not_implemented"}`, admin.NoInspector, "plain handlers"},
		{404, `{"inspector":1,"error":"not-found","message":"no room"}`, admin.NotFound, "no room"},
		{503, `{"code":"no_backend"}`, admin.NoBackend, "start one"},
		{503, `{"code":"try_later"}`, admin.Unavailable, "rooms why"},
		{502, `<html>`, admin.Unavailable, "retry"},
		{502, `{"code":"bad_gateway"}`, admin.LoadFailed, "store show"},
		{404, `{"code":"room_not_found","message":"unknown kind"}`, admin.NotFound, "unknown kind"},
		{401, `{"code":"invalid_token"}`, admin.Refused, "--app"},
	} {
		_, err := Exchange(t.Context(), func(_ context.Context, method, _ string, _ []byte) (Response, error) {
			if method != http.MethodGet {
				t.Errorf("%s was followed by a %s", c.body, method)
			}
			return Response{c.status, []byte(c.body)}, nil
		}, []byte(`{"op":"delete"}`))
		expectFailure(t, err, c.code, c.advice)
	}
}

func TestFailedOperationsAreExplained(t *testing.T) {
	for _, c := range []struct {
		status int
		body   string
		code   admin.Code
		advice string
	}{
		{403, `{"inspector":1,"error":"disabled"}`, admin.InspectionOff, "inspect: true"},
		{409, `{"inspector":1,"error":"conflict"}`, admin.Conflict, "has changed"},
		{404, `{"inspector":1,"error":"not-found","message":"no such task"}`, admin.NotFound, "no such task"},
		{404, `{"inspector":1,"error":"unknown-method","message":"no credit"}`, admin.UnknownMethod, "no credit"},
		{400, `{"inspector":1,"error":"invalid","message":"no object"}`, admin.BadRequest, "no object"},
		{422, `{"inspector":1,"error":"mismatch","message":"other arguments"}`, admin.BadRequest, "other arguments"},
		{500, `{"inspector":1,"error":"failed","message":"boom"}`, admin.MethodFailed, "boom"},
		{503, `{"inspector":1,"error":"deleting"}`, admin.Unavailable, "retry"},
		{413, `{"code":"too_large","message":"limit"}`, admin.TooBig, "limit"},
		{502, `{"code":"bad_gateway"}`, admin.Interrupted, "may have taken effect"},
		{503, `<html>`, admin.Interrupted, "may have taken effect"},
	} {
		_, err := Exchange(t.Context(), func(_ context.Context, method, _ string, _ []byte) (Response, error) {
			if method == http.MethodGet {
				return identified, nil
			}
			return Response{c.status, []byte(c.body)}, nil
		}, []byte(`{}`))
		expectFailure(t, err, c.code, c.advice)
	}
}

func TestHungRoomTimesOut(t *testing.T) {
	for hangs, advice := range map[string]string{http.MethodGet: "store show", http.MethodPost: "may still take effect"} {
		synctest.Test(t, func(t *testing.T) {
			_, err := Exchange(t.Context(), func(ctx context.Context, method, _ string, _ []byte) (Response, error) {
				if method == hangs {
					<-ctx.Done()
				}
				return identified, ctx.Err()
			}, []byte(`{}`))
			expectFailure(t, err, admin.RoomTimeout, advice)
		})
	}
}

func TestOnlyACallNamesItsMethodAndArgumentsInTheTarget(t *testing.T) {
	target := func(operation string) (last string) {
		_, _ = Exchange(t.Context(), func(_ context.Context, _, target string, _ []byte) (Response, error) {
			last = target
			return Response{Status: http.StatusOK, Body: []byte(`{"inspector":1}`)}, nil
		}, []byte(operation))
		return last
	}

	first := target(`{"op":"call","method":"a&b","args":[1],"key":"1"}`)
	if !strings.HasPrefix(first, "/inspect?method=a%26b&args=") || first != target(`{"op":"call","method":"a&b","args":[1],"key":"2"}`) {
		t.Errorf("got %q, want a target with the method and without the key", first)
	}
	if first == target(`{"op":"call","method":"a&b","args":[2],"key":"1"}`) {
		t.Errorf("other arguments have the same target %q", first)
	}
	if got := target(`{"op":"edit","state":{}}`); got != Path {
		t.Errorf("an edit has the target %q", got)
	}
}
