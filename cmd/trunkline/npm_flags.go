package main

// 'npm run' keeps every flag that does not follow "--", and exports it as a variable named npm_config_FLAG. Without the check in this
// file, 'npm run deploy --file=staging.yaml' would deploy to production.

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/internal/system/ancestors"
)

var (
	// scriptedCommands are those to which a starter's scripts pass their arguments. Others inherit variables that were never meant for
	// them, as 'trunkline dev' does from 'npm test --watch'.
	scriptedCommands = []string{"deploy", "rollback", "restore", "live", "upgrade"}

	// npmExpansions has the flags that npm reads as abbreviations of its own. For example, it reads --app as -a -p -p.
	npmExpansions = map[string]string{"app": "parseable", "by": "bypass-2fa", "f": "force", "to": "token-description"}

	// plainWord needs no quotes in any shell, and is not a URL, which may have a password.
	plainWord = regexp.MustCompile(`^(--[\w-]+=)?[\w./,+-]+(:[\w.-]+)?$`)
)

// lostFlag is a flag for which npm has exported a setting.
type lostFlag struct {
	*kong.Flag
	setting, value string
	isForHost      bool // it belongs to the command that 'live admin' runs
}

// checkNPMFlags fails if npm has kept a flag. It runs before parsing, because such a flag can leave its value behind.
func checkNPMFlags(ctx context.Context, w *cli, program *kong.Node, args []string) error {
	env := parseNPMRun(w.environ)
	if !env.isScript() || !slices.Contains(scriptedCommands, args[0]) {
		return nil
	}
	chain := env.withAncestors(ancestors.Environs())
	logged := chain.loggedFlags() // first, because keptFlags may run npm, which prunes its logs
	kept := chain.keptFlags(ctx)

	command, rest := findCommand(program, args)
	var lost []lostFlag
	acting := command
	if command.Path() == "live admin" {
		acting, _ = findCommand(program, rest)
		lost = kept.find(acting.Flags, true)
	}
	hasDryRun := slices.ContainsFunc(acting.Flags, func(f *kong.Flag) bool { return f.Name == "dry-run" })
	if env[npmVariable("dry-run")] == "true" && !hasDryRun {
		return usageErrorf("'%s' has no --dry-run, so nothing was done", acting.Path())
	}
	for _, f := range kept.find(command.Flags, false) {
		if !slices.ContainsFunc(lost, func(other lostFlag) bool { return other.Name == f.Name }) {
			lost = append(lost, f)
		}
	}

	var evidence string
	switch {
	case len(kept) > 0:
		variables := strings.Join(slices.Sorted(maps.Keys(kept)), " and ")
		evidence = "npm set " + variables + ". If that is a setting for npm, move it to .npmrc"
	case len(logged) > 0:
		evidence = "npm read it as " + strings.Join(logged, " ")
	default:
		return nil
	}
	names, arguments := "a flag", "..."
	if len(lost) > 0 {
		var spellings []string
		for _, f := range lost {
			spellings = append(spellings, f.spelling())
		}
		names, arguments = strings.Join(spellings, " and "), restoreArguments(rest, lost)
	}
	return usageErrorf("npm kept %s for itself, so nothing was done. Put -- before the arguments:\n  npm run %s -- %s\n%s",
		names, env["npm_lifecycle_event"], arguments, evidence)
}

// findCommand returns the command that args name, and the arguments after its name. It skips other words, such as the values of flags.
func findCommand(node *kong.Node, args []string) (command *kong.Node, rest []string) {
	rest = args
	for i, arg := range args {
		child := slices.IndexFunc(node.Children, func(n *kong.Node) bool { return n.Name == arg })
		if child >= 0 {
			node, rest = node.Children[child], args[i+1:]
		}
	}
	if node.DefaultCmd != nil {
		node = node.DefaultCmd
	}
	return node, rest
}

// find returns the flags that have a variable.
func (env npmRun) find(flags []*kong.Flag, isForHost bool) (lost []lostFlag) {
	for _, flag := range flags {
		name, isNegative := strings.CutPrefix(flag.Name, "no-")
		settings := append([]string{name, npmExpansions[name], string(flag.Short), npmExpansions[string(flag.Short)]}, flag.Aliases...)
		for _, setting := range settings {
			value, isSet := env[npmVariable(setting)]
			isOff := value == "" || setting == "browser" && value == "true" // as when npm has taken the flag after --no-browser as its value
			isOpposite := flag.IsBool() && flag.Tag.Negatable == "" && isNegative != isOff
			if isSet && !isOpposite {
				lost = append(lost, lostFlag{flag, setting, value, isForHost})
				break
			}
		}
	}
	return lost
}

func (f lostFlag) spelling() string {
	if f.Tag.Negatable != "" && f.value == "" {
		return "--no-" + f.Name
	}
	return "--" + f.Name
}

// restoreArguments returns the arguments with the lost flags. If npm has left a flag's value among them, it cannot tell which one that is,
// so "..." stands for all of them.
func restoreArguments(args []string, lost []lostFlag) string {
	var before, after []string
	isExact := !slices.ContainsFunc(args, func(arg string) bool { return !plainWord.MatchString(arg) })
	for _, f := range lost {
		text := f.spelling()
		switch {
		case f.setting == "browser" && f.value != "":
			text += " ..."
		case f.IsBool():
		case f.value != "true" && plainWord.MatchString(f.value):
			text += "=" + f.value
		default:
			text, isExact = text+" "+strings.ToUpper(f.FormatPlaceHolder()), false
		}
		if f.isForHost {
			after = append(after, text)
		} else {
			before = append(before, text)
		}
	}
	if !isExact && len(args) > 0 {
		args = []string{"..."}
	}
	return strings.Join(slices.Concat(before, args, after), " ")
}
