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

const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

// cli holds a command's standard streams, environment and signals, so that tests can replace them.
type cli struct {
	stdin          io.Reader
	stdout, stderr io.Writer
	// env holds the process's environment variables that begin with TRUNKLINE_.
	env map[string]string
	// signals delivers the signals that stop a command: SIGINT, SIGTERM and SIGHUP. The serve command receives SIGHUP on
	// hangups instead.
	signals <-chan os.Signal
	// hangups delivers SIGHUP to the serve command, which then reloads its files.
	hangups <-chan os.Signal
	notify  func(command string)
	// args holds the command-line arguments. The serve command parses them again on reload.
	args     []string
	level    slog.LevelVar
	cacheDir func() (string, error)
}

// usageError is an error in the flags or arguments of a command. It results in exit status 2.
type usageError struct{ error }

func usageErrorf(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

func main() {
	signals, hangups := make(chan os.Signal, 2), make(chan os.Signal, 1)
	os.Exit(run(context.Background(), os.Args[1:], &cli{
		stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr, env: environment(os.Environ()), cacheDir: os.UserCacheDir,
		signals: signals, hangups: hangups, notify: func(command string) { notify(command, signals, hangups) },
	}))
}

// notify installs signal handlers for long-running commands. Other commands keep the default handling.
func notify(command string, signals, hangups chan<- os.Signal) {
	switch command {
	case "serve":
		signal.Notify(hangups, syscall.SIGHUP)
	case "dev", "demo", "connect":
		if !signal.Ignored(syscall.SIGHUP) { // under nohup, SIGHUP must stay ignored
			signal.Notify(signals, syscall.SIGHUP)
		}
	default:
		return
	}
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
}

// exitPanic is a panic value that carries an exit status. The exit hook for kong panics to stop parsing, for example after
// --help. The run function recovers the panic and returns the status.
type exitPanic int

// run executes a command line and returns the exit status.
func run(ctx context.Context, args []string, w *cli) (status int) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case exitPanic:
			status = int(r)
		default:
			panic(r)
		}
	}()
	parser, sources := newParser(new(commands), w)
	command := withAliases(args)
	if successor := renamed[command[0]]; successor != "" {
		return report(w, usageErrorf("`trunkline %s` is now `trunkline %s`", command[0], successor))
	}
	kctx, err := parser.Parse(command)
	sources.warn(w.stderr)
	if err != nil {
		return report(w, usageError{sources.explain(err)})
	}
	w.args = args
	kctx.BindTo(ctx, (*context.Context)(nil))
	kctx.Bind(w, sources)
	if err := bindAdmin(ctx, kctx); err != nil {
		return report(w, err)
	}
	if w.notify != nil { // install handlers only now, so that Ctrl-C can still interrupt bindAdmin
		w.notify(kctx.Selected().Name)
	}
	return report(w, kctx.Run())
}

// renamed maps former command names to their replacements.
var renamed = map[string]string{"states": "rooms", "instances": "backends"}

// withAliases translates "help", "-v", "--version" and an empty command line into arguments that the parser accepts.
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

// report prints err, if any, and returns the matching exit status.
func report(w *cli, err error) int {
	if err == nil {
		return exitOK
	}
	_, _ = fmt.Fprintln(w.stderr, "trunkline:", err)
	if _, ok := errors.AsType[usageError](err); ok {
		_, _ = fmt.Fprintln(w.stderr, "Run `trunkline --help` for commands, or `trunkline COMMAND --help` for flags.")
		return exitUsage
	}
	return exitFailed
}

func newParser(g *commands, w *cli) (*kong.Kong, *sources) {
	src := &sources{env: w.env, variables: map[*kong.Flag]string{}, origin: map[string]string{}}
	parser := kong.Must(g,
		kong.Name("trunkline"),
		kong.Description("Edge nodes for stateful backends. Start with `trunkline dev`."),
		kong.Writers(w.stdout, w.stderr),
		kong.Exit(func(code int) { panic(exitPanic(code)) }),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, FlagsLast: true, WrapUpperBound: 100}),
		kong.ValueFormatter(src.describe),
		kong.Resolvers(src),
	)
	for _, flag := range commandFlags(parser.Model.Node, "dev") {
		if flag.Tag.Has("dev") {
			flag.Default, flag.HasDefault = flag.Tag.Get("dev"), true
		}
	}
	src.assignVariables(parser)
	return parser, src
}

// untilSignal returns a context that is canceled by the first stop signal.
func (w *cli) untilSignal(ctx context.Context) (context.Context, context.CancelFunc) {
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
