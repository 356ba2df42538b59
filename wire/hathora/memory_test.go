// The race detector turns off a compiler optimization without which encoding/json allocates its buffers twice.

//go:build !race

package hathora

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The parsers must stay within their memory budget on inputs that are crafted to make encoding/json allocate heavily.
func TestJSONTakesLittleMemory(t *testing.T) {
	for _, s := range []string{
		`{"a":` + strings.Repeat("[", maxDepth-1) + `"]]]["` + strings.Repeat("]", maxDepth-1) + "}",
		`{"appSecret":"s","x":` + strings.Repeat("[", 7000) + strings.Repeat("]", 7000) + "}",
		`{"appSecret":"s","x":` + strings.Repeat(`{"a":`, 2500) + "1" + strings.Repeat("}", 2500) + "}",
		`{"appSecret":"s","x":` + strings.Repeat("[", 15000),
		`{` + strings.Repeat(`"appSecret":"ssssssssssssssssssssssssssssss",`, 300) + `"a":1}`,
		`{"appSecret":"` + strings.Repeat(`\u1234`, 2500) + `"}`,
		`{` + strings.Repeat(`"a":1,`, 2600) + `"a":1}`,
		`{` + strings.Repeat(`"token":"\n",`, 1200) + `"a":1}`,
		`{` + strings.Repeat(`"authInfo":1,`, 1200) + `"a":1}`,
		`{"authInfo":` + strings.Repeat(" ", 60000) + `1,"appSecret":"s"}`,
		`{"appSecret":"` + strings.Repeat(`\n`, 32000) + `"}`,
		`{"appSecret":` + strings.Repeat(`1`, 65000) + `}`,
		`{"authInfo":[` + strings.Repeat(`1,`, 32000) + `1],"appSecret":"s"}`,
	} {
		t.Run(s[:min(40, len(s))], func(t *testing.T) {
			testenv.CheckAllocLimit(t, len(s), func() { _, _ = ParseRegistration([]byte(s)) })
			testenv.CheckAllocLimit(t, len(s), func() { _, _ = ParseConnect([]byte(s)) })
		})
	}
}
