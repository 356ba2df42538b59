package main

// npm exports its flags and the settings of each .npmrc alike, next to the npm_config_ variables that it has inherited. This file tells
// them apart.

import (
	"context"
	"encoding/json"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

const npmPrefix = "npm_config_"

var (
	// harmlessSettings are those that npm always exports, and those that only affect how it runs a script or where it gets packages.
	harmlessSettings = strings.Fields(`
		cache global_prefix globalconfig init_module local_prefix node_gyp noproxy npm_version prefix user_agent userconfig
		color foreground_scripts ignore_scripts loglevel logs_dir logs_max node_options progress script_shell timing unicode
		if_present include_workspace_root workspace workspaces
		audit cafile fund https_proxy prefer_offline proxy registry strict_ssl update_notifier`)

	// automationSettings are those that CI systems and npx export.
	automationSettings = []string{"force", "json", "package", "yes"}

	npmVariablePattern = regexp.MustCompile(npmPrefix + `\w+`)
)

// npmRun is the environment of a process, which may be a script that npm runs.
type npmRun map[string]string

func parseNPMRun(environ []string) npmRun {
	env := npmRun{}
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	return env
}

// npmChain is the environments of this process and its ancestors, nearest first.
type npmChain []npmRun

func (env npmRun) withAncestors(ancestors [][]string) npmChain {
	chain := npmChain{env}
	for _, environ := range ancestors {
		chain = append(chain, parseNPMRun(environ))
	}
	return chain
}

// mayBeFlag is false for upper-case variables, which npm never sets.
func mayBeFlag(variable string) bool {
	setting, isSetting := strings.CutPrefix(variable, npmPrefix)
	return isSetting && !slices.Contains(harmlessSettings, setting)
}

func npmVariable(setting string) string { return npmPrefix + strings.ReplaceAll(setting, "-", "_") }

// isScript is false under other package managers, which export their settings too, but pass all flags on. So does npx, whose
// npm_command is exec.
func (env npmRun) isScript() bool {
	return strings.HasSuffix(env["npm_execpath"], "npm-cli.js") && strings.HasPrefix(env["npm_command"], "run")
}

// isChildOfNPM reports whether a process of a script is its first one, which gets npm's exports.
func (env npmRun) isChildOfNPM(parent npmRun) bool {
	differs := func(name string) bool { return env[name] != parent[name] }
	if differs("npm_config_argv") { // Yarn 1 sets it, and keeps the npm_execpath of an enclosing script
		return false
	}
	return differs("npm_package_json") || differs("npm_lifecycle_event")
}

// namedVariables returns those that the script sets, or uses as options of its own.
func (env npmRun) namedVariables() []string {
	return npmVariablePattern.FindAllString(env["npm_lifecycle_script"], -1)
}

// remove deletes the variables that have the same value in other.
func (env npmRun) remove(other npmRun) {
	maps.DeleteFunc(env, func(name, value string) bool {
		own, isSet := other[name]
		return isSet && own == value
	})
}

// settings returns the variables that may stand for a flag.
func (env npmRun) settings() npmRun {
	found := npmRun{}
	for name, value := range env {
		if mayBeFlag(name) {
			found[name] = value
		}
	}
	return found
}

// keptFlags returns the variables that flags have set, on this 'npm run' or on one that encloses it.
func (chain npmChain) keptFlags(ctx context.Context) npmRun {
	env := chain[0]
	kept, projects := env.settings(), map[string]npmRun{}
	for i, process := range chain {
		if !process.isScript() {
			kept.remove(process)
			continue
		}
		projects[process["npm_config_local_prefix"]] = process
		for _, name := range process.namedVariables() {
			delete(kept, name)
		}
		if i+1 < len(chain) && !process.isChildOfNPM(chain[i+1]) {
			exported := process.settings()
			exported.remove(chain[i+1])
			kept.remove(exported)
		}
	}

	// Without ancestors, as on Windows, an inherited variable looks exactly like a flag.
	isAutomated := env["CI"] != "" || strings.Contains(env["PATH"]+env["Path"], "_npx")
	if len(chain) == 1 && isAutomated {
		for _, setting := range automationSettings {
			delete(kept, npmVariable(setting))
		}
	}

	for _, script := range projects {
		if len(kept) > 0 {
			kept.remove(script.configured(ctx))
		}
	}
	return kept
}

// configured returns what npm exports in the script's project without any flag. 'npm config' would not do, because it hides some settings
// and spells others differently. If npm fails, the result is empty, so every setting counts as a flag.
func (env npmRun) configured(ctx context.Context) (exported npmRun) {
	project := env["npm_config_local_prefix"]
	cmd := exec.CommandContext(ctx, env["npm_node_execpath"], env["npm_execpath"], "exec", "--prefix", project, "--no-update-notifier",
		"--call", `node -p "JSON.stringify(process.env)"`)
	cmd.Dir = project
	settings := env.settings()
	for name, value := range env {
		if _, isSetting := settings[name]; !isSetting && name != "" {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}

	out, _ := cmd.Output()
	for line := range strings.Lines(string(out)) {
		if json.Unmarshal([]byte(line), &exported) == nil {
			break
		}
	}
	return exported
}
