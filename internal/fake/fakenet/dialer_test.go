package fakenet_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

func TestDialingARealSocketFailsOnlyInFakeTime(t *testing.T) {
	addr := testnet.Listen(t).Addr().String()
	dialers := map[string]func(*testing.T) error{
		"the operating system's host": func(t *testing.T) error {
			conn, err := fakenet.OS.Dial(t.Context(), addr)
			if err != nil {
				return err
			}
			return conn.Close()
		},
		"the default transport": func(t *testing.T) error {
			conn, err := http.DefaultTransport.(*http.Transport).DialContext(t.Context(), "tcp", addr)
			if err != nil {
				return err
			}
			return conn.Close()
		},
	}

	for name, dial := range dialers {
		testenv.Check(t, dial(t))
		synctest.Test(t, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, "dialed the real address "+addr) {
					t.Errorf("%s: got the panic %q, want one that names the address", name, got)
				}
			}()
			_ = dial(t)
		})
	}
}
