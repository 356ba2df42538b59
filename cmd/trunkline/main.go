package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/alecthomas/kong"
)

// Exit statuses.
const (
	exitDone   = 0
	exitFailed = 1
	exitMisuse = 2
)

// world is what a command touches of the process, so that tests can hand it
// another.
type world struct {
	stdin          io.Reader
	stdout, stderr io.Writer
	// env holds the process's environment variables that begin with TRUNKLINE_.
	env map[string]string
	// signals delivers the signals that stop a command: SIGINT, SIGTERM and, except in serve, SIGHUP.
	signals <-chan os.Signal
	// hangups delivers SIGHUP in serve, which reloads its files.
	hangups <-chan os.Signal
	// notify starts the delivery of signals for commands that shut down in an orderly way. Others end at once.
	notify func(command string)
	// args is the command line, which a reload parses again, and level the present log level.
	args  []string
	level *slog.LevelVar
	// offline works on the files of nodes that do not run.
	offline offline
	// cacheDir returns the user's folder for files that can be made again.
	cacheDir func() (string, error)
}

// misuse is an error about how the command was called: exit status 2.
type misuse struct{ error }

func misused(format string, args ...any) error { return misuse{fmt.Errorf(format, args...)} }

// Unwrap answers what was wrong.
func (m misuse) Unwrap() error { return m.error }

func main() {
	signals, hangups := make(chan os.Signal, 2), make(chan os.Signal, 1)
	os.Exit(run(context.Background(), os.Args[1:], &world{
		stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr, env: environment(os.Environ()), offline: clusterFiles(), cacheDir: os.UserCacheDir,
		signals: signals, hangups: hangups, notify: func(command string) { notify(command, signals, hangups) },
	}))
}

// notify delivers the signals that a command handles.
func notify(command string, signals, hangups chan<- os.Signal) {
	switch command {
	case "serve":
		signal.Notify(hangups, syscall.SIGHUP)
	case "dev", "demo", "connect":
		if !signal.Ignored(syscall.SIGHUP) { // nohup
			signal.Notify(signals, syscall.SIGHUP)
		}
	default:
		return
	}
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
}

// leave is what kong's exit becomes: --help ends the parse without an error.
type leave int

// run carries out one command line and answers the exit status.
func run(ctx context.Context, args []string, w *world) (status int) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case leave:
			status = int(r)
		default:
			panic(r)
		}
	}()
	var g grammar
	parser, sources, err := newParser(&g, w)
	if err != nil {
		_, _ = fmt.Fprintln(w.stderr, "trunkline:", err)
		return exitFailed
	}
	command := withAliases(args)
	if successor := renamed[command[0]]; successor != "" {
		return report(w, misused("`trunkline %s` is now `trunkline %s`", command[0], successor))
	}
	kctx, err := parser.Parse(command)
	sources.warn(w.stderr)
	if err != nil {
		return report(w, misuse{sources.explain(err)})
	}
	w.args = args
	if w.notify != nil {
		w.notify(kctx.Selected().Name)
	}
	kctx.BindTo(ctx, (*context.Context)(nil))
	kctx.Bind(w, sources)
	return report(w, kctx.Run())
}

// renamed maps the commands of earlier builds to their successors.
var renamed = map[string]string{"states": "rooms", "instances": "backends"}

// withAliases translates common ways to ask for help and for the version.
func withAliases(args []string) []string {
	switch {
	case len(args) == 0:
		return []string{"--help"}
	case args[0] == "help":
		return append(slices.Clone(args[1:]), "--help")
	case args[0] == "--version" || args[0] == "-v":
		return append([]string{"version"}, args[1:]...)
	}
	return args
}

// report prints an error and answers the exit status that belongs to it.
func report(w *world, err error) int {
	if err == nil {
		return exitDone
	}
	_, _ = fmt.Fprintln(w.stderr, "trunkline:", err)
	var m misuse
	if errors.As(err, &m) {
		_, _ = fmt.Fprintln(w.stderr, "`trunkline --help` lists the commands, `trunkline COMMAND --help` its flags.")
		return exitMisuse
	}
	return exitFailed
}

func newParser(g *grammar, w *world) (*kong.Kong, *sources, error) {
	src := &sources{env: w.env}
	parser, err := kong.New(g,
		kong.Name("trunkline"),
		kong.Description("Edge nodes for stateful backends. Start with `trunkline dev`."),
		kong.Writers(w.stdout, w.stderr),
		kong.Exit(func(code int) { panic(leave(code)) }),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, FlagsLast: true, WrapUpperBound: 100}),
		kong.ValueFormatter(src.describe),
		kong.Resolvers(src),
		kong.PostBuild(giveDevItsDefaults),
		kong.PostBuild(src.nameVariables),
	)
	if err != nil {
		return nil, nil, fmt.Errorf("build the command line: %w", err)
	}
	return parser, src, nil
}

// untilSignal answers a context that the first signal ends, for commands that
// have nothing to hand over.
func (w *world) untilSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-w.signals:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
