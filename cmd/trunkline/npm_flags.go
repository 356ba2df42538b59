package main

// 'npm run' keeps every flag that does not follow "--", and exports it as a variable named npm_config_FLAG. Without the check in this
// file, 'npm run deploy --file=staging.yaml' would deploy to production.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

var (
	// scriptedCommands are those to which a starter's scripts pass their arguments. Others inherit variables that were never meant for
	// them, as 'trunkline dev' does from 'npm test --watch'.
	scriptedCommands = []string{"deploy", "rollback", "restore", "live", "upgrade"}

	// npmExpansions has the flags that npm reads as abbreviations of its own. For example, it reads --app as -a -p -p.
	npmExpansions = map[string]string{"app": "parseable", "by": "bypass-2fa", "f": "force", "to": "token-description"}

	// ambientSettings are npm's own settings that CI systems and npx export. Losing such a flag only makes a command more careful, or
	// changes its output or the source of a package.
	ambientSettings = []string{"force", "json", "package", "yes"}

	// plainWord needs no quotes in any shell, and is not a URL, which may have a password.
	plainWord = regexp.MustCompile(`^(--[\w-]+=)?[\w./,+-]+(:[\w.-]+)?$`)
)

// npmRun is the environment of a script that npm runs.
type npmRun map[string]string

func parseNPMRun(environ []string) npmRun {
	env := npmRun{}
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	return env
}

// lostFlag is a flag for which npm has exported a setting.
type lostFlag struct {
	*kong.Flag
	setting, value string
	isForHost      bool // it belongs to the command that 'live admin' runs
}

// checkNPMFlags fails if npm has kept one of the command's flags. It runs before parsing, because such a flag can leave its value behind.
func checkNPMFlags(ctx context.Context, w *cli, program *kong.Node, args []string) error {
	env := parseNPMRun(w.environ)
	// Other package managers export their settings too, but pass all flags on. So does npx, whose npm_command is exec.
	isRun := strings.HasSuffix(env["npm_execpath"], "npm-cli.js") && strings.HasPrefix(env["npm_command"], "run")
	if !isRun || !slices.Contains(scriptedCommands, args[0]) {
		return nil
	}

	command, rest := findCommand(program, args)
	var lost []lostFlag
	acting := command
	if command.Path() == "live admin" {
		acting, _ = findCommand(program, rest)
		lost = env.find(acting.Flags, rest, true)
	}
	hasDryRun := slices.ContainsFunc(acting.Flags, func(f *kong.Flag) bool { return f.Name == "dry-run" })
	if env[npmVariable("dry-run")] == "true" && !hasDryRun {
		return usageErrorf("'%s' has no --dry-run, so nothing was done", acting.Path())
	}
	for _, f := range env.find(command.Flags, rest, false) {
		if !slices.ContainsFunc(lost, func(other lostFlag) bool { return other.Name == f.Name }) {
			lost = append(lost, f)
		}
	}

	isAutomated := env["CI"] != "" || strings.Contains(env["PATH"], "_npx")
	var names, variables []string
	lost = slices.DeleteFunc(env.withoutConfigured(ctx, lost), func(f lostFlag) bool {
		if isAutomated && slices.Contains(ambientSettings, f.setting) {
			w.warn(fmt.Sprintf("ignoring %s; to pass --%s, put -- before it", npmVariable(f.setting), f.Name))
			return true
		}
		names, variables = append(names, f.spelling()), append(variables, npmVariable(f.setting))
		return false
	})
	if len(lost) == 0 {
		return nil
	}
	return usageErrorf("npm kept %s for itself, so nothing was done. Put -- before the arguments:\n  npm run %s -- %s\n"+
		"If you passed no such flag, unset %s", strings.Join(names, " and "), env["npm_lifecycle_event"], restoreArguments(rest, lost),
		strings.Join(variables, " and "))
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

func npmVariable(setting string) string { return "npm_config_" + strings.ReplaceAll(setting, "-", "_") }

// find returns the flags that have a variable, unless args have them too. It ignores upper-case variables, which npm never sets.
func (env npmRun) find(flags []*kong.Flag, args []string, isForHost bool) (lost []lostFlag) {
	for _, flag := range flags {
		name, isNegative := strings.CutPrefix(flag.Name, "no-")
		settings := append([]string{name, npmExpansions[name], string(flag.Short), npmExpansions[string(flag.Short)]}, flag.Aliases...)
		for _, setting := range settings {
			value, isSet := env[npmVariable(setting)]
			isOff := value == "" || setting == "browser" && value == "true" // as when npm has taken the flag after --no-browser as its value
			isPassed := slices.Contains(args, "--"+flag.Name+"="+value) ||
				slices.Contains(args, "--"+flag.Name) && (flag.IsBool() || slices.Contains(args, value))
			isOpposite := flag.IsBool() && flag.Tag.Negatable == "" && isNegative != isOff
			if isSet && !isPassed && !isOpposite && setting != "prefix" { // which npm sets, and which says where the project is
				lost = append(lost, lostFlag{flag, setting, value, isForHost})
				break
			}
		}
	}
	return lost
}

// withoutConfigured removes the flags whose variables come from an .npmrc, which it learns by asking npm without those variables.
func (env npmRun) withoutConfigured(ctx context.Context, lost []lostFlag) []lostFlag {
	if len(lost) == 0 {
		return nil
	}
	others, args := maps.Clone(env), []string{env["npm_execpath"], "config", "get", "prefix"} // with several keys, it prints KEY=VALUE
	for _, f := range lost {
		delete(others, npmVariable(f.setting))
		args = append(args, f.setting)
	}
	cmd := exec.CommandContext(ctx, env["npm_node_execpath"], args...)
	cmd.Dir = env["npm_config_local_prefix"]
	for name, value := range others {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	out, _ := cmd.Output() // without a response, every flag counts as lost
	configured := strings.Split(string(out), "\n")
	return slices.DeleteFunc(lost, func(f lostFlag) bool { return slices.Contains(configured, f.setting+"="+cmp.Or(f.value, "false")) })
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
