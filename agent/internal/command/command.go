// Package command finds the mistakes in a command that the agent will run for each room, before any room needs it. The system reports
// most of them only at a start, and then as "no such file or directory" or "exec format error".
//
// It reads files, and starts no processes or goroutines.
package command

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
)

// Check inspects a command's program, interpreters and placeholders without running it. It returns an error if the command can never
// start, and warnings about what is probably a mistake. On Windows, it only finds the program and checks the placeholders. args must not be
// empty.
func Check(args []string) (warnings []string, err error) {
	path, err := find(args[0])
	if err != nil {
		return nil, err
	}

	warnings = checkPlaceholders(args)
	if runtime.GOOS == "windows" {
		return warnings, nil
	}

	if err := checkEnv(path, args[1:]); err != nil {
		return nil, err
	}
	warnings = append(warnings, checkShellArgument(path, args[1:])...)

	found := inspect(path, maxInterpreters)
	switch {
	case found == nil:
		return warnings, nil
	case found.certainty == neverStarts:
		return nil, errors.New(found.text)
	}
	return append(warnings, found.text), nil
}

// find returns the path of the named program, as exec.LookPath does, but its errors tell the user how to fix the problem.
func find(name string) (path string, err error) {
	path, err = exec.LookPath(name)
	if err == nil {
		return path, nil
	}

	cause := errors.Unwrap(err)
	info, statErr := os.Stat(name)
	exists := statErr == nil
	switch {
	case errors.Is(err, exec.ErrDot), errors.Is(err, exec.ErrNotFound) && exists && !info.IsDir():
		return "", fmt.Errorf("%w; write ./ before the name of a file in the current directory", cause)
	case errors.Is(err, syscall.EISDIR), exists && info.IsDir():
		return "", errors.New("it is a directory; name the program in it")
	case errors.Is(err, fs.ErrPermission) && exists && info.Mode()&0o111 == 0:
		return "", fmt.Errorf("%w, because the file is not executable; run chmod +x on it", cause)
	case errors.Is(err, fs.ErrPermission):
		return "", fmt.Errorf("%w; check that the agent's user may execute the file, and that it is not on a noexec mount", cause)
	case strings.HasSuffix(name, "\r"):
		return "", fmt.Errorf("%w; the name ends with a carriage return, so change the line ends from CRLF to LF where it is written", cause)
	case strings.ContainsAny(name, " ="):
		return "", fmt.Errorf("%w; no shell reads the command, so pass each word as an argument of its own, and set variables with env", cause)
	}
	return "", cause
}

// checkEnv returns an error if program is the Unix tool env, and the command that it would run cannot be found. It returns nil without a
// check if PATH is unset, if an option or a new PATH comes before that command, or if a word up to the command has a brace, a dollar sign,
// a quote or a backslash.
func checkEnv(program string, args []string) error {
	if filepath.Base(program) != "env" || os.Getenv("PATH") == "" { // without PATH, env has a default of its own
		return nil
	}

	for _, arg := range args {
		if strings.HasPrefix(arg, "-") || strings.HasPrefix(arg, "PATH=") || strings.ContainsAny(arg, `{$"'\`) {
			return nil
		}
		if strings.Contains(arg, "=") {
			continue
		}
		if _, err := exec.LookPath(arg); err != nil && !errors.Is(err, exec.ErrDot) {
			return fmt.Errorf("env cannot run %.64q (%w); install it, or add its directory to the agent's PATH", arg, errors.Unwrap(err))
		}
		return nil
	}
	return nil
}
