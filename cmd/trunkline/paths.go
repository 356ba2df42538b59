package main

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/system/usertext"
)

// cleanPath trims the white space around a path and expands its ~, or returns the error of expandPath. There is one exception: if that
// would change or refuse the path, but a file exists under the path exactly as written, it warns and returns the written path.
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

// expandPath replaces a leading ~ or ~USER with the home directory. It fails if the path starts with a variable or is quoted, which only a
// shell would resolve, or if the home directory is unknown. A bare name such as ~backup stays as it is if there is no such user.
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
