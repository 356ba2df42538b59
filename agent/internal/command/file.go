package command

import (
	"bytes"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// This file reads a program's shebang line or ELF header as the kernel would, to find out why the program might not start.

const (
	headSize = 4 << 10
	// maxInterpreters is how many interpreters inspect follows, because a script's interpreter may itself be a script.
	maxInterpreters = 4
	crlfAdvice      = "has Windows line ends (CRLF); convert them to LF, as with dos2unix"
)

// shells lists the interpreters that treat a carriage return as part of a word.
var shells = []string{"sh", "ash", "bash", "dash", "ksh", "zsh"}

// machines maps each GOARCH for which Trunkline is released to its processor type in an ELF header.
var machines = map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64}

type certainty int

const (
	mayStart certainty = iota // for example with an emulator, which a container cannot see
	neverStarts
)

// finding describes a problem with an executable file, and says whether the program may start nevertheless.
type finding struct {
	certainty certainty
	text      string
}

func newFinding(c certainty, format string, args ...any) *finding {
	return &finding{c, fmt.Sprintf(format, args...)}
}

// readHead returns up to headSize bytes from the start of a regular file, or false if it cannot read them. That is no error, because a
// program can be executable but not readable.
func readHead(path string) (head []byte, ok bool) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil, false
	}

	file, err := os.Open(path)
	if err != nil {
		return nil, false
	}
	defer file.Close()
	head, err = io.ReadAll(io.LimitReader(file, headSize))
	return head, err == nil
}

// inspect returns what is wrong with an executable file, judged by its first bytes, or nil. It finds an empty file, a byte order mark, a
// missing shebang or a foreign binary, and follows a script's chain of interpreters to the given depth.
func inspect(path string, interpreters int) *finding {
	head, ok := readHead(path)
	begins := func(prefix string) bool { return bytes.HasPrefix(head, []byte(prefix)) }
	switch {
	case !ok:
		return nil
	case begins("#!"):
		return inspectScript(path, string(head), interpreters)
	case begins("\xef\xbb\xbf"), begins("\xff\xfe"), begins("\xfe\xff"):
		return newFinding(neverStarts, "%q begins with a byte order mark (BOM), but its first line must begin with #!; save it as UTF-8 without a BOM", path)
	case len(head) == 0:
		return newFinding(neverStarts, "%q is empty; build or copy it again", path)
	case !bytes.Contains(head, []byte{0}):
		return newFinding(neverStarts, "the first line of %q names no interpreter; begin it with a shebang such as #!/bin/sh", path)
	case runtime.GOOS != "linux":
		return nil
	case begins(elf.ELFMAG):
		return inspectELF(path)
	}
	return newFinding(mayStart, "%q is no program for Linux; build it for this system, or name its interpreter in the command", path)
}

func inspectScript(path, head string, interpreters int) *finding {
	line, _, _ := strings.Cut(head[len("#!"):], "\n")
	interpreter, argument := strings.Trim(line, " \t"), ""
	if i := strings.IndexAny(interpreter, " \t"); i >= 0 {
		interpreter, argument = interpreter[:i], strings.TrimLeft(interpreter[i:], " \t")
	}
	if interpreter == "" {
		return newFinding(neverStarts, "the first line of %q names no interpreter; add one, as in #!/bin/sh", path)
	}
	if !filepath.IsAbs(interpreter) { // the kernel does not search PATH
		interpreter = "./" + interpreter
	}

	words := envWords(argument)
	_, err := exec.LookPath(interpreter)
	envErr := checkEnv(interpreter, words)
	hasCR := strings.HasSuffix(line, "\r")
	switch {
	case hasCR && (err != nil || envErr != nil):
		return newFinding(neverStarts, "%q %s", path, crlfAdvice)
	case err != nil:
		return newFinding(neverStarts, "the first line of %q names the interpreter %.128q, which cannot run (%v); install it, or correct its path",
			path, interpreter, errors.Unwrap(err))
	case envErr != nil && strings.ContainsAny(words[0], " \t"):
		return newFinding(neverStarts, "the first line of %q gives env %.64q as the name of one interpreter; write env -S to split it", path, argument)
	case envErr != nil:
		return newFinding(neverStarts, "the interpreter in the first line of %q is missing: %v", path, envErr)
	case hasCR, strings.Contains(head, "\r\n") && slices.ContainsFunc(append(words, interpreter), isShell):
		return newFinding(mayStart, "%q %s", path, crlfAdvice)
	case interpreters == 0:
		return nil
	}
	return inspect(interpreter, interpreters-1)
}

// envWords returns the arguments that env gets from the text after the interpreter in a script's first line. Linux passes that text as one
// argument, unless it begins with -S. With -S, and on other systems, the text is split at white space.
func envWords(argument string) []string {
	rest, splits := strings.CutPrefix(argument, "-S")
	if splits || argument == "" || runtime.GOOS != "linux" {
		return strings.Fields(rest)
	}
	return []string{argument}
}

func isShell(program string) bool { return slices.Contains(shells, filepath.Base(program)) }

// checkShellArgument returns a warning if the program is a shell, and its first argument besides options is a script with CRLF line ends.
func checkShellArgument(program string, args []string) (warnings []string) {
	i := slices.IndexFunc(args, func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	if i < 0 || !isShell(program) {
		return nil
	}
	if head, _ := readHead(args[i]); bytes.Contains(head, []byte("\r\n")) && !bytes.Contains(head, []byte{0}) {
		return []string{fmt.Sprintf("%q %s", args[i], crlfAdvice)}
	}
	return nil
}

func inspectELF(path string) *finding {
	file, err := elf.Open(path)
	if err != nil {
		return newFinding(mayStart, "%q is damaged or incomplete (%v); build or copy it again", path, err)
	}
	defer file.Close()

	if own, ok := machines[runtime.GOARCH]; ok && file.Machine != own {
		// This is only a warning, because the machine may have an emulator, which a container cannot see.
		return newFinding(mayStart, "%q is built for the architecture %s, but this machine has %s; build it for %s",
			path, machineName(file.Machine), machineName(own), runtime.GOARCH)
	}

	for _, segment := range file.Progs {
		if segment.Type != elf.PT_INTERP {
			continue
		}
		name, _ := io.ReadAll(io.LimitReader(segment.Open(), headSize)) // after a read error, the kernel decides at the start
		loader, _, _ := strings.Cut(string(name), "\x00")
		if _, err := os.Stat(loader); err != nil {
			return newFinding(neverStarts, "%q needs the loader (ELF interpreter) %.128q, which is missing; "+
				"build it for this system's C library, or link it statically", path, loader)
		}
	}
	return nil
}

func machineName(m elf.Machine) string { return strings.ToLower(strings.TrimPrefix(m.String(), "EM_")) }
