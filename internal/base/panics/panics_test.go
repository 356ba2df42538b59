package panics

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
)

// The log shows the stack and any runtime error, and omits the panic's value.
func TestPanicValuesAreNotLogged(t *testing.T) {
	var empty []int
	for want, f := range map[string]func(){
		"panic=string":              func() { panic("s3cr3t") },
		"panic=*errors.errorString": func() { panic(errors.New("s3cr3t")) },
		"index out of range [0]":    func() { _ = empty[len("s3cr3t")-6] },
	} {
		var log bytes.Buffer
		func() {
			defer func() {
				slog.New(slog.NewTextHandler(&log, nil)).Error("recovered", Attr(recover()))
			}()
			f()
		}()
		if line := log.String(); !strings.Contains(line, want) || !strings.Contains(line, "panics_test.go") || strings.Contains(line, "s3cr3t") {
			t.Errorf("want %q in %s", want, line)
		}
	}
}
