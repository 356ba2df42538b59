package sdk

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestOnlyErrorsOfAWrongPortGetItsHint(t *testing.T) {
	for err, wantsHint := range map[error]bool{
		io.EOF:                               true,
		wire.ErrMagic:                        true,
		os.ErrDeadlineExceeded:               false,
		&CloseError{Code: wire.CodeProtocol}: true,
		&CloseError{Code: wire.CodeAbnormal}: true,
		&CloseError{Code: wire.CodeBadToken}: false,
	} {
		got := addPortHint("wss://edge.example.com", err)
		if !errors.Is(got, err) || strings.Contains(got.Error(), "check the port") != wantsHint {
			t.Errorf("%q became %q, want a hint: %v", err, got, wantsHint)
		}
	}
}
