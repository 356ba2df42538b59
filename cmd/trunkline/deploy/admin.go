package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// sshFailed is the exit status of ssh's own errors.
const sshFailed = 255

// Streams are the standard streams of a command on a host.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
	// IsTerminal gives the command a terminal, for editors and Ctrl-C. That merges its two outputs.
	IsTerminal bool
}

// Admin runs trunkline with the arguments on one host, and returns its exit status. It never retries on another host, because the command
// may have had an effect.
func Admin(ctx context.Context, t Target, args []string, streams Streams) (status int, err error) {
	h, hangUp, err := t.choose(ctx)
	if err != nil {
		return 0, err
	}
	defer hangUp()
	options := []string{"-e", "none", "-o", "LogLevel=ERROR"} // no escape character, and no banner in the command's output
	if streams.IsTerminal {
		options = append(options, "-t")
	}
	cmd := h.ssh(ctx, options, append([]string{"trunkline"}, args...)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = streams.In, streams.Out, streams.Err
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // so that ssh restores the terminal
	cmd.WaitDelay = time.Second

	err = cmd.Run()
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	switch {
	case err == nil:
		return 0, nil
	case hasExited && exit.ExitCode() > 0 && exit.ExitCode() != sshFailed:
		return exit.ExitCode(), nil
	case wasInterrupted(ctx):
		err = errInterrupted
	case hasExited:
		err = errors.New("the command was interrupted, or its SSH connection failed")
	}
	return 0, h.wrap(fmt.Errorf("%w; check its effect before you repeat it", err))
}

// wasInterrupted reports whether Ctrl-C is the reason why ssh has exited. ssh gets that signal too, and may react first.
func wasInterrupted(ctx context.Context) bool { return !chans.Sleep(ctx, 100*time.Millisecond) }
