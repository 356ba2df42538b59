package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/internal/system/usertext"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/wire"
)

const envPrefix = "TRUNKLINE_"

// declaredSecretName is the name that a flag for server.DeclareAppSecretVariable would have. warnUnknownVariables adds it to the known
// flags, so that this variable causes no warning.
const declaredSecretName = "declare-app-secret"

func envName(flag string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// parseEnviron returns the TRUNKLINE_ variables from a list of NAME=VALUE pairs.
func parseEnviron(list []string) map[string]string {
	out := make(map[string]string)
	for _, pair := range list {
		if name, value, _ := strings.Cut(pair, "="); strings.HasPrefix(name, envPrefix) {
			out[name] = value
		}
	}
	return out
}

// declaredSecret returns the app secret for --declare-app from its environment variable. It is the only setting without a flag.
func (w *cli) declaredSecret() wire.Secret {
	return wire.Secret(usertext.Trim(w.env[server.DeclareAppSecretVariable]))
}

// assignVariables records which TRUNKLINE_ variable sets each flag of a node's settings or of the admin connection. Other flags get none,
// so that a stray variable such as TRUNKLINE_YES cannot skip confirmation prompts.
func (s *flagResolver) assignVariables(k *kong.Kong) {
	for _, command := range k.Model.Leaves(false) {
		configuresNode := hasFlag(command.Flags, "config")
		for _, flag := range command.Flags {
			if configuresNode && flag.Name != "for" || strings.HasPrefix(flag.Name, "admin") {
				s.variables[flag] = envName(flag.Name)
			}
		}
	}
}

// fullFlagHelp returns a flag's help text with its allowed values, default and environment variable.
func (s *flagResolver) fullFlagHelp(value *kong.Value) string {
	text := flagHelp(value)
	if value.Default != "" && value.Default != "false" {
		text += " Default: " + value.Default + "."
	}
	if variable := s.variables[value.Flag]; variable != "" {
		text += " ($" + variable + ")"
	}
	return strings.TrimSpace(text)
}

// warnUnknownVariables prints a warning for each unknown TRUNKLINE_ variable and suggests the closest known name. It skips those that
// Kubernetes seems to have injected.
func (s *flagResolver) warnUnknownVariables(out io.Writer) {
	flags := []string{declaredSecretName}
	for flag := range s.variables {
		flags = append(flags, flag.Name)
	}
	slices.Sort(flags)
	for _, name := range slices.Sorted(maps.Keys(s.env)) {
		suggestion := envName(closestName(strings.TrimPrefix(name, envPrefix), flags))
		if suggestion != name && !isKubernetesVariable(name, s.env[name]) {
			_, _ = fmt.Fprintf(out, "trunkline: warning: unknown environment variable %.64s; did you mean %s?\n", name, suggestion)
		}
	}
}

// isKubernetesVariable reports whether name looks like a variable that Kubernetes injects for a service named trunkline.
func isKubernetesVariable(name, value string) bool {
	return strings.Contains(name, "_SERVICE_HOST") || strings.Contains(name, "_SERVICE_PORT") ||
		strings.Contains(name, "_PORT_") || strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://")
}
