//go:build e2e

package packages

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// standIn takes the program's place in the packages of all platforms, which would take minutes to compile. It runs its argument as a
// shell script.
const standIn = "#!/bin/sh\neval \"$1\"\n"

const allPlatforms = "linux_amd64 linux_arm64 darwin_amd64 darwin_arm64 windows_amd64 windows_arm64"

func packCommand(out string) string {
	return fmt.Sprintf(`node "$ROOT/deploy/npm/pack.js" 1.2.3 programs %s %s`, out, allPlatforms)
}

func TestPackagesOfAllPlatforms(t *testing.T) {
	t.Parallel()
	r := startRegistry(t)
	maintainer := r.newUser(t)
	for platform := range strings.FieldsSeq(allPlatforms) {
		maintainer.run("mkdir -p programs/" + platform)
		for _, name := range []string{"trunkline", "trunkline.exe", "THIRD-PARTY-LICENSES"} {
			maintainer.write(filepath.Join("programs", platform, name), standIn)
		}
	}
	maintainer.run(packCommand("packed"))
	checkPackingIsReproducible(maintainer)
	checkTarballsFromAMac(r.newUser(t), filepath.Join(maintainer.dir, "packed"))
	checkPublishingResumes(maintainer)
	for _, manager := range []string{"npm", "pnpm"} {
		t.Run(manager, func(t *testing.T) {
			user := r.newUser(t)
			user.write("package.json", `{"dependencies": {"@trunkline/cli": "1.2.3"}}`)
			checkOnlyOwnPlatformIsInstalled(user, manager)
			checkStreamsAndStatus(user)
			checkSignals(user)
			checkOtherProgram(user)
			checkMissingPlatform(user, manager)
		})
	}
}

func checkPackingIsReproducible(maintainer project) {
	t := maintainer.t
	maintainer.run("umask 077; TZ=Asia/Tokyo " + packCommand("again"))
	files, err := os.ReadDir(filepath.Join(maintainer.dir, "packed"))
	harness.Check(t, err)
	for _, file := range files {
		if maintainer.read("packed/"+file.Name()) != maintainer.read("again/"+file.Name()) {
			t.Errorf("%s differs between two runs", file.Name())
		}
		if manifest := maintainer.run("tar -xzOf packed/" + file.Name() + " package/package.json"); strings.Contains(manifest, `"scripts"`) {
			t.Errorf("%s has scripts:\n%s", file.Name(), manifest)
		}
	}
}

// checkTarballsFromAMac needs a registry that does not have the packages yet.
func checkTarballsFromAMac(user project, packed string) {
	const onAMac = "export npm_config_os=darwin npm_config_cpu=arm64\n"
	install, _, _ := strings.Cut(installPage(user.t, "--save-optional"), "npx trunkline")
	user.write("package.json", `{"private": true}`)
	user.run("CLONE=$PWD/clone; mkdir -p clone/dist; cp -r " + packed + " clone/dist/npm\n" + onAMac + install)
	user.run("test -d node_modules/@trunkline/cli-darwin-arm64; rm -r clone node_modules; npm ci; " + launcher + " true")

	user.write("package.json", `{"private": true}`)
	user.run("rm -r node_modules package-lock.json; npm install --save-optional ./tarballs/trunkline-cli-1.2.3.tgz")
	own := strings.TrimSpace(user.run(`node -p 'process.platform + "-" + process.arch'`))
	user.fails(launcher+" true", "also install trunkline-cli-"+own+"-1.2.3.tgz")
}

