package oldjson

import (
	"encoding/json"
	"testing"
)

func TestDeprecatedNamesAppearAtEveryDepthExceptInUsersJSON(t *testing.T) {
	in := json.RawMessage(`{"z":[],"where":[{"room":"<a>","owner":{"backend":18446744073709551615}},null],"pinnedLogin":{"room":1},"a":{}}`)
	for want, v := range map[string]json.Marshaler{
		`{"z":[],"where":[{"room":"<a>","stateId":"<a>","owner":{"backend":18446744073709551615,"instance":18446744073709551615}},null],"pinnedLogin":{"room":1},"a":{}}`: Common.Add(in),

		`{"z":[],"where":[{"stateId":"<a>","owner":{"instance":18446744073709551615}},null],"pinnedLogin":{"room":1},"a":{}}`: Common.Replace(in),
	} {
		if got, err := v.MarshalJSON(); err != nil || string(got) != want {
			t.Errorf("got %s, %v\nwant %s", got, err, want)
		}
	}
}
