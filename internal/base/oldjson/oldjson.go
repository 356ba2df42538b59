// Package oldjson encodes the values of the admin API and of --json with the field names of release 06d001e9. It works on
// the encoded text, so the exported types of package admin keep one name for each field. It starts no goroutines.
package oldjson

import (
	"bytes"
	"encoding/json"
)

// Names maps the names of JSON fields to their deprecated names. It applies to the fields at any depth of a value.
type Names map[string]string

var (
	// Common maps the JSON field names of nodes, apps, backends and rooms to their deprecated names.
	Common = Names{
		"backend":            "instance",
		"backendName":        "storeId",
		"backends":           "instances",
		"leaseId":            "nodeSession",
		"maxRooms":           "maxStates",
		"room":               "stateId",
		"rooms":              "states",
		"taintedBackendName": "taintedStoreId",
	}
	// Member maps the JSON field names in a list of the cluster's members to their deprecated names.
	Member = Names{"leaseId": "nodeSession", "status": "state"}
)

// userField names the field whose value is JSON that a user wrote. The fields inside that value are never renamed.
const userField = "pinnedLogin"

// Add returns a value that is encoded like v, and repeats each renamed field under its deprecated name.
func (n Names) Add(v any) json.Marshaler { return value{v: v, names: n, both: true} }

// Replace returns a value that is encoded like v, but with the deprecated names only.
func (n Names) Replace(v any) json.Marshaler { return value{v: v, names: n} }

type value struct {
	v     any
	names Names
	both  bool
}

func (v value) MarshalJSON() ([]byte, error) {
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false) // the caller's encoder decides
	if err := enc.Encode(v.v); err != nil {
		return nil, err
	}
	return v.rewrite(text.Bytes())
}

// rewrite returns the JSON value in text with each renamed field, at any depth, under its deprecated name, and also under its current one
// if v.both is set. It keeps the order of the fields, and leaves the value of userField as it is.
func (v value) rewrite(text []byte) ([]byte, error) {
	end, nested := map[byte]byte{'{': '}', '[': ']'}[text[0]]
	if !nested {
		return text, nil
	}

	dec := json.NewDecoder(bytes.NewReader(text))
	if _, err := dec.Token(); err != nil {
		return nil, err
	}

	var parts [][]byte
	for dec.More() {
		var name string
		if end == '}' {
			key, err := dec.Token()
			if err != nil {
				return nil, err
			}
			name, _ = key.(string)
		}

		var element json.RawMessage
		err := dec.Decode(&element)
		if err == nil && name != userField {
			element, err = v.rewrite(element)
		}
		if err != nil {
			return nil, err
		}

		switch old, renamed := v.names[name]; {
		case end == ']':
			parts = append(parts, element)
		case !renamed:
			parts = append(parts, field(name, element))
		case v.both:
			parts = append(parts, field(name, element), field(old, element))
		default:
			parts = append(parts, field(old, element))
		}
	}
	return append(append([]byte{text[0]}, bytes.Join(parts, []byte(","))...), end), nil
}

func field(name string, element []byte) []byte {
	key, _ := json.Marshal(name) // encoding a string cannot fail
	return append(append(key, ':'), element...)
}
