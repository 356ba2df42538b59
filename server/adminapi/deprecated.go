package adminapi

import (
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/base/oldjson"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file wraps endpoints so that the routes and JSON field names of release 06d001e9, which are deprecated, still work.

// oldRoute wraps an endpoint for a deprecated route, so that its JSON response has the former field names instead of the current ones.
func oldRoute(next admin.Endpoint) admin.Endpoint { return encodeWith(oldjson.Common.Replace, next) }

// withOldFields wraps an endpoint so that its JSON response has the former field names in addition to the current ones.
func withOldFields(next admin.Endpoint) admin.Endpoint { return encodeWith(oldjson.Common.Add, next) }

func encodeWith(encoding func(any) json.Marshaler, next admin.Endpoint) admin.Endpoint {
	return func(r *http.Request) (any, error) {
		result, err := next(r)
		if created, ok := result.(admin.Created); ok {
			return admin.Created{Result: encoding(created.Result)}, err
		}
		return encoding(result), err
	}
}

// findState wraps an endpoint for a deprecated route. It parses the {state} path parameter as a room ID in upper or lower case, and passes
// the canonical ID on as {room}. Otherwise the endpoint would take "00AB" for a name.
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

func createWithMaxStates(next func(*http.Request, admin.CreateAppRequest) (any, error)) admin.Endpoint {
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
		request.Settings = body.Settings.Settings
		if request.Settings.MaxRooms == 0 {
			request.Settings.MaxRooms = body.Settings.MaxStates
		}
		return next(r, request)
	}
}

// changeWithMaxStates wraps the endpoint that changes an app's settings. It decodes the request's body, and accepts the former field
// maxStates for maxRooms. A program that edits the settings of a response sends both names, and maxRooms then wins, so that repeating the
// request changes nothing.
func changeWithMaxStates(next func(*http.Request, wire.AppID, admin.SettingsChange) (any, error)) admin.Endpoint {
	return func(r *http.Request) (any, error) {
		var body struct {
			admin.SettingsChange
			MaxStates *int `json:"maxStates"`
		}
		if err := admin.Decode(r, &body); err != nil {
			return nil, err
		}
		body.MaxRooms = cmp.Or(body.MaxRooms, body.MaxStates)
		return withApp(func(r *http.Request, app wire.AppID) (any, error) { return next(r, app, body.SettingsChange) })(r)
	}
}
