//go:build e2e

package packages

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The clone has the last commit, with the line ends of Git for Windows. Go is the only program in PATH, and its folder has no licence,
// like that from Debian or Homebrew. The files' modes differ from those in the package.
func TestPackageFromAWindowsCloneNeedsOnlyGo(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "git", "go")
	released, p := debianPackage(t), newProject(t, freshClone(t))
	p.run(`rm -r "$CLONE"; umask 077; git -c safe.directory='*' clone --quiet --config core.autocrlf=true "$ROOT" "$CLONE"
		mkdir goroot; ln -s "$(go env GOROOT)"/* goroot; rm -f goroot/LICENSE`)

	p.run(`export GOROOT=$PWD/goroot PATH=$PWD/goroot/bin GOTOOLCHAIN=local GOFLAGS=-trimpath; umask 077
		go run -C "$CLONE" ./deploy/package deb ` + runtime.GOARCH)

	// Only the programs may differ, because they name their commit.
	describe := func(deb string) string {
		return p.run(fmt.Sprintf(`rm -rf root; dpkg-deb --raw-extract %[1]s root; cd root; rm DEBIAN/md5sums
			sed -i /^Installed-Size/d DEBIAN/control; find . -type f -not -path './usr/bin/*' -exec sha256sum {} + | sort -k 2
			dpkg-deb --contents %[1]s | awk '{ print $1, $2, $6 }'`, deb))
	}
	if got, want := describe(`"$CLONE/dist/trunkline.deb"`), describe(released); got != want {
		t.Errorf("the package has:\n%s\nThat of the release has:\n%s", got, want)
	}
}

// The backend's package is a link to the clone, as in the guide, so the build must replace the link by a copy.
func TestOwnGameIsBuiltAsTheGuideSays(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "node", "npm")
	const page = "operations/without-starter.md"
	p := newProject(t, append(os.Environ(), "npm_config_offline=true", "npm_config_audit=false"))
	p.write("backend.mjs", `import { serve } from "@trunkline/backend"; import { name } from "./game.mjs"; console.log(name, typeof serve);`)
	p.write("game.mjs", `export const name = "arena";`)
	p.write("build.mjs", blockOf(t, page, "copyFileSync"))
	backend, err := filepath.Abs("../../sdk/js/backend")
	harness.Check(t, err)
	p.run(fmt.Sprintf(`mkdir -p web dist/stale; touch web/index.html; cp -r %q linked; npm install ./linked`, backend))

	p.run(blockOf(t, page, "scripts.build") + "npm run build")

	out := p.run(`test -e dist/web/index.html; test ! -e dist/stale; test -z "$(find dist -type l)"
		rm -r linked node_modules; echo '{ "type": "module" }' >dist/server/package.json; node dist/server/main.js`)
	if out != "arena function\n" {
		t.Errorf("the built backend prints %q", out)
	}
}
