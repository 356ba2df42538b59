//go:build e2e

package packages

import (
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestReleaseNeedsOnlyNodeAndARegistry(t *testing.T) {
	t.Parallel()
	r := startReleaseRegistry(t)
	t.Run("npm", func(t *testing.T) {
		t.Parallel()
		user := r.newUser(t)
		checkStarter(user, installPage(t, "npm create"), "npm", "my-game")
		checkFolderChoice(user)
		checkShooter(user)
	})
	t.Run("pnpm", func(t *testing.T) {
		t.Parallel()
		user := r.newUser(t)
		user.env = append(user.env, "npm_config_strict_dep_builds=true") // the default since pnpm 11, which needs a newer Node
		checkStarter(user, "pnpm create trunkline four-in-a-row", "pnpm", "four-in-a-row")
	})
	t.Run("existing project", func(t *testing.T) {
		t.Parallel()
		user := r.newUser(t)
		user.write("package.json", "{}")
		user.run(installPage(t, "--save-dev @trunkline/cli"))
		user.checkTypes("types.mts")
		user.checkRooms()
		checkKilledLauncherLeavesNoNode(user)
	})
}

// checkStarter creates the starter, and follows the steps that are printed.
func checkStarter(user project, create, manager, folder string) {
	t := user.t
	user.fails("command -v go || command -v trunkline", "")
	steps := "\n  cd " + folder + "\n  " + manager + " install\n  " + manager + " run dev\n"
	if out := user.run(create); !strings.Contains(out, steps) {
		t.Fatalf("%s printed:\n%s\nwant the steps:%s", create, out, steps)
	}
	game := user.in(folder)
	game.run("test ! -e vendor; test ! -e .trunkline")
	game.run(manager + " install")
	game.run(manager + " run setup; " + manager + " run upgrade; test ! -e vendor")
	game.run(manager + " test")
	dev := game.start("dev", manager+" run dev")
	console := awaitPrinted(t, dev, `console is at http://([\d.:]+)`)
	dev.Signal(syscall.SIGINT)
	harness.WaitFor(t, "Ctrl-C to stop the node", func() bool { return !listens(console) })
}

// checkShooter takes over the packages of the first starter, so npm has none to download.
func checkShooter(user project) {
	user.fails("npm create trunkline --template shooter", "Put -- before --template")
	user.fails("npm create trunkline arena -- --template chess", "four-in-a-row or shooter")
	user.run("mkdir action; cd action; npm create trunkline -- --template shooter; mv ../my-game/node_modules my-game")
	user.in("action/my-game").run("npm install; npx tsc; npm test")
}

func checkFolderChoice(user project) {
	user.fails("npm create trunkline my-game", "folder my-game is not empty")
	user.run("mkdir scripted; cd scripted; npm create trunkline; test -e my-game/package.json")

	testenv.NeedTools(user.t, "script") // gives the command a terminal
	create := harness.Start(user.t, "create", user.command("script", "-qec", "npm create trunkline", "/dev/null"), nil)
	awaitPrinted(user.t, create, `(Folder for the game)`)
	_, err := create.Stdin.Write([]byte("ann's game\r"))
	harness.Check(user.t, err)
	harness.Check(user.t, create.Wait())
	user.run(`test -e "ann's game/package.json"`)
}

func checkKilledLauncherLeavesNoNode(user project) {
	t := user.t
	launcher := user.start("launcher", "node_modules/.bin/trunkline dev")
	console := awaitPrinted(t, launcher, `http://([\d.]+:7180)`)
	harness.WaitFor(t, "the node to listen", func() bool { return listens(console) })
	harness.Check(t, syscall.Kill(launcher.PID(), syscall.SIGKILL)) // not its process group
	harness.WaitFor(t, "the node to end with its launcher", func() bool { return !listens(console) })
}

func listens(addr string) bool {
	conn, err := net.Dial("tcp", addr)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// The registry has none of Trunkline's packages, like npm's before the first release.
func TestTarballsInstallBeforeTheyArePublished(t *testing.T) {
	t.Parallel()
	dist := distFolder(t)
	user := startRegistry(t).newUser(t)
	user.write("package.json", "{}")
	user.env = append(user.env, "CLONE="+dist+"/..")
	user.run(installPage(t, "dist/npm/trunkline-cli"))

	user.run(`npx trunkline new game; cd game; rm vendor/backend/backend.js; : >vendor/backend/obsolete.js; : >.trunkline/trunkline`)
	game := user.in("game")
	// This spares the test React and Vite.
	game.write("package.json", `{"dependencies": {"@trunkline/backend": "file:vendor/backend", "@trunkline/client": "file:vendor/client"}}`)
	game.run(`PATH=$PATH:$PWD/../node_modules/.bin` + "\n" + strings.TrimSpace(installPage(t, "trunkline upgrade")) + " --force")
	game.run(`test ! -e vendor/backend/obsolete.js; .trunkline/trunkline version; node -e 'import("@trunkline/backend")'`)
	game.run(`npm install ./vendor/rooms; node -e 'import("@trunkline/rooms")'`)
}
