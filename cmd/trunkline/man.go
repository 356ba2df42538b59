package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline"
)

type manCommand struct{}

// manHead and manFoot are the fixed parts of the manual page. The generated lists of commands and flags go between them.
const (
	manHead = `.TH TRUNKLINE 1 "" "Trunkline %s"
.SH NAME
trunkline \- edge nodes for stateful backends
.SH SYNOPSIS
.B trunkline
.I COMMAND
[flags]
.SH DESCRIPTION
A node accepts client connections and forwards their messages to the backend that has their room.
Start with
.BR "trunkline dev" .
.SH COMMANDS
.B trunkline
.I COMMAND
.B \-\-help
lists the flags of a command.
`
	manFoot = `.SH ENVIRONMENT
Each setting has an environment variable, named
.B TRUNKLINE_
followed by the flag name in upper case with underscores.
.SH FILES
.TP
.I /etc/trunkline/trunkline.yaml
Configuration of the service, with flag names as keys.
.TP
.I /var/lib/trunkline
Data directory of the service, including the cluster key file.
.SH EXIT STATUS
0 on success, 1 on failure, 2 if a flag, variable or configuration file is invalid, 3 if a rollout has failed and is not undone.
`
)

func (c *manCommand) Run(w *cli, k *kong.Kong) error {
	var b strings.Builder
	fmt.Fprintf(&b, manHead, trunkline.Version())
	for _, leaf := range k.Model.Leaves(true) {
		fmt.Fprintf(&b, ".TP\n.B %s\n%s\n", escapeRoff(strings.TrimPrefix(leaf.FullPath(), "trunkline ")), escapeRoff(leaf.Help))
	}

	b.WriteString(".SH SETTINGS\nThese are the flags of\n.BR \"trunkline serve\" .\n")
	group := ""
	for _, f := range commandFlags(k.Model.Node, "serve") {
		if f.Group.Key != group {
			group = f.Group.Key
			fmt.Fprintf(&b, ".SS %s\n", escapeRoff(group))
		}
		fmt.Fprintf(&b, ".TP\n\\fB%s\\fR \\fI%s\\fR\n%s\n", escapeRoff("--"+f.Name), escapeRoff(placeholder(f)), escapeRoff(flagHelp(f.Value)))
		if f.Default != "" {
			fmt.Fprintf(&b, "Default:\n.BR %s .\n", escapeRoff(f.Default))
		}
	}

	b.WriteString(manFoot)
	_, err := io.WriteString(w.stdout, b.String())
	return err
}

// commandFlags returns the flags of the top-level command with the given name. It panics if there is no such command.
func commandFlags(program *kong.Node, command string) []*kong.Flag {
	i := slices.IndexFunc(program.Children, func(n *kong.Node) bool { return n.Name == command })
	return program.Children[i].Flags
}

// placeholder returns the name of a flag's value in help output, such as FILE, or "" for a boolean flag.
func placeholder(f *kong.Flag) string {
	if f.IsBool() {
		return ""
	}
	return f.PlaceHolder
}

// flagHelp returns a flag's help text with its allowed values.
func flagHelp(f *kong.Value) string {
	if f.Enum == "" {
		return f.Help
	}
	return f.Help + " One of " + strings.ReplaceAll(f.Enum, ",", ", ") + "."
}

// escapeRoff escapes the backslashes and hyphens in one line of the manual page, and also a leading dot or quote, which would start a roff
// request.
func escapeRoff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(text)
	if strings.HasPrefix(text, ".") || strings.HasPrefix(text, "'") {
		return `\&` + text
	}
	return text
}
