package deploy

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/trunkline-edge/trunkline/internal/system/usertext"
)

// variables are environment variables for the backends. Their values may be secrets.
type variables map[string]string

var (
	assignment = regexp.MustCompile(`^\s*(?:export\s+)?([A-Za-z_]\w*)\s*=(.*)$`)
	// userValue matches a value in quotes or without, and an optional comment.
	userValue = regexp.MustCompile(`^\s*(?:"([^"]*)"|'([^']*)'|([^"'#\s].*?|))(?:\s+#.*)?$|^(#.*)$`)
	// plainValue matches the values that need no quotes for systemd or a shell.
	plainValue      = regexp.MustCompile(`^[\w@%+=:,./-]*$`)
	escapeInQuotes  = strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `\$`, "`", "\\`")
	escapedInQuotes = regexp.MustCompile("\\\\([\\\\\"$`])")

	ownVariables = []string{"APP_ID", "BACKEND_NAME", "NODE_URL", "STORE_DIR"}
)

// readVariables reads the user's optional file of NAME=VALUE lines. Values are literal: nothing in them is expanded or unescaped.
func readVariables(path string) (variables, error) {
	text, err := usertext.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return variables{}, nil
	} else if err != nil {
		return nil, err
	}

	v := variables{}
	for i, line := range strings.Split(text, "\n") {
		if err := v.addLine(usertext.Trim(line)); err != nil {
			return nil, fmt.Errorf("%s: %w", path, lineError{i + 1, err})
		}
	}
	return v, nil
}

func (v variables) addLine(line string) error {
	if line == "" || line[0] == '#' {
		return nil
	}
	parts := assignment.FindStringSubmatch(line)
	if parts == nil {
		return errors.New("expected NAME=VALUE")
	}

	name, value := parts[1], userValue.FindStringSubmatch(parts[2])
	_, isSet := v[name]
	switch {
	case slices.Contains(ownVariables, name):
		return fmt.Errorf("remove %s, because the deploy sets it", name)
	case isSet:
		return fmt.Errorf("%s is set twice", name)
	case value == nil:
		return fmt.Errorf("the quotes of %s do not match; a value must fit on one line, and cannot contain its own kind of quote", name)
	case !utf8.ValidString(line) || strings.ContainsRune(line, 0):
		return fmt.Errorf("the value of %s is not UTF-8 text", name)
	}
	v[name] = strings.Join(value[1:], "")
	return nil
}

// envFile is the text of a host's /etc/game.env, in systemd's syntax. Operators may have edited it.
type envFile string

// get returns the last value of a variable, as systemd does.
func (e envFile) get(name string) (value string) {
	for line := range strings.Lines(string(e)) {
		if parts := assignment.FindStringSubmatch(strings.TrimSpace(line)); parts != nil && parts[1] == name {
			value = strings.TrimSpace(parts[2])
		}
	}
	if strings.HasPrefix(value, `"`) {
		return escapedInQuotes.ReplaceAllString(strings.TrimSuffix(value[1:], `"`), "$1")
	}
	return strings.Trim(value, "'")
}

// with returns the file with the given variables. It keeps every line that needs no change.
func (e envFile) with(v variables) envFile {
	changed := maps.Clone(v)
	maps.DeleteFunc(changed, func(name, value string) bool { return e.get(name) == value })

	var text strings.Builder
	for line := range strings.Lines(string(e)) {
		line = strings.TrimRight(line, "\r\n")
		if parts := assignment.FindStringSubmatch(line); parts != nil {
			if _, isChanged := changed[parts[1]]; isChanged {
				continue
			}
		}
		text.WriteString(line + "\n")
	}
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		switch value := changed[name]; {
		case value == "": // an empty value removes the variable
		case plainValue.MatchString(value):
			fmt.Fprintf(&text, "%s=%s\n", name, value)
		default:
			fmt.Fprintf(&text, "%s=\"%s\"\n", name, escapeInQuotes.Replace(value))
		}
	}
	return envFile(text.String())
}

func (e envFile) names() (names []string) {
	for line := range strings.Lines(string(e)) {
		if parts := assignment.FindStringSubmatch(strings.TrimSpace(line)); parts != nil {
			names = append(names, parts[1])
		}
	}
	return names
}

// namesMissingFrom omits the variables that have a default in the backend's unit, which systemd would unset too.
func (e envFile) namesMissingFrom(other envFile) []string {
	kept := append(other.names(), "NODE_ENV", "NODE_URL")
	return slices.DeleteFunc(e.names(), func(name string) bool { return slices.Contains(kept, name) })
}

// reportChanges names the variables that differ, without their values.
func reportChanges(say progress, before, after envFile) {
	names := slices.Concat(before.names(), after.names())
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		old, value := before.get(name), after.get(name)
		switch {
		case old == value:
		case old == "":
			say("Adding the variable %s", name)
		case value == "":
			say("Removing the variable %s", name)
		default:
			say("Changing the variable %s", name)
		}
	}
}

// warnOfLiterals warns of values that were probably not meant literally, unless the hosts already have them.
func (v variables) warnOfLiterals(say progress, deployed envFile) {
	for _, name := range slices.Sorted(maps.Keys(v)) {
		switch value := v[name]; {
		case value == deployed.get(name):
		case strings.Contains(value, `\n`):
			say(`Warning: the \n in %s stays a backslash and an n. Encode a value with line breaks in base64.`, name)
		case value != strings.Trim(value, curlyQuotes):
			say("Warning: the curly quotes around %s are part of its value. Use straight quotes.", name)
		}
	}
}
