//go:build e2e

package browser

import (
	"cmp"
	"encoding/json"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/pgtest"
)

// checkCompose plays the built starter in dir through a new backend, a new page and a restart of everything.
func checkCompose(t *testing.T, dir string) {
	c := newComposition(t, dir)
	c.publishPage()
	node, backend := c.start("node"), c.start("backend")
	// Until a backend has listed the logins, a page warns that it cannot log in.
	harness.WaitFor(t, "the backend to attach", func() bool { return strings.Contains(backend.Log(), "attached to") })

	url, browser := "http://"+c.ip+":8080/", harness.StartBrowser(t)
	ann, bob := openBuiltStarter(t, browser, url), openBuiltStarter(t, browser, url)
	ann.WaitUntil(`(() => {
		const send = WebSocket.prototype.send;
		globalThis.sockets = new Set();
		WebSocket.prototype.send = function (data) { sockets.add(this); send.call(this, data); };
		return true;
	})()`)
	ann.Pair(bob)
	ann.Drop(0, 0)
	bob.Drop(1, 1)
	ann.WaitDiscs(2)
	ann.WaitUntil(`[...sockets][0].readyState === WebSocket.CLOSED && sockets.delete([...sockets][0])`) // the first one reached the matchmaker

	stopInOrder(t, backend)
	ann.Drop(2, 0)
	backend = c.start("backend")
	bob.Drop(3, 1)
	ann.WaitDiscs(4)
	ann.WaitUntil(`sockets.size > 0 && [...sockets].every((socket) => socket.readyState === WebSocket.OPEN)`)

	c.replacePage()
	bob.Reload()
	bob.WaitUntil(`document.title === "Second page"`)

	stopInOrder(t, backend, node)
	harness.Check(t, c.database.Restart(t.Context()))
	c.publishPage()
	node, backend = c.start("node"), c.start("backend")
	ann.Drop(4, 0)
	bob.WaitDiscs(5)

	if log := node.Log(); strings.Contains(log, "declare-app") || strings.Contains(log, c.secrets["APP_SECRET"]) {
		t.Errorf("the second start of the node has logged its app or the secret:\n%s", log)
	}
	stopInOrder(t, backend, node)
}

// openBuiltStarter uses a private window, because the built page remembers its player in the browser's profile.
func openBuiltStarter(t *testing.T, browser *harness.Browser, url string) harness.StarterWindow {
	tab := browser.OpenPrivateWindow(t, url)
	tab.AllowFailedRequests, tab.AllowHints = true, true // the client polls a stopped node
	tab.ExpectedWarning = "Room "                        // typed rooms say why they cannot connect
	return harness.StarterWindow{Tab: tab}
}

func stopInOrder(t *testing.T, services ...*harness.Process) {
	t.Helper()
	for _, service := range services {
		service.Terminate()
		harness.Check(t, service.Wait())
	}
}

// A composition runs the services of a project's compose.yaml as processes, with the commands and variables of that file and of the
// Dockerfiles. A loopback address stands for the node's container, folders for the volumes, and pgtest for the image of PostgreSQL.
type composition struct {
	t        *testing.T
	dir      string // the project, which has been built
	root     string // holds the volumes, and the program of the node's image
	ip       string
	secrets  map[string]string // from .env
	services map[string]composeService
	database *pgtest.Server
}

type composeService struct {
	Build       struct{ Dockerfile string }
	Command     []string
	Environment map[string]string
	Healthcheck struct{ Test []string }
}

func newComposition(t *testing.T, dir string) *composition {
	c := &composition{t: t, dir: dir, ip: harness.NewIP(), secrets: map[string]string{}}
	for line := range strings.Lines(c.read(".env")) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		c.secrets[name] = value
	}

	var file struct{ Services map[string]composeService }
	harness.Check(t, yaml.Unmarshal([]byte(c.read("compose.yaml")), &file))
	c.services = file.Services

	var err error
	c.root, err = os.MkdirTemp("", "compose") // t.TempDir is too long for a socket's path
	harness.Check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(c.root) })
	harness.Check(t, os.Mkdir(filepath.Join(c.root, "page"), 0o755))

	c.database, err = pgtest.Start(t.Context())
	harness.Check(t, err)
	t.Cleanup(c.database.Close)

	c.run("node", "sh", "deploy/copy-program.sh", filepath.Join(c.root, "trunkline"))
	return c
}

