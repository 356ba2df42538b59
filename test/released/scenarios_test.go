//go:build e2e

package released

import "github.com/trunkline-edge/trunkline/test/harness"

// A scenario follows pages of the last release's docs. Its machine has their code blocks as files, the Go programs on its PATH, and the
// directory of examples in $EXAMPLES.
type scenario struct {
	name  string
	play  func(*machine)
	pages []string // whose whole programs it runs
}

var scenarios = []scenario{
	{"typed rooms", playTypedRooms, guides("typed-rooms", "frontend", "testing")},
	{"typed rooms over the protocol", playProtocol, []string{"docs/reference/protocols.md"}},
	{"rooms package", playRoomsReadme, []string{"sdk/js/rooms/README.md"}},
	{"server calls", playServerCalls, guides("http")},
	{"room classes", playRoomClasses, append(guides("alarms", "colyseus", "lifecycle", "logins", "posts", "tasks", "views"), "README.md")},
	{"quick match", playQuickMatch, guides("quick-match")},
	{"real-time rooms", playRealTimeRooms, guides("realtime-rooms")},
	{"plain handlers", playPlainHandlers, append(guides("plain/quick-start", "plain/client"), "docs/operations/install.md")},
	{"plain game loop", playGameLoop, guides("plain/game-loops")},
	{"plain test kit", playPlainTestKit, guides("plain/testing")},
	{"agent", playAgent, guides("agent")},
	{"process per room", playProcesses, guides("processes")},
	{"login link", playLoginLink, append(guides("routes"), "docs/reference/agent.md")},
	{"trade", playTrade, nil},
	{"story", playStory, nil},
	{"arena", playArena, nil},
	{"chat", playChat, nil},
	{"whiteboard", playWhiteboard, nil},
	{"echo", playEcho, nil},
	{"game", playGame, nil},
	{"match", playMatch, nil},
}

// onlyTypeChecked has the pages whose programs cannot run here, with the reason.
var onlyTypeChecked = map[string]string{
	"docs/build/store.md":                "it needs a database and pg",
	"docs/operations/usage.md":           "it uses only the package standardwebhooks",
	"docs/operations/without-starter.md": "it only copies files",
	"docs/reference/clients.md":          "its node is a placeholder",
	"sdk/js/backend/README.md":           "its node is a placeholder",
	"sdk/js/client/README.md":            "its nodes are placeholders",
}

func guides(names ...string) (pages []string) {
	for _, name := range names {
		pages = append(pages, "docs/build/"+name+".md")
	}
	return pages
}

func playTypedRooms(m *machine) {
	m.run("run-ts rooms.test.ts")
	m.startNode("trunkline dev")
	m.startBackend("run-ts main.ts")
	m.start("run-ts page.ts").expect("[ 'shield' ]")

	m.run(`echo 'console.log(await game.bag(game.user).joined)' >>connection.ts`)
	m.start("run-ts connection.ts").expect("[ 'sword', 'shield' ]")
}

func playProtocol(m *machine) {
	m.startNode("trunkline dev")
	m.startBackend("run-ts main.ts")
	m.start("reference-protocols-1").expect(`refused "", failed false`)
	m.start("reference-protocols-1").expect(`refused "no-item"`)
}

func playRoomsReadme(m *machine) {
	m.startNode("trunkline dev")
	m.startBackend("run-ts rooms-README-1.ts")
	m.start("run-ts rooms-README-2.ts").expect("1")
	m.start("run-ts rooms-README-2.ts").expect("2")
}

func playServerCalls(m *machine) {
	m.run(`sed -i s/rooms.ts/wallet.ts/ main.ts; echo 'console.log("balance", balance)' >>shop.ts`)
	m.startNode("trunkline dev")
	m.startBackend("run-ts main.ts")
	m.start("run-ts shop.ts").expect("balance 100")
	m.start("run-ts shop.ts").expect("balance 200")
}

// These pages show a class without a backend or a client.
func playRoomClasses(m *machine) {
	m.run(`cp "$TESTDATA/room-classes.test.mjs" .; run-ts room-classes.test.mjs`)
}

// openTypedPage serves one room class, and opens a page with a script. What the script logs goes to the global variable "logged".
func openTypedPage(m *machine, kind, class, file, script string) *harness.Tab {
	writeFile(m.T, m.dir+"/backend.ts", `import { serve } from "@trunkline/rooms";
		import { `+class+` } from "./`+file+`";
		serve({ `+kind+`: `+class+` });`)
	writeFile(m.T, m.dir+"/site/index.html", `<script>console.log = (value) => logged = value</script>
		<script type="module" src="page.js"></script>`)
	m.run("touch site/favicon.ico; esbuild " + script + " --bundle --format=esm --outfile=site/page.js")

	m.startNode("trunkline dev --static site")
	m.startBackend("run-ts backend.ts")
	return m.openPage("http://localhost:8080/")
}

func playQuickMatch(m *machine) {
	first := openTypedPage(m, "table", "Table", "card-table.ts", "guest.ts")
	id := first.WaitUntil("location.hash.slice(1)")
	for _, user := range []string{"bob", "cat", "dan"} {
		m.start("trunkline connect table:" + id + " --user " + user).send(`{"page":"p","n":1,"settled":0}`).expect(`"sync":1`)
	}
	first.WaitUntil("logged.players.length === 4")
}

func playRealTimeRooms(m *machine) {
	page := openTypedPage(m, "space", "Space", "space.ts", "pilot.ts")
	page.WaitUntil("Object.values(logged)[0].x > 50")
	page.WaitUntil("onclick(), Object.values(logged)[0].shots < 3")
}

