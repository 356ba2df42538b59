//go:build e2e

package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// program asks a trunkline binary about its command line. It never starts a node.
type program struct {
	t     *testing.T
	path  string
	helps map[string]string // by command line
}

// output returns all output of a command, whatever its exit status.
func (p program) output(env []string, args ...string) string {
	cmd := exec.Command(p.path, args...)
	cmd.Env = append([]string{}, env...) // not nil, so that nothing is inherited
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		p.t.Fatal(err)
	}
	return string(out)
}

func (p program) help(verb string, flags ...string) string {
	args := append(append(strings.Fields(verb), flags...), "--help")
	key := strings.Join(args, " ")
	if p.helps[key] == "" {
		p.helps[key] = p.output(nil, args...)
	}
	return p.helps[key]
}

var (
	verbInHelp     = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*(?: [a-z][a-z-]*)*)  +[A-Z]`)
	flagInHelp     = regexp.MustCompile(`(?m)^ {2,6}(?:(-\w), )?--?(\[no-\])?([a-z][a-z0-9-]*)`)
	variableInHelp = regexp.MustCompile(`\(\$(TRUNKLINE_\w+)\)`)
)

func (p program) verbs() (verbs []string) {
	for _, m := range verbInHelp.FindAllStringSubmatch(p.help(""), -1) {
		verbs = append(verbs, m[1])
	}
	return verbs
}

// flagsAndVariables returns what the help of a verb shows. A short flag keeps its dash.
func (p program) flagsAndVariables(verb string) offer {
	o, help := offer{}, p.help(verb)
	for _, m := range flagInHelp.FindAllStringSubmatch(help, -1) {
		o.add("flag", verb, append(strings.Fields(m[1]), m[3])...)
		if m[2] != "" {
			o.add("flag", verb, "no-"+m[3])
		}
	}
	for _, m := range variableInHelp.FindAllStringSubmatch(help, -1) {
		o.add("variable", verb, m[1])
	}
	return o
}

func (p program) hasVerb(verb string) bool {
	return regexp.MustCompile(`^Usage: trunkline ` + verb + `\s`).MatchString(p.help(verb))
}

// acceptsFlag also finds a hidden flag. The parser rejects an unknown flag before it prints the help.
func (p program) acceptsFlag(verb, name string) bool {
	arg := "--" + name + "=1"
	if name[0] == '-' {
		arg = name
	}
	out := p.help(verb, arg)
	return !strings.Contains(out, "unknown flag") && !strings.Contains(out, "unexpected argument")
}

// readsVariable also finds a hidden variable of a node, and the variables of a verb that defaults to its subcommand list.
func (p program) readsVariable(verb, name string) bool {
	if !p.acceptsFlag(verb, "config") {
		return p.flagsAndVariables(verb + " list")[item{"variable", verb + " list", name}]
	}
	out := p.output([]string{name + "=?"}, "config", "check", "--for", "dev")
	return strings.Contains(out, "from environment variable") && !strings.Contains(out, "unknown environment variable")
}

func (p program) acceptsKey(name string) bool {
	file := filepath.Join(p.t.TempDir(), "trunkline.yaml")
	harness.Check(p.t, os.WriteFile(file, []byte(name+": x\n"), 0o600))
	return !strings.Contains(p.output(nil, "config", "check", "--config", file), "unknown key")
}

// Proves rule 29.1.
func TestCommandLineRemains(t *testing.T) {
	t.Parallel()
	p := program{t, harness.Binary(t), map[string]string{}}
	if p.hasVerb("no-such-verb") || p.acceptsFlag("serve", "no-such-flag") || p.readsVariable("serve", "TRUNKLINE_NO_SUCH") || p.acceptsKey("no-such-key") {
		t.Fatal("a probe accepts an unknown name; adapt it to the program's errors")
	}
	shown := map[string]offer{} // by verb
	report(t, missing(t, func(i item) bool {
		switch i.kind {
		case "verb":
			return p.hasVerb(strings.ReplaceAll(i.name, "/", " "))
		case "key":
			return p.acceptsKey(i.name)
		}
		if shown[i.subject] == nil {
			shown[i.subject] = p.flagsAndVariables(i.subject)
		}
		return shown[i.subject][i] || i.kind == "flag" && p.acceptsFlag(i.subject, i.name) || i.kind == "variable" && p.readsVariable(i.subject, i.name)
	}, "verb", "flag", "variable", "key"))
}