func (c *composition) read(name string) string {
	text, err := os.ReadFile(filepath.Join(c.dir, name))
	harness.Check(c.t, err)
	return string(text)
}

// interpolate replaces ${NAME} and ${NAME:?MESSAGE} by the values in .env.
func (c *composition) interpolate(text string) string {
	return os.Expand(text, func(reference string) string {
		name, _, _ := strings.Cut(reference, ":")
		if c.secrets[name] == "" {
			c.t.Fatalf(".env lacks %s", name)
		}
		return c.secrets[name]
	})
}

// localize replaces the paths and addresses of the containers in an argument or a variable's value.
func (c *composition) localize(text string) string {
	database, err := url.Parse(c.database.URL)
	harness.Check(c.t, err)
	switch text {
	case "postgres://postgres@postgres:5432/postgres":
		return "postgres://postgres@" + database.Host + "/postgres"
	case c.interpolate(c.services["postgres"].Environment["POSTGRES_PASSWORD"]):
		password, _ := database.User.Password()
		return password
	}

	for _, prefix := range [][2]string{
		{"/data", c.root + "/data"},
		{"/page", c.root + "/page"},
		{"/rooms", c.root + "/missing"}, // the rooms must go to the database
		{"/game", c.dir + "/dist/server"},
		{"unix:/tmp", "unix:" + c.root},
		{"http://node:", "http://" + c.ip + ":"},
		{"127.0.0.1:", c.ip + ":"},
		{"trunkline", c.root + "/trunkline"},
	} {
		if rest, ok := strings.CutPrefix(text, prefix[0]); ok {
			return prefix[1] + rest
		}
	}
	return text
}

// image returns the command and the variables of a service's Dockerfile.
func (c *composition) image(service string) (command, variables []string) {
	for line := range strings.Lines(c.read(cmp.Or(c.services[service].Build.Dockerfile, "Dockerfile"))) {
		switch instruction, text, _ := strings.Cut(line, " "); instruction {
		case "ENV":
			variables = append(variables, strings.Fields(text)...)
		case "CMD":
			harness.Check(c.t, json.Unmarshal([]byte(text), &command))
		}
	}
	return command, variables
}

// command prepares a command in a service's environment.
func (c *composition) command(service string, args ...string) *exec.Cmd {
	var local []string
	for _, arg := range args {
		local = append(local, c.localize(arg))
	}
	cmd := exec.Command(local[0], local[1:]...)
	cmd.Dir = c.dir

	_, variables := c.image(service)
	for name, value := range c.services[service].Environment {
		variables = append(variables, name+"="+c.interpolate(value))
	}
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "TRUNKLINE_BIND_ADDR=" + c.ip}
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		cmd.Env = append(cmd.Env, name+"="+c.localize(value))
	}
	return cmd
}

func (c *composition) run(service string, args ...string) {
	c.t.Helper()
	if out, err := c.command(service, args...).CombinedOutput(); err != nil {
		c.t.Fatalf("%q: %v\n%s", args, err, out)
	}
}

// start returns when the service's health check passes. Once a browser is connected, its sockets satisfy the backend's check too.
func (c *composition) start(service string) *harness.Process {
	c.t.Helper()
	command, _ := c.image(service)
	process := harness.Start(c.t, service, c.command(service, command...), nil)

	check := c.services[service].Healthcheck.Test[1:] // the first item is CMD
	harness.WaitFor(c.t, service+" to be healthy", func() bool { return c.command(service, check...).Run() == nil })
	return process
}

func (c *composition) publishPage() { c.run("page", c.services["page"].Command...) }

// replacePage publishes a page with another title and without assets. It works only if those of the first page have stayed.
func (c *composition) replacePage() {
	page := strings.Replace(c.read("dist/web/index.html"), "<title>Four in a row", "<title>Second page", 1)
	harness.Check(c.t, os.WriteFile(filepath.Join(c.dir, "dist/web/index.html"), []byte(page), 0o600))
	harness.Check(c.t, os.RemoveAll(filepath.Join(c.dir, "dist/web/assets")))
	c.publishPage()
}
