package server

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"net/http"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/internal/oldjson"
	"github.com/trunkline-edge/trunkline/wire"
)

// addDeprecated adds the routes and the JSON fields of release 06d001e9 to the endpoints of the admin API.
func addDeprecated(endpoints map[string]admin.Endpoint) map[string]admin.Endpoint {
	endpoints["GET /v1/instances"] = encodeWith(oldjson.Common.Replace, endpoints["GET /v1/backends"])
	endpoints["GET /v1/states"] = encodeWith(oldjson.Common.Replace, endpoints["GET /v1/rooms"])
	endpoints["GET /v1/states/{state}"] = encodeWith(oldjson.Common.Replace, findState(endpoints["GET /v1/rooms/{room}"]))

	endpoints["POST /v1/apps"] = createWithMaxStates(endpoints["POST /v1/apps"])
	endpoints["PATCH /v1/apps/{app}"] = changeWithMaxStates(endpoints["PATCH /v1/apps/{app}"])
	for _, route := range []string{"GET /v1/status", "GET /v1/cluster", "GET /v1/apps", "POST /v1/apps", "GET /v1/apps/{app}", "PATCH /v1/apps/{app}"} {
		endpoints[route] = encodeWith(oldjson.Common.Add, endpoints[route])
	}
	endpoints["GET /v1/members"] = encodeWith(oldjson.Member.Add, endpoints["GET /v1/members"])
	return endpoints
}

func encodeWith(encoding func(any) json.Marshaler, next admin.Endpoint) admin.Endpoint {
	return func(r *http.Request) (any, error) {
		result, err := next(r)
		if created, ok := result.(admin.Created); ok {
			return admin.Created{Result: encoding(created.Result)}, err
		}
		return encoding(result), err
	}
}

// findState reads {state} as an ID in either case, because the next endpoint would take "00AB" for a name.
func findState(next admin.Endpoint) admin.Endpoint {
	return func(r *http.Request) (any, error) {
		id, err := wire.ParseRoomID(r.PathValue("state"))
		if err != nil {
			return nil, admin.BadRequest.Errorf("look up room: %v; use /v1/rooms/NAME for a name", err)
		}
		r.SetPathValue("room", id.String())
		return next(r)
	}
}

func createWithMaxStates(next admin.Endpoint) admin.Endpoint {
	return func(r *http.Request) (any, error) {
		var body struct {
			admin.CreateAppRequest
			Settings struct {
				admin.Settings
				MaxStates int `json:"maxStates"`
			} `json:"settings"`
		}
		if err := admin.Decode(r, &body); err != nil {
			return nil, err
		}
		request := body.CreateAppRequest
		if request.Settings = body.Settings.Settings; request.Settings.MaxRooms == 0 {
			request.Settings.MaxRooms = body.Settings.MaxStates
		}
		return callWithBody(next, r, request)
	}
}

// changeWithMaxStates accepts maxStates for maxRooms. A program that edits the settings of a response sends both names, and
// maxRooms then wins, so that repeating the request changes nothing.
func changeWithMaxStates(next admin.Endpoint) admin.Endpoint {
	return func(r *http.Request) (any, error) {
		var body struct {
			admin.SettingsChange
			MaxStates *int `json:"maxStates"`
		}
		if err := admin.Decode(r, &body); err != nil {
			return nil, err
		}
		body.MaxRooms = cmp.Or(body.MaxRooms, body.MaxStates)
		return callWithBody(next, r, body.SettingsChange)
	}
}

func callWithBody(next admin.Endpoint, r *http.Request, body any) (any, error) {
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(body); err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Header.Set("Content-Type", "application/json")
	r.Body, r.ContentLength = io.NopCloser(&text), int64(text.Len())
	return next(r)
}

// longestSyncMillis returns the value of admin.NodeStatus.SyncMillis.
func longestSyncMillis(c *cluster.Node) (millis float64) {
	c.Collect(func(name string, seconds float64, _ ...string) {
		if name == "raft_sync_longest_seconds" {
			millis = seconds * 1000
		}
	})
	return millis
}
