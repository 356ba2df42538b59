//go:build e2e

package released

import (
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/test/compat/legacybackend"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// scene is a node with one app, backend, room and session. It uses only what every release offers.
type scene struct {
	*harness.Node
	t                      *testing.T
	app                    harness.App
	user, token, room, dir string
}

func startScene(t *testing.T, binary string) *scene {
	s := &scene{t: t, app: harness.NewApp("chat"), dir: t.TempDir()}
	s.Node = harness.NewServe(t, "--pprof", "--ports-file", filepath.Join(s.dir, "ports.json"))
	s.Binary, s.Env = binary, []string{"TRUNKLINE_ADMIN=" + s.Admin}
	s.Start()
	backend, err := legacybackend.Dial(t.Context(), s.Tunnel, s.app.Registration("backend-1"), func(b *legacybackend.Backend, f legacybackend.Frame) {
		if f.Type == legacybackend.Message {
			b.Send(f.Room, f.User, f.Data)
		}
	})
	harness.Check(t, err)
	t.Cleanup(func() { backend.Close() })
	harness.Retry(t, harness.Timeout, func() (err error) { // the app exists once its backend has attached
		s.token, err = s.API(s.app).LoginAnonymous(t.Context())
		return err
	})
	s.user, s.room = harness.UserIDFromToken(t, s.token), s.app.CreateRoom(t, s.Node, s.token, nil)

	client := exec.Command(binary, "connect", s.room, "--admin", s.Admin, "--app", s.app.ID, "--url", "ws://"+s.Client, "--user", s.user)
	client.Env = []string{}
	input, err := client.StdinPipe()
	harness.Check(t, err)
	replies := make(chan string, 1)
	harness.Start(t, "client", client, func(line string) { replies <- line })
	_, err = io.WriteString(input, "hello\n")
	harness.Check(t, err)
	harness.WaitFor(t, "a reply", func() bool { return len(replies) > 0 })
	return s
}

var placeholder = regexp.MustCompile(`\{\w+\}`)

// request calls a route. Only GET gets the IDs of the scene, so that no request changes anything.
func (s *scene) request(route item) (status int, body string) {
	port, method, _ := strings.Cut(route.subject, " ")
	path := strings.NewReplacer("{$}", "", "{app}", strings.Repeat("1", 64)).Replace(route.name)
	if method == http.MethodGet {
		path = strings.NewReplacer("{$}", "", "{app}", s.app.ID, "{room}", s.room, "{state}", s.room, "{id}", s.user).Replace(route.name)
	}
	url := "http://" + map[string]string{"admin": s.Admin, "client": s.Client}[port] + placeholder.ReplaceAllString(path, "1")
	req, err := http.NewRequest(method, url+"?verbose&seconds=1&user="+s.user+"&app="+s.app.ID, nil)
	harness.Check(s.t, err)
	res, err := s.HTTPClient().Do(req)
	harness.Check(s.t, err)
	defer res.Body.Close()
	if res.Header.Get("Content-Type") == "text/event-stream" {
		return res.StatusCode, ""
	}
	text, err := io.ReadAll(res.Body)
	harness.Check(s.t, err)
	return res.StatusCode, string(text)
}

// serves reports whether the response to a route differs from that to an unknown path.
func (s *scene) serves(route item) bool {
	status, body := s.request(route)
	unknown := route
	if unknown.name = "/v1/no/such/route/at/all"; strings.Count(route.name, "/") == 1 && !strings.Contains(route.name, "{") {
		unknown.name = "/no-such-route" // the client port takes this for a room
	}
	unknownStatus, unknownBody := s.request(unknown)
	return status != http.StatusMethodNotAllowed && (status != unknownStatus || body != unknownBody) && body != "404 page not found\n"
}

// upgradeRoutes are the paths of the client port that accept a WebSocket. They have no pattern in the source.
var upgradeRoutes = []string{"/{app}", "/connect/{app}", "/{room}?token={token}", "/agent/{room}?token={token}"}

func (s *scene) upgrades(path string) bool {
	path = strings.NewReplacer("{app}", s.app.ID, "{room}", s.room, "{token}", s.token).Replace(path)
	conn, _, _, err := ws.Dial(harness.Context(s.t), "ws://"+s.Client+path)
	return err == nil && conn.Close() == nil
}

// Proves rule 29.1.
func TestRoutesRemain(t *testing.T) {
	t.Parallel()
	s := startScene(t, harness.Binary(t))
	for _, unknown := range []item{{"route", "admin GET", "/v1/none"}, {"route", "admin PUT", "/v1/apps"}, {"route", "client GET", "/none"}, {"route", "client POST", "/{app}/none"}} {
		if s.serves(unknown) || s.upgrades("/no/such/route") {
			t.Fatalf("the probe accepts %v; adapt it to the node's errors", unknown)
		}
	}
	report(t, missing(t, s.serves, "route"))
	report(t, missing(t, func(i item) bool { return s.upgrades(i.name) }, "websocket"))
}

// addPaths adds the path of each value in a JSON text, such as .apps.settings.name. It ignores other texts.
func (o offer) addPaths(kind, subject, text string) {
	var walk func(path string, v any)
	walk = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for key, element := range v {
				walk(path+"."+key, element)
			}
		case []any:
			for _, element := range v {
				walk(path, element)
			}
		}
		if path != "" {
			o.add(kind, subject, path)
		}
	}
	var v any
	if json.NewDecoder(strings.NewReader(text)).Decode(&v) == nil {
		walk("", v)
	}
}

