package main

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/internal/usertext"
)

// cleanValues makes every flag and argument clean its value, whether it comes from the command line, a variable or the
// configuration file.
func (s *flagResolver) cleanValues(k *kong.Kong) {
	for _, command := range k.Model.Leaves(false) {
		values := slices.Clone(command.Positional)
		for _, flag := range command.Flags {
			values = append(values, flag.Value)
		}
		for _, value := range values {
			if _, isList := value.Target.Interface().([]string); isList || isPath(value) || isCaseless(value) || value.Tag.Has("zero") {
				value.Mapper = s.withCleaning(value.Mapper)
			}
		}
	}
}

func isCaseless(v *kong.Value) bool { return v.Enum != "" || v.Tag.Get("case") == "lower" }

func isPath(v *kong.Value) bool {
	return v.Tag.PlaceHolder == "FILE" || v.Tag.PlaceHolder == "DIR" || v.Name == "file"
}

func (s *flagResolver) withCleaning(parse kong.Mapper) kong.MapperFunc {
	return func(ctx *kong.DecodeContext, target reflect.Value) (err error) {
		if err := parse.Decode(ctx, target); err != nil {
			return err
		}
		switch value := target.Addr().Interface().(type) {
		case *string:
			*value, err = s.cleanText(ctx.Value, *value)
		case *[]string:
			for i, item := range *value {
				if (*value)[i], err = s.cleanText(ctx.Value, item); err != nil {
					return err
				}
			}
			*value = slices.DeleteFunc(*value, func(item string) bool { return item == "" })
		default:
			switch zero := ctx.Value.Tag.Get("zero"); {
			case zero == "invalid" && target.IsZero():
				err = errors.New("must be more than 0")
			case zero == "default" && target.IsZero():
				s.warn("--%s 0 means the default of %s, and not 'unlimited'", ctx.Value.Name, ctx.Value.Default)
				err = parse.Decode(ctx.WithScanner(kong.Scan(ctx.Value.Default)), target)
			}
		}
		return err
	}
}

func (s *flagResolver) cleanText(v *kong.Value, text string) (string, error) {
	switch {
	case isPath(v):
		return s.cleanPath(text)
	case isCaseless(v):
		text = strings.ToLower(text)
	}
	return usertext.Trim(text), nil
}

// cleanPath trims a path and expands its ~. If the path exists as written, it stays in use, with a warning.
func (s *flagResolver) cleanPath(written string) (string, error) {
	path, err := expandPath(usertext.Trim(written))
	if path == written {
		return path, nil
	}
	if _, missing := os.Lstat(written); missing != nil {
		return path, err
	}
	if literal, _ := filepath.Abs(written); err == nil {
		s.warn("using %q, because it exists; move it to %q, or remove it", literal, path)
	} else {
		s.warn("using %q, because it exists; give this full path, or rename it", literal)
	}
	return written, nil
}

// shellSyntax matches the start of a path that only a shell would expand or unquote.
var shellSyntax = regexp.MustCompile(`^(\$[{\w]|%\w+%|".*"$|'.*'$)`)

// expandPath replaces a leading ~ or ~USER with the home directory.
func expandPath(path string) (string, error) {
	if shellSyntax.MatchString(path) {
		return "", fmt.Errorf("path %.128q has a variable or quotes, which only a shell expands; write the full path, or use ~ for the home directory", path)
	}
	if !strings.HasPrefix(path, "~") {
		return path, nil
	}
	name, rest := path[1:], ""
	if i := strings.IndexAny(name, "/"+string(filepath.Separator)); i >= 0 {
		name, rest = name[:i], name[i:]
	}
	switch home, err := homeDir(name); {
	case err == nil:
		return home + rest, nil
	case name != "" && rest == "": // a file name such as ~backup
		return path, nil
	default:
		return "", fmt.Errorf("expand ~ in %.128q: %w; write the full path", path, err)
	}
}

// homeDir returns the home directory of the named user, or of the current user if name is empty.
func homeDir(name string) (string, error) {
	if name == "" {
		return os.UserHomeDir()
	}
	u, err := user.Lookup(name)
	if err != nil {
		return "", err
	}
	return u.HomeDir, nil
}

// warn notes a warning, which run prints after parsing.
func (s *flagResolver) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(s.warnings, text) {
		s.warnings = append(s.warnings, text)
	}
}
