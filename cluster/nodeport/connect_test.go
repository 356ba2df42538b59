package nodeport

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/neterr"
)

func TestConnectNoticesTheEndOfAPartitionAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		healed := time.Now().Add(7 * time.Second)
		conn, err := connect(t.Context(), func(ctx context.Context) (net.Conn, error) {
			if time.Now().Before(healed) { // the first packet is lost
				<-ctx.Done()
				return nil, ctx.Err()
			}
			near, _ := net.Pipe()
			return near, nil
		})
		if late := time.Since(healed); conn == nil || late > connectInterval {
			t.Errorf("got %v, %v after the repair", err, late)
		}
	})
}

func TestConnectReturnsARefusalOrItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), dialTimeout)
		defer cancel()
		for _, want := range []error{neterr.ConnRefused, context.DeadlineExceeded} {
			_, err := connect(ctx, func(ctx context.Context) (net.Conn, error) {
				if want == context.DeadlineExceeded {
					<-ctx.Done()
				}
				return nil, want
			})
			if !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}