// responses returns the JSON fields in the responses to the GET routes.
func (s *scene) responses(routes offer) offer {
	o := offer{}
	for _, route := range routes.of("route") {
		if port, isGet := strings.CutSuffix(route.subject, " GET"); isGet && !strings.HasPrefix(route.name, "/debug/") {
			if status, body := s.request(route); status == http.StatusOK {
				o.addPaths("response", port+" "+route.name, body)
			}
		}
	}
	return o
}

var (
	sample = regexp.MustCompile(`(?m)^trunkline_(\w+)(\{.*\})? `)
	label  = regexp.MustCompile(`[{,](\w+)="`)
)

// series returns the metrics of a scrape with their labels. The name "value" stands for the metric itself.
func (s *scene) series() offer {
	_, text := s.request(item{"route", "admin GET", "/metrics"})
	o := offer{}
	for _, m := range sample.FindAllStringSubmatch(text, -1) {
		o.add("series", m[1], "value")
		for _, l := range label.FindAllStringSubmatch(m[2], -1) {
			o.add("series", m[1], l[1])
		}
	}
	return o
}

// Some fields and series appear only after a timer of the node, so the test asks again until none is missing.
//
// Proves rule 29.1.
func TestResponsesRemain(t *testing.T) {
	t.Parallel()
	s, routes, today, recorded := startScene(t, harness.Binary(t)), offer{}, offer{}, recordedMetrics(t)
	for _, list := range releases(t) {
		maps.Copy(routes, list)
	}
	var gone []string
	harness.Poll(harness.Timeout, func() bool {
		maps.Copy(today, s.responses(routes))
		maps.Copy(today, s.series())
		gone = missing(t, func(i item) bool {
			if i.kind == "series" { // TestRecordingRules checks the label that a rule renames
				i.subject = cmp.Or(recorded[i.subject], i.subject)
				return today[i] || i == item{"series", "table_backends", "state"}
			}
			return today[i]
		}, "response", "series")
		return len(gone) == 0
	})
	report(t, gone)
}

// commands holds verbs with the arguments that they need. The node stops at the empty verb.
var commands = []struct{ verb, args string }{
	{"version", ""},
	{"status", ""},
	{"members", ""},
	{"raft peers", ""},
	{"key status", ""},
	{"invite", ""},
	{"console", ""},
	{"instances", ""},
	{"backends", ""},
	{"states", ""},
	{"rooms", ""},
	{"where", "ROOM"},
	{"rooms why", "ROOM --app APP"},
	{"sessions", "ROOM --app APP"},
	{"token", "--app APP"},
	{"apps create", "--name other"},
	{"apps set", "other --max-message 1KiB"},
	{"apps secret add", "other"},
	{"apps list", ""},
	{"apps delete", "other --yes"},
	{"snapshot save", "SNAPSHOT"},
	{"snapshot inspect", "SNAPSHOT"},
	{"", ""},
	{"recover", "--yes --data-dir DATA"},
	{"snapshot restore", "SNAPSHOT --yes --data-dir DATA"},
}

// outputs returns the JSON fields that the commands print, and those of --ports-file. It stops the node.
func (s *scene) outputs() offer {
	o := offer{}
	o.addPaths("output", "ports-file", readFile(s.t, s.dir, "ports.json"))
	fill := strings.NewReplacer("ROOM", s.room, "APP", s.app.ID, "SNAPSHOT", filepath.Join(s.dir, "snapshot"), "DATA", s.DataDir)
	for _, c := range commands {
		if c.verb == "" {
			s.Stop()
		} else if out, err := s.CLI(strings.Fields(c.verb + " --json " + fill.Replace(c.args))...); err != nil {
			s.t.Log(err) // an earlier release lacks some verbs
		} else {
			o.addPaths("output", c.verb, string(out))
		}
	}
	return o
}

// Proves rule 29.1.
func TestJSONOutputRemains(t *testing.T) {
	t.Parallel()
	today := startScene(t, harness.Binary(t)).outputs()
	report(t, missing(t, func(i item) bool { return today[i] }, "output"))
}
