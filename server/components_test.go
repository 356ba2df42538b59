package server

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
)

func TestComponentsStopInReverseOrder(t *testing.T) {
	s := newComponents()
	var mu sync.Mutex
	var ended []string
	for _, name := range []string{"table", "router", "clients"} {
		s.start(t.Context(), name, func(ctx context.Context) error {
			<-ctx.Done()
			mu.Lock()
			defer mu.Unlock()
			ended = append(ended, name)
			return ctx.Err()
		})
	}
	if err := s.stop(t.Context()); err != nil {
		t.Error(err)
	}
	if want := []string{"clients", "router", "table"}; !slices.Equal(ended, want) {
		t.Errorf("ended %v, want %v", ended, want)
	}
}

func TestUnexpectedComponentExitIsAFailure(t *testing.T) {
	broken := errors.New("disk full")
	for _, err := range []error{nil, broken} {
		s := newComponents()
		s.start(t.Context(), "table", func(context.Context) error { return err })
		failed := <-s.failed
		if !strings.HasPrefix(failed.Error(), "run table: ") || err != nil && !errors.Is(failed, err) {
			t.Errorf("component returned %v, but the reported failure is %v", err, failed)
		}
		if got := s.stop(t.Context()); got == nil {
			t.Error("stop did not return the failure")
		}
	}
}

func TestComponentStopTimesOut(t *testing.T) {
	s := newComponents()
	release := make(chan struct{})
	s.start(t.Context(), "stuck", func(context.Context) error { <-release; return nil })
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.stop(ctx); err == nil || !strings.Contains(err.Error(), "stop stuck") {
		t.Errorf("stop returned %v, want an error that names the stuck component", err)
	}
	close(release)
}
