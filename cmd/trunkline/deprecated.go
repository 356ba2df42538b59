package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cmd/trunkline/drill"
	"github.com/trunkline-edge/trunkline/internal/base/oldjson"
)

// This file keeps the deprecated commands, flags, variables and JSON fields of release 06d001e9 working. Help shows none of them.

type deprecatedCommands struct {
	Instances instancesCommand `cmd:"" hidden:"" help:"Deprecated: use 'trunkline backends'."`
	States    statesCommand    `cmd:"" hidden:"" help:"Deprecated: use 'trunkline rooms'."`
	Bench     benchCommand     `cmd:"" hidden:"" passthrough:"" help:"Deprecated: use the program trunkline-bench."`
}

// deprecatedFlags maps the name of each deprecated flag to the name of the flag that replaces it.
var deprecatedFlags = map[string]string{"instance-wait": "backend-wait", "max-states": "max-rooms"}

// currentKey returns the name of the flag that a key of the configuration file sets: a deprecated key's successor, or else the key itself.
func currentKey(key string) string { return cmp.Or(deprecatedFlags[key], key) }

// acceptDeprecatedNames makes each deprecated flag an alias of its successor, and renames its environment variable to the successor's. If
// both variables have a value, the one with the current name wins.
func (s *flagResolver) acceptDeprecatedNames(k *kong.Kong) {
	s.env = maps.Clone(s.env)
	for _, command := range k.Model.Leaves(false) {
		for _, flag := range command.Flags {
			for old, current := range deprecatedFlags {
				if flag.Name != current {
					continue
				}
				flag.Aliases = append(flag.Aliases, old)
				if value, set := s.env[envName(old)]; set && s.variables[flag] != "" {
					s.env[envName(current)] = cmp.Or(s.env[envName(current)], value)
					delete(s.env, envName(old))
				}
			}
		}
	}
}

// acceptSingleDashes returns args with flags such as -clients rewritten to --clients, if the command is demo or bench, whose flags were
// once spelled with one dash.
func acceptSingleDashes(args []string) []string {
	if args[0] != "demo" && args[0] != "bench" {
		return args
	}
	args = slices.Clone(args)
	for i, arg := range args {
		if len(arg) > 2 && arg[0] == '-' && arg[1] >= 'a' && arg[1] <= 'z' {
			args[i] = "-" + arg
		}
	}
	return args
}

// warnDeprecatedNames prints a warning for each deprecated flag in args. It also warns of a deprecated flag's environment variable, if that
// is set and the command reads it.
func (s *flagResolver) warnDeprecatedNames(w *cli, args []string) {
	for old, current := range deprecatedFlags {
		if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg+"=", "--"+old+"=") }) {
			warnDeprecated(w, "--"+old, "--"+current)
		}
		if w.env[envName(old)] != "" && s.origin[current] != "" {
			warnDeprecated(w, envName(old), envName(current))
		}
	}
}

func warnDeprecated(w *cli, old, current string) {
	_, _ = fmt.Fprintf(w.stderr, "trunkline: warning: %s is deprecated; use %s\n", old, current)
}

// withDeprecatedFields returns a value whose JSON is that of the --json output v plus the deprecated fields of v's type. It returns v
// itself if the type has none.
func withDeprecatedFields(v any) any {
	switch v := v.(type) {
	case statusOutput, admin.App, admin.AppList, admin.CreatedApp, admin.RoomLocationList, interface{ describesSnapshot() }:
		return oldjson.Common.Add(v)
	case admin.MemberList:
		return oldjson.Member.Add(v)
	case cluster.RecoverReport:
		return struct {
			cluster.RecoverReport
			HasCAKey bool `json:"hasCAKey"` // always false, because nodes pin their keys and have no CA
		}{RecoverReport: v}
	}
	return v
}

// describesSnapshot does nothing. It is a marker by which withDeprecatedFields recognizes snapshotOutput and the types that embed it.
func (snapshotOutput) describesSnapshot() {}

// instancesCommand is a deprecated command that lists the backends. Like statesCommand, it keeps its old columns and wording, because
// scripts depend on them.
type instancesCommand struct{ backendsCommand }