func checkPublishingResumes(maintainer project) {
	maintainer.run("mkdir some; cp packed/trunkline-cli-darwin-x64-* some")
	maintainer.run(publishCommand("some"))
	out := maintainer.run(publishCommand("packed"))
	published := regexp.MustCompile(`(?m)^\+ .*`).FindAllString(out, -1)
	last := []string{"+ @trunkline/rooms@1.2.3", "+ @trunkline/cli@1.2.3", "+ create-trunkline@1.2.3"}
	if len(published) != 10 || !slices.Equal(published[7:], last) {
		maintainer.t.Errorf("want five programs and both SDKs, and then %q; got:\n%s", last, out)
	}
	if peers := maintainer.run("npm view @trunkline/rooms peerDependencies --json"); strings.Count(peers, `"1.2.3"`) != 2 {
		maintainer.t.Errorf("typed rooms have the peers %s, want both SDKs of their own version", peers)
	}
	maintainer.run("cd some; tar -xzf *.tgz; echo >>package/trunkline; tar -czf *.tgz package")
	maintainer.fails(publishCommand("some"), "@trunkline/cli-darwin-x64@1.2.3 is published with other content")
}

func checkOnlyOwnPlatformIsInstalled(user project, manager string) {
	user.run(manager + " install")
	folder := map[string]string{"npm": "node_modules/@trunkline/", "pnpm": "node_modules/.pnpm/@trunkline+"}[manager]
	installed := strings.Fields(user.run("echo " + folder + "cli-*"))
	own := strings.TrimSpace(user.run(`node -p 'process.platform + "-" + process.arch'`))
	if len(installed) != 1 || !strings.Contains(installed[0], own) {
		user.t.Errorf("installed %q, want only the package for %s", installed, own)
	}
	user.run(`"$(node --input-type=module -e 'import { binaryPath } from "@trunkline/cli"; console.log(binaryPath())')" true`)
}

const launcher = "node_modules/.bin/trunkline"

func checkStreamsAndStatus(user project) {
	got := user.run(`echo input | ` + launcher + ` 'read line; echo "$line,$2,$3"; echo error >&2; exit 7' 'a $b' '' || echo "status $?"`)
	if want := "input,a $b,\nerror\nstatus 7\n"; got != want {
		user.t.Errorf("got %q, want %q", got, want)
	}
	err := user.command(filepath.Join(user.dir, launcher), "kill -TERM $$").Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGTERM {
		user.t.Errorf("the program died of SIGTERM, but the launcher ended with %v", err)
	}
}

// Each signal goes only to the launcher, which must outlast it.
func checkSignals(user project) {
	t := user.t
	user.write("signals.js", `for (const signal of ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"]) process.on(signal, () => console.log(signal));
		process.stdin.on("data", () => process.exit());
		console.log("ready");`)
	running := user.start("launcher", launcher+" 'exec node signals.js'")
	awaitPrinted(t, running, "(ready)")
	signals := map[string]syscall.Signal{"SIGHUP": syscall.SIGHUP, "SIGINT": syscall.SIGINT, "SIGQUIT": syscall.SIGQUIT, "SIGTERM": syscall.SIGTERM}
	for name, signal := range signals {
		harness.Check(t, syscall.Kill(running.PID(), signal))
		awaitPrinted(t, running, "("+name+")")
	}
	fmt.Fprintln(running.Stdin)
	harness.Check(t, running.Wait())
}

func checkOtherProgram(user project) {
	user.run(`test "$(TRUNKLINE=/bin/echo ` + launcher + ` other)" = other`)
	user.run(`TRUNKLINE=` + launcher + ` ` + launcher + ` true`)
	user.fails("TRUNKLINE=./missing "+launcher, "trunkline: cannot run ./missing")
	user.write("riscv.cjs", `Object.defineProperty(process, "arch", { value: "riscv64" });`)
	user.fails("NODE_OPTIONS='--require ./riscv.cjs' "+launcher, "has no program for linux-riscv64")
}

func checkMissingPlatform(user project, manager string) {
	const explanation = "which has the program for this system, is not installed"
	withoutOptional := map[string]string{"npm": "--omit=optional", "pnpm": "--no-optional"}[manager]
	for _, flags := range []string{withoutOptional, "--os=darwin --cpu=arm64"} {
		user.run("rm -rf node_modules *lock*; " + manager + " install " + flags)
		user.fails(launcher+" true", explanation)
	}
	user.run("rm -r node_modules; " + manager + " install; " + launcher + " true") // with the lock file of macOS
}
