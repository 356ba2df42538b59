package scripts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// call is a backend's question to its script: a call of the store, the start of a handler, the end of a wait for a commit, or a
// line of the log.
type call struct {
	ID               int
	Op, Folder, Name string
	Data             []byte
}

type reply struct {
	ID          int
	Text, Error string
	Data        []byte
	Names       []string
	Found       bool
}

// asker answers a backend's calls. It is also the store and the log of a Go backend.
type asker func(call) reply

// setup describes a backend. Its times are in milliseconds, and 0 stands for the default.
type setup struct {
	Storeless                         bool
	Handlers                          []string // the optional ones
	SaveEvery, PauseAfter, RejoinWait int
	Keep                              int // in bytes
}

// launcher starts a backend of one SDK. stop returns when the backend can make no more calls.
type launcher func(t *testing.T, host fakenet.Host, node string, with setup, ask asker) (shutDown, stop func())

func milliseconds(n int) time.Duration { return time.Duration(n) * time.Millisecond }

func startGoBackend(t *testing.T, host fakenet.Host, node string, with setup, ask asker) (shutDown, stop func()) {
	cfg := sdk.BackendConfig{
		Addrs: []string{node}, Secret: "s", Plain: true, Log: slog.New(slog.NewTextHandler(ask, nil)),
		SaveEvery: milliseconds(with.SaveEvery), PauseAfter: milliseconds(with.PauseAfter), RejoinWait: milliseconds(with.RejoinWait),
		Keep: with.Keep, NoStore: with.Storeless,
		// The fake node would mistake the backend's probe for the next tunnel.
		StayAtNode: true,
	}
	if !with.Storeless {
		cfg.Store = ask
	}
	backend, err := sdk.NewBackend(cfg, ask.kinds(with.Handlers))
	testenv.Check(t, err)
	ctx, cancel := context.WithCancel(fakenet.WithHost(context.Background(), host))
	var running sync.WaitGroup
	running.Go(func() {
		if err := backend.Run(ctx); err != nil {
			t.Errorf("run the backend: %v", err)
		}
	})
	return cancel, func() {
		cancel()
		running.Wait()
	}
}

// kinds returns the handlers for a backend's options.
func (ask asker) kinds(words []string) (h sdk.Handlers) {
	if !slices.Contains(words, "onlyKinds") {
		h = ask.withOptional(ask.handlers(), words)
	}
	h.Kinds = map[string]sdk.Handlers{}
	for name := range strings.FieldsFuncSeq(options(words)["kinds"], func(c rune) bool { return c == ',' }) {
		ofKind := asker(func(c call) reply {
			if c.Name != "save" {
				c.Name = name + "/" + c.Name
			}
			return ask(c)
		})
		h.Kinds[name] = ofKind.withOptional(ofKind.handlers(), words)
	}
	return h
}

// must is obey for a handler that cannot return its failure.
func (ask asker) must(r *sdk.Room, name string) (outcome, error) {
	o, err := ask.obey(r, name)
	if errors.Is(err, errFail) {
		panic(err)
	}
	return o, err
}

func (ask asker) withOptional(h sdk.Handlers, names []string) sdk.Handlers {
	if slices.Contains(names, "disconnect") {
		h.Disconnect = func(r *sdk.Room, s *sdk.Session) {
			_, _ = ask.must(r, fmt.Sprint("disconnect ", s.User(), " ", s.Connected()))
		}
		h.Reconnect = func(r *sdk.Room, s *sdk.Session) {
			name := fmt.Sprint("reconnect ", s.User(), " ", s.Connected())
			if s.HadGap() {
				name += " gap"
			}
			_, _ = ask.must(r, name)
		}
	}
	if slices.Contains(names, "requestless") {
		h.Request = nil
	}
	if slices.Contains(names, "postless") {
		h.Post = nil
	}
	if slices.Contains(names, "postFailed") {
		h.PostFailed = func(r *sdk.Room, f sdk.PostFailure) {
			_, _ = ask.must(r, fmt.Sprintf("postFailed %s %s %s", f.Target, f.Data, f.Reason))
		}
	}
	if slices.Contains(names, "rejoined") {
		h.Rejoined = func(r *sdk.Room) { _, _ = ask.must(r, "rejoined") }
	}
	if slices.Contains(names, "error") {
		h.Error = func(r *sdk.Room, f sdk.Failure) sdk.Recovery {
			name := "error in " + strings.Replace(strings.ToLower(f.Handler[:1])+f.Handler[1:], "newRoom", "create", 1)
			if f.Session != nil {
				name += " " + f.Session.User()
			}
			o, _ := ask.must(r, name)
			return o.recovery
		}
	}
	return h
}