func (c *instancesCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	warnDeprecated(w, "'trunkline instances'", "'trunkline backends'")
	list, err := client.Backends(ctx, app)
	return c.printResult(w, oldjson.Common.Replace(admin.BackendList{Backends: list}), err, func(t io.Writer) {
		writeRow(t, "INSTANCE", "APP", "STORE", "KIND", "NODE", "REGION", "TUNNEL", "STATES", "SESSIONS", "LOAD", "RTT", "CAPACITY")
		for _, b := range list {
			tunnel := tunnelState(b)
			if tunnel == "unknown" {
				tunnel = "elsewhere"
			}
			writeRow(t, b.ID, shortID(b.App), b.BackendName, b.Kind, orDash(b.NodeID), orDash(b.Region), tunnel, b.Rooms, b.Sessions,
				formatOr("%.1f%%", float64(b.Load)/10, "-"), formatOr("%.1fms", b.RTTMillis, "-"), formatOr("%d", b.Capacity, "-"))
		}
	})
}

type statesCommand struct{ roomListCommand }

func (c *statesCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	warnDeprecated(w, "'trunkline states'", "'trunkline rooms'")
	if err := checkLimit(c.Limit); err != nil {
		return err
	}
	list, err := client.Rooms(ctx, app, c.After, c.Limit)
	return c.printResult(w, oldjson.Common.Replace(list), err, func(t io.Writer) {
		writeRow(t, "STATE", "APP", "STATUS", "STORE", "INSTANCE", "NODE", "REGION", "SESSIONS", "EPOCH")
		for _, s := range list.Rooms {
			writeRow(t, s.Room, shortID(s.App), s.Status, orDash(s.BackendName), s.Backend, orDash(s.NodeID), orDash(s.Region), s.Sessions, s.Epoch)
		}
		if list.Next != "" {
			writeRow(t, "more: --after "+list.Next)
		}
	})
}

// benchCommand is the deprecated `trunkline bench`. It runs trunkline-bench, from the folder of this program or from the PATH, to measure
// this program.
type benchCommand struct {
	Args []string `arg:"" optional:""`
}

const benchProgram = "trunkline-bench"

const benchHelp = `Usage: trunkline bench BENCHMARK [flags]

Deprecated: this command runs the program trunkline-bench, which must be beside trunkline or on the PATH.
The packages and archives include it. In a clone of Trunkline, run 'go install ./cmd/trunkline-bench'.
`

// sourceBenchmarks maps the benchmarks that measure the inside of a node to the commands that run them in a clone.
var sourceBenchmarks = map[string]string{
	"link":    "go test ./edge -run - -bench Flow",
	"states":  "go test ./cluster -run - -bench Create",
	"table":   "go test ./placement -run - -bench .",
	"targets": "make bench-docs",
}

func (c *benchCommand) Run(ctx context.Context, w *cli) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}

	if len(c.Args) == 0 || slices.Contains([]string{"help", "-h", "--help"}, c.Args[0]) {
		_, err := io.WriteString(w.stdout, benchHelp)
		return err
	}
	if command, ok := sourceBenchmarks[c.Args[0]]; ok {
		return fmt.Errorf("the benchmark %s needs the source; run '%s' in a clone of Trunkline", c.Args[0], command)
	}

	path, err := exec.LookPath(filepath.Join(filepath.Dir(self), benchProgram))
	if err != nil {
		path, err = exec.LookPath(benchProgram)
	}
	if err != nil {
		return fmt.Errorf("%s is not installed\n%s", benchProgram, strings.TrimSpace(benchHelp))
	}

	warnDeprecated(w, "'trunkline bench'", benchProgram)
	cmd := exec.CommandContext(ctx, path, benchArgs(self, c.Args)...)
	cmd.Stdout, cmd.Stderr = w.stdout, w.stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("run %s: %w", benchProgram, err)
	}
	return nil
}

// benchArgs translates the arguments of `trunkline bench` into those of trunkline-bench. It adds --binary after the benchmark's name,
// replaces --tls with --transport=legacy-tls, and drops --tls=false.
func benchArgs(binary string, args []string) []string {
	out := []string{args[0], "--binary", binary}
	for _, arg := range args[1:] {
		switch arg {
		case "--tls", "--tls=true":
			out = append(out, "--transport=legacy-tls")
		case "--tls=false":
		default:
			out = append(out, arg)
		}
	}
	return out
}

// deprecatedDemoFlags adds the hidden flag --json to `trunkline demo`.
type deprecatedDemoFlags struct {
	JSON bool `name:"json" hidden:"" help:"Deprecated: use 'trunkline drill --json'."`
}

func (c *demoCommand) runWithJSON(ctx context.Context, w *cli) error {
	warnDeprecated(w, "'trunkline demo --json'", "'trunkline drill --json'")
	return drill.DemoJSON(ctx, c.DemoOptions, w.stderr, func(summary any) error { return printJSON(w.stdout, summary) })
}
