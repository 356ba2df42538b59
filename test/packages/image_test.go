//go:build e2e

package packages

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/pgtest"
)

// checkImage follows the last stage of a built project's Dockerfile without Docker. The backend must attach with either store.
func (p project) checkImage() {
	t := p.t
	database, err := pgtest.Start(t.Context())
	harness.Check(t, err)
	defer database.Close()
	node := harness.NewDev(t).Start()
	command, env, root := p.assembleImage()
	for name, store := range map[string]string{"folder": "STORE_DIR=" + root + "/rooms", "database": "DATABASE_URL=" + database.URL} {
		app := harness.NewApp(name)
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Env = append(env, store, "NODE_URL=http://"+node.Client, "APP_SECRET="+app.Secret)
		backend := harness.Start(t, "image", cmd, nil)
		harness.WaitFor(t, "the image's backend with a "+name, func() bool { return len(node.Backends(app)) == 1 })
		backend.Terminate()
		harness.Check(t, backend.Wait())
	}
	node.Kill()
}

// assembleImage returns the image's command, variables and root. A temporary folder stands for that root, and the project for /game of the
// stage "build".
func (p project) assembleImage() (command, env []string, root string) {
	t, built, root := p.t, p.t.TempDir(), p.t.TempDir()
	p.run(fmt.Sprintf(`ln -s "$PWD" %q/game`, built))
	for line := range strings.Lines(p.read("Dockerfile")) {
		instruction, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch {
		case instruction == "RUN" && strings.HasPrefix(text, "mkdir /"):
			p.run(strings.Replace(text, " /", " "+built+"/", 1))
		case instruction == "RUN" && text != "npm run build" && !strings.HasPrefix(text, "npm install"):
			t.Fatalf("the project was not built with the Dockerfile's %q", text)
		case instruction == "COPY" && strings.HasPrefix(text, "--from=build "):
			paths := strings.Fields(text[strings.Index(text, " /"):])
			target := root + paths[len(paths)-1]
			for _, source := range paths[:len(paths)-1] {
				p.run(fmt.Sprintf(`mkdir -p %[2]q; if [ -d %[1]q ]; then cp -r %[1]q/. %[2]q; else cp %[1]q %[2]q; fi`, built+source, target))
			}
		case instruction == "ENV":
			env = append(env, strings.Replace(text, "=/", "="+root+"/", 1))
		case instruction == "CMD":
			harness.Check(t, json.Unmarshal([]byte(strings.ReplaceAll(text, `"/`, `"`+root+"/")), &command))
		}
	}
	return command, env, root
}
