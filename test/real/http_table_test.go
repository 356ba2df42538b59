//go:build e2e

package real

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// observation is what the server has seen of a request, and the client of its response. A key is "request" or "response", a space,
// and either a header's name or a part in lower case, such as "body".
type observation map[string]string

const statusKey = "response status"

func (o observation) addHeaders(side string, header http.Header) {
	for name, values := range header {
		o[side+" "+name] = cmp.Or(strings.Join(values, "\n"), "(empty)")
	}
}

func (o observation) expect(t *testing.T, want observation) {
	for key, value := range want {
		if o[key] != value {
			t.Errorf("%s is %.200q, want %q", key, o[key], value)
		}
	}
}

// difference is a key of an observation whose value depends on the way.
type difference struct{ key, direct, caddy, nodes string }

// compare returns only the status if that differs, because each program has its own error pages.
func compare(direct, caddy, nodes observation) (found []difference) {
	all := maps.Clone(direct)
	maps.Copy(all, caddy)
	maps.Copy(all, nodes)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		d := difference{key, direct[key], caddy[key], nodes[key]}
		switch {
		case d.nodes == d.direct && d.nodes == d.caddy:
		case key == statusKey:
			return []difference{d}
		default:
			found = append(found, d)
		}
	}
	return found
}

// untouched is the change of something that only Caddy alters.
const untouched = "untouched"

// change says what the nodes have done, in the words of the table.
func (d difference) change() string {
	switch {
	case d.nodes == d.direct:
		return untouched
	case d.key == statusKey:
		return "status " + d.nodes
	case d.nodes == "":
		return "removed"
	case d.direct == "":
		return "added"
	}
	return "changed"
}

func (d difference) String() string {
	return fmt.Sprintf("%s, %s: %.150q directly, %.150q through Caddy, %.150q through the nodes", d.key, d.change(), d.direct, d.caddy, d.nodes)
}

// claim is one statement of a row of the table.
type claim struct {
	at     entrance
	key    string // a pattern for the keys of an observation
	probe  string // the start of the names of the probes to which the claim is limited
	change string
}

// differenceTable records for each claim whether a probe has shown it. A claim that depends on timing or on Caddy's version
// counts as shown.
type differenceTable map[claim]bool

var places = map[string][]entrance{
	"everywhere":           entrances,
	"`/room/`":             {roomPath},
	"routes":               {tokenRoute, loginRoute},
	"with tokens":          {roomPath, tokenRoute},
	"`/room/`, path rules": {roomPath, tokenRoute},
}

// row is a change of some parts of a request or a response. Each field is written as in the manual.
type row struct{ side, parts, when, where, changes string }

// caddyChanges lists what Caddy 2.6 changes, but the nodes do not.
var caddyChanges = []row{
	{"request", "Accept-Encoding, Via", "", "everywhere", untouched}, // requests gzip; later versions add Via
	{"response", "Server, Via", "", "everywhere", untouched},
	{"request", "URL", "unescaped characters", "everywhere", untouched},                    // re-escapes the path, and decodes %2F
	{"request", "X-Forwarded-For", "a trusted proxy has sent it", "everywhere", untouched}, // appends the proxy's address
	{"request", "trailers", "", "everywhere", untouched},
	{"response", "Alt-Svc", "", "routes", untouched},
	{"response", "100 Continue", "the server refuses an upload", "everywhere", untouched},
	{"response", "Upgrade, Connection", "status 426", "everywhere", untouched},
	{"response", "Content-Type", "the server sends none", "everywhere", untouched},
	{"response", "body", "an aborted stream", "everywhere", untouched},   // closes the stream as if it were complete
	{"response", "status", "a malformed chunk", "everywhere", untouched}, // returns 502 instead of 400
}

// documentedRows returns the rows of the manual's tables.
func documentedRows(t *testing.T) (rows []row) {
	page, err := os.ReadFile("../../docs/reference/http-differences.md")
	harness.Check(t, err)
	for section := range strings.SplitSeq(string(page), "\n## ") {
		heading, _, _ := strings.Cut(section, "\n")
		_, body, _ := strings.Cut(section, "---|\n")
		body, _, _ = strings.Cut(body, "\n\n")
		side := map[string]string{"Requests": "request", "Responses": "response"}[heading]
		for line := range strings.Lines(body) {
			cells := strings.Split(strings.Trim(line, "|\n"), "|")
			cell := func(i int) string { return strings.TrimSpace(cells[i]) }
			switch {
			case side != "" && len(cells) == 4:
				changes, _, _ := strings.Cut(cell(3), ":") // the rest is an explanation
				rows = append(rows, row{side, strings.ReplaceAll(cell(0), "`", ""), cell(1), cell(2), changes})
			case heading == "Statuses" && len(cells) == 3:
				for when := range strings.SplitSeq(cell(1), ", or ") {
					rows = append(rows, row{"response", "status", when, cell(2), "status " + cell(0)})
				}
			default:
				t.Fatalf("this row does not fit the section %q: %s", heading, line)
			}
		}
	}
	return rows
}

func readDifferences(t *testing.T) differenceTable {
	table := differenceTable{}
	for _, r := range append(documentedRows(t), caddyChanges...) {
		if places[r.where] == nil {
			t.Fatalf("this row has an unknown place: %v", r)
		}
		for _, at := range places[r.where] {
			for name := range strings.SplitSeq(r.parts, ", ") {
				for change := range strings.SplitSeq(r.changes, " or ") {
					change, dependsOnTiming := strings.CutPrefix(change, "sometimes ")
					table[claim{at, strings.ToLower(r.side + " " + name), r.when, change}] = dependsOnTiming || change == untouched
				}
			}
		}
	}
	return table
}

// explain reports whether the table has d.
func (table differenceTable) explain(at entrance, p probe, d difference) (found bool) {
	for c := range table {
		matches, _ := path.Match(c.key, strings.ToLower(d.key)) // a bad pattern stays unseen
		if matches && c.at == at && c.change == d.change() && strings.HasPrefix(p.name, c.probe) {
			table[c] = true
			found = true
		}
	}
	return found
}

func (table differenceTable) expectAllSeen(t *testing.T) {
	for c, seen := range table {
		if !seen {
			t.Errorf("no probe shows this claim of the table: %s, %s (%s) at the %s", c.key, c.change, cmp.Or(c.probe, "always"), c.at.name)
		}
	}
}