func playPlainHandlers(m *machine) {
	m.run("mkdir rooms")
	m.startNode("trunkline dev")
	backend := m.startBackend("node plain-quick-start-1.mjs")
	terminal := m.start("trunkline connect lobby").expect("0 clicks")

	page := m.openPage("file://" + m.dir + "/plain-quick-start-2.html")
	page.Click("button", "0 clicks")
	terminal.expect("1 clicks")
	m.start("node --experimental-websocket plain-client-1.mjs").expect("2 clicks")
	m.start("node operations-install-1.mjs").expect("2 clicks").send("click").expect("3 clicks")
	m.start("client").expect("3 clicks").send("click").expect("4 clicks")

	backend.Kill()
	terminal.send("click")
	m.startBackend("node plain-quick-start-1.mjs")
	page.WaitText("button", "5 clicks")
}

func playGameLoop(m *machine) {
	m.run("mkdir rooms site; touch site/favicon.ico; cp plain-game-loops-2.html site/index.html")
	m.startNode("trunkline dev --static site")
	m.startBackend("node plain-game-loops-1.mjs")

	page := m.openPage("http://localhost:8080/")
	page.WaitText("output", "connected")
	page.WaitUntil(`onkeydown({ code: "Space" }), true`)
	m.start("trunkline connect arena").expect(`"shots":1`)
}

// The page's handlers have a bug, which its test must find.
func playPlainTestKit(m *machine) {
	m.run(`cp plain-testing-1.mjs table.js; echo '{ "type": "module" }' >package.json`)
	m.start("node plain-testing-2.mjs").expect("'ann, ann'")
}

// getAsAnn prints the response to a request for a path of the node.
func getAsAnn(m *machine, path string) *program {
	return m.start(`curl -sS "http://localhost:8080` + path + `?token=$(trunkline token --user ann)"`)
}

func playAgent(m *machine) {
	m.start("node agent-1.mjs")
	m.awaitPage("http://127.0.0.1:3000")
	m.startNode("trunkline dev")
	m.startBackend("trunkline agent http://127.0.0.1:3000")
	getAsAnn(m, "/room/plan/hello").expect("Hello ann, this is plan")
}

func playProcesses(m *machine) {
	m.startNode("trunkline dev")
	m.startBackend("trunkline agent --max-rooms 20 'http://127.0.0.1:{port}' -- node processes-1.mjs")
	getAsAnn(m, "/room/arena/visit").expect("Visit 1 to arena")
	getAsAnn(m, "/room/arena/visit").expect("Visit 2 to arena")
	getAsAnn(m, "/room/lobby/visit").expect("Visit 1 to lobby")
}

func playLoginLink(m *machine) {
	m.start("node reference-agent-1.mjs").expect(".notes.example.com/")

	m.startNode("trunkline dev")
	m.startBackend("trunkline agent --max-rooms 5 'http://127.0.0.1:{port}' -- node processes-1.mjs")
	m.start("APP_SECRET=dev-secret node routes-1.mjs")
	const link = "curl -sS --retry 30 --retry-connrefused --retry-delay 1 -w '%{redirect_url}' http://127.0.0.1:3000"
	m.start(`curl -sS "http://localhost:8080/room/plan/lab?$(` + link + ` | cut -d? -f2)"`).expect("Visit 1 to plan")
}

func playTrade(m *machine) {
	m.run("run-ts $EXAMPLES/trade/rooms.test.ts")
	m.startNode("trunkline dev")
	m.startBackend("run-ts $EXAMPLES/trade/main.ts")
	m.start("run-ts $EXAMPLES/trade/play.ts").expect("Bob is member 1 of the guild.").expect("Ann cannot join")
}

func playStory(m *machine) {
	m.runOnline("npm install --prefix $EXAMPLES/story --ignore-scripts")
	m.run("npm test --prefix $EXAMPLES/story")
}

func playArena(m *machine) {
	m.run("mkdir rooms")
	m.startNode("trunkline dev")
	m.startBackend("node $EXAMPLES/arena/backend.mjs rooms")
	m.start("trunkline connect arena --user ann").expect(`"user":"ann"`).send("1 2").expect(`"x":1,"y":2`)
}

func playChat(m *machine) {
	m.startNode("trunkline dev")
	inJS := m.startBackend("node $EXAMPLES/chat/backend.mjs")
	ann := m.start("trunkline connect lobby --user ann").send("hello").expect("ann: hello")

	inJS.Stop()
	m.startBackend("chat")
	ann.send("again").expect("ann: again")
}

func playWhiteboard(m *machine) {
	const stroke = "#ff0000 1 2 3 4;"
	m.startNode("trunkline dev")
	inJS := m.startBackend("node $EXAMPLES/whiteboard/backend.mjs")
	ann := m.start("trunkline connect board").expect("JavaScript backend").send(stroke).expect(stroke)

	inJS.Kill()
	m.startBackend("whiteboard")
	ann.expect("Go backend").expect(stroke)
}

func playEcho(m *machine) {
	m.startNode("trunkline dev")
	m.startBackend("echo") // the example, which comes first on the PATH
	m.start("client").send("hello").expect("hello")
}

func playGame(m *machine) {
	m.startNode("trunkline dev")
	m.startBackend("game")
	m.start("client").expect("guess a number").send("many").expect("send a number from 1 to 100")
}

func playMatch(m *machine) {
	m.startNode("trunkline dev")
	m.startBackend("trunkline agent --max-rooms 20 'ws://127.0.0.1:{port}' -- match --port '{port}'")
	m.start("client").expect("has joined process").send("0").expect("0 is too low")
}
