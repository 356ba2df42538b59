package main

// npm exports no variable for a deprecated setting, such as --dev, or for a flag that repeats a default, such as --local. Its debug log
// has them all, but the log is optional, so it cannot replace the variables.

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	npmCommandLine = regexp.MustCompile(`(?m)^\d+ verbose title npm \S+ (.*?)\r?\n\d+ verbose argv (.*)`)
	npmExitLine    = regexp.MustCompile(`(?m)^\d+ verbose exit `)
	quotedWord     = regexp.MustCompile(`"((?:[^"\\]|\\.)*)"`)

	// loggedFlag omits a registry's settings, which begin with "@", "/" or "_". npm logs a flag's value as a separate word.
	loggedFlag = regexp.MustCompile(`^-+(?:no-)*([A-Za-z][\w.-]*)$`)
)

// loggedFlags returns the flags that npm has kept, on this 'npm run' or on one that encloses it, without their values.
func (chain npmChain) loggedFlags() (kept []string) {
	used, ownOptions := map[string]bool{}, []string(nil)
	for _, process := range chain {
		ownOptions = append(ownOptions, process.namedVariables()...)
	}
	for i, process := range chain {
		if !process.isScript() || i+1 < len(chain) && !process.isChildOfNPM(chain[i+1]) {
			continue
		}
		args := process.loggedArguments(used)
		for j, arg := range args {
			found := loggedFlag.FindStringSubmatch(arg)
			if found == nil || j > 0 && args[j-1] == "--node-options" {
				continue
			}
			if variable := npmVariable(found[1]); mayBeFlag(variable) && !slices.Contains(ownOptions, variable) {
				kept = append(kept, arg)
			}
		}
	}
	return kept
}

// loggedArguments returns the arguments before "--" of the npm that runs the script. A log has no process ID, so it takes the newest
// unfinished one that names the script, and adds it to used.
func (env npmRun) loggedArguments(used map[string]bool) (args []string) {
	if env["npm_config_logs_max"] == "0" || env["npm_config_cache"] == "" {
		return nil
	}
	dir := cmp.Or(env["npm_config_logs_dir"], filepath.Join(env["npm_config_cache"], "_logs"))
	entries, _ := os.ReadDir(dir) // their names begin with the time
	for _, entry := range slices.Backward(entries) {
		path := filepath.Join(dir, entry.Name())
		if !strings.HasSuffix(path, "-debug-0.log") || used[path] {
			continue
		}
		text, _ := os.ReadFile(path)
		found := npmCommandLine.FindStringSubmatch(string(text))
		if found == nil || !env.isRunBy(found[1]) || npmExitLine.Match(text) {
			continue
		}
		used[path] = true
		for _, word := range quotedWord.FindAllStringSubmatch(found[2], -1) {
			if word[1] == "--" {
				break
			}
			args = append(args, word[1])
		}
		return args
	}
	return nil
}

// isRunBy reports whether 'npm run WORDS' runs the script.
func (env npmRun) isRunBy(words string) bool {
	return slices.ContainsFunc([]string{"", "pre", "post"}, func(hook string) bool {
		return strings.HasPrefix(hook+words+" ", env["npm_lifecycle_event"]+" ")
	})
}