func (ask asker) handlers() sdk.Handlers {
	must := ask.must
	start := func(r *sdk.Room, name string) error {
		r.Data = string(r.Saved())
		_, err := must(r, name)
		return err
	}
	return sdk.Handlers{
		NewRoom: func(r *sdk.Room, _ string, data []byte) error { return start(r, "create "+string(data)) },
		Load:    func(r *sdk.Room) error { return start(r, fmt.Sprintf("load %q", r.Saved())) },
		Leave:   func(r *sdk.Room, s *sdk.Session) { _, _ = must(r, "leave "+s.User()) },
		Message: func(r *sdk.Room, s *sdk.Session, data []byte) { _, _ = must(r, "message "+s.User()+" "+string(data)) },
		Gone:    func(r *sdk.Room) { _, _ = must(r, "gone") },
		Join: func(r *sdk.Room, s *sdk.Session) error {
			_, err := must(r, "join "+s.User())
			return err
		},
		Alarm: func(r *sdk.Room, info sdk.AlarmInfo) error {
			name := fmt.Sprint("alarm ", info.Retries)
			if !r.Alarm().IsZero() {
				name += " still set"
			}
			_, err := ask.obey(r, name)
			return err
		},
		Post: func(r *sdk.Room, post sdk.Post) error {
			_, err := ask.obey(r, strings.TrimSpace(fmt.Sprintf("post %s %s %s", post.From, post.Data, post.Kind)))
			return err
		},
		Save: func(r *sdk.Room) ([]byte, error) {
			_, err := ask.obey(r, "save")
			content := r.Data.(string)
			switch {
			case strings.Contains(content, "!!"):
				panic(errFail)
			case strings.Contains(content, "!"):
				return nil, errFail
			case strings.Contains(content, "*"):
				return make([]byte, 65<<20), nil
			}
			return append([]byte(nil), content...), err // nil for an empty room
		},
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			source := ask
			if actions := req.Header.Get("Actions"); actions != "" {
				source = func(call) reply { return reply{Text: actions} }
			}

			o, _ := source.must(r, "request "+req.Header.Get("Name"))
			if o.lingers {
				<-req.Context().Done()
				_, _ = must(r, "canceled "+req.Header.Get("Name"))
			}
			w.Header().Set("Answers", req.Header.Get("Name"))
			w.WriteHeader(o.status)
			fmt.Fprint(w, r.Data, strings.Repeat(" ", o.padding))
		},
	}
}

var errFail = errors.New("the script fails the handler")

// outcome describes the result of a handler for requests or errors.
type outcome struct {
	status, padding int
	recovery        sdk.Recovery
	stops           bool // a tick is the last one
	lingers         bool // a request waits until it is canceled
}

