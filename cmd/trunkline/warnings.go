package main

import (
	"fmt"
	"log/slog"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/server"
)

// givenFlags returns the names of the flags that the command line, the environment or the configuration file has set.
func givenFlags(k *kong.Context) (names []string) {
	for _, p := range k.Path {
		if p.Flag != nil {
			names = append(names, p.Flag.Name)
		}
	}
	return names
}

func logWarnings(proc server.Process, level string, warnings []string) {
	_ = proc.LogLevel.UnmarshalText([]byte(level)) // the flag parser accepts only valid levels
	for _, warning := range warnings {
		proc.Log.Warn(warning)
	}
}

// flagValues holds the values of a command's flags as text, by name.
type flagValues map[string]string

func valuesOf(k *kong.Context) flagValues {
	values := flagValues{}
	for _, flag := range k.Flags() {
		values[flag.Name] = fmt.Sprint(flag.Target.Interface())
	}
	return values
}

// warnOfChanges names the flags whose new values a reload ignores. It omits the values, because --join may hold an invite.
func (v flagValues) warnOfChanges(reloaded *kong.Context, log *slog.Logger) {
	for _, flag := range reloaded.Flags() {
		if old, ok := v[flag.Name]; ok && flag.Name != "log-level" && old != fmt.Sprint(flag.Target.Interface()) {
			log.Warn("the new value of --" + flag.Name + " is ignored until the node restarts")
		}
	}
}