// obey reports the start of a handler, and carries out the script's actions.
func (ask asker) obey(r *sdk.Room, name string) (o outcome, err error) {
	o.status = http.StatusOK
	for action := range strings.SplitSeq(ask(call{Op: "handler", Name: name}).Text, ", ") {
		words := append(strings.Split(action, " "), "", "", "")
		verb, argument := words[0], words[1]
		number, _ := strconv.Atoi(argument)
		switch verb {
		case "":
		case "add":
			r.Data = r.Data.(string) + argument
		case "clear":
			r.Data = ""
		case "linger":
			o.lingers = true
		case "alarm":
			err = r.SetAlarm(time.Now().Add(milliseconds(number)))
		case "kind":
			r.Data = r.Data.(string) + r.Kind()
		case "post":
			err = r.PostWith(argument, []byte(words[2]), sdk.PostOptions{Region: options(words)["region"]})
		case "fetch":
			err = fetch(r, milliseconds(cmp.Or(number, 60_000)))
		case "fill":
			r.Data = r.Data.(string) + strconv.Itoa(fill(r, argument, words[2], words[3]))
		case "check":
			r.Data = r.Data.(string) + checkPosts(r, argument, words[2], words[3])
		case "confirm":
			go ask.reportCommit(argument, r.Committed())
		case "release":
			err = r.Release()
		case "delete":
			err = r.Delete()
		case "status":
			o.status = number
		case "padding":
			o.padding = number
		case "every":
			ask.startTicks(r, milliseconds(number))
		case "stop":
			o.stops = true
		case "continue":
			o.recovery = sdk.Continue
		case "close":
			sessions := r.Sessions()
			err = sessions[slices.IndexFunc(sessions, func(s *sdk.Session) bool { return s.User() == argument })].Close(4600, "")
		case "broadcast":
			err = r.Broadcast(make([]byte, number))
		case "refuse":
			return o, &sdk.CloseError{Code: wire.Code(number), Reason: words[2]}
		default:
			return o, errFail
		}
		if err != nil {
			return o, fmt.Errorf("%w: %s: %w", errFail, action, err)
		}
	}
	return o, nil
}

func fetch(r *sdk.Room, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
	resp, err := r.Fetch("bag", req)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// fill posts until the room refuses, and returns how many posts it has accepted.
func fill(r *sdk.Room, target, count, size string) (accepted int) {
	limit, _ := strconv.Atoi(count)
	bytes, _ := strconv.Atoi(size)
	for accepted < limit {
		if err := r.Post(target, []byte(strings.Repeat("x", bytes))); err != nil {
			break
		}
		accepted++
	}
	return accepted
}

// checkPosts says whether the room could make some posts.
func checkPosts(r *sdk.Room, target, count, size string) string {
	n, _ := strconv.Atoi(count)
	bytes, _ := strconv.Atoi(size)
	err := r.CheckPosts(slices.Repeat([]sdk.OutgoingPost{{Target: target, Data: make([]byte, bytes)}}, n)...)
	switch {
	case err == nil:
		return "[fits]"
	case errors.Is(err, sdk.ErrBacklog):
		return "[full]"
	}
	return "[error]"
}

// reportCommit tells the script the result of Room.Committed.
func (ask asker) reportCommit(name string, result <-chan error) {
	err := <-result
	text := fmt.Sprint(err == nil)
	if err != nil && !errors.Is(err, sdk.ErrNotCommitted) {
		_, _ = ask.Write([]byte(err.Error()))
		text = "error"
	}
	ask(call{Op: "confirmed", Name: name, Data: []byte(text)})
}

func (ask asker) startTicks(r *sdk.Room, interval time.Duration) {
	var stop func()
	stop = r.Every(interval, func(time.Duration) {
		if o, _ := ask.must(r, "tick"); o.stops {
			stop()
		}
	})
}

func (r reply) err() error {
	if r.Error == "" {
		return nil
	}
	return errors.New(r.Error)
}

func (ask asker) Create(_ context.Context, folder, name string, data []byte) error {
	r := ask(call{Op: "create", Folder: folder, Name: name, Data: data})
	if r.Found {
		return fs.ErrExist
	}
	return r.err()
}

func (ask asker) Read(_ context.Context, folder, name string) ([]byte, error) {
	r := ask(call{Op: "read", Folder: folder, Name: name})
	if r.Error == "" && !r.Found {
		return nil, fs.ErrNotExist
	}
	return r.Data, r.err()
}

func (ask asker) List(_ context.Context, folder string) ([]string, error) {
	r := ask(call{Op: "list", Folder: folder})
	return r.Names, r.err()
}

func (ask asker) Delete(_ context.Context, folder, name string) error {
	return ask(call{Op: "delete", Folder: folder, Name: name}).err()
}

func (ask asker) Write(line []byte) (int, error) {
	text, _, _ := strings.Cut(string(line), `\n`) // without a panic's stack
	ask(call{Op: "log", Name: strings.TrimSpace(text)})
	return len(line), nil
}
