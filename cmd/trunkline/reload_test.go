package main

import (
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestHangupReloadsCertificateTokenAndLogLevel(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key, token, config := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"), filepath.Join(dir, "token"), filepath.Join(dir, "c.yaml")
	put := func(file, text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	writeCertificate(t, cert, key)
	put(token, "first-token-of-the-admin-api")
	put(config, "log-level: info\n")
	a := startNode(t, "serve", "--data-dir", filepath.Join(dir, "data"), "--config", config, "--tls-cert", cert, "--tls-key", key, "--admin-token-file", token)
	served := func() string { return string(servedCertificate(t, a.ports.Client[0])) }
	before := served()
	writeCertificate(t, cert, key)
	put(token, "second-token-of-the-admin-api")
	put(config, "log-level: debug\n")
	a.hangup <- syscall.SIGHUP
	a.err.await(t, "log-level=debug")
	if served() == before {
		t.Error("the certificate is the old one")
	}
	term := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL(), "TRUNKLINE_ADMIN_TOKEN_FILE", token)
	if status := runCLI(t, term, "status"); status != exitOK {
		t.Errorf("the new token is refused: %s", term.err.String())
	}
	term = newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL(), "TRUNKLINE_ADMIN_TOKEN_FILE", writeFile(t, "old", "first-token-of-the-admin-api", 0o600))
	if status := runCLI(t, term, "status"); status != exitFailed {
		t.Error("the old token is accepted")
	}
	if a.level.Level() != slog.LevelDebug {
		t.Error("the log level has not changed")
	}
	put(token, "short")
	put(config, "log-level: loud\n")
	a.hangup <- syscall.SIGHUP
	a.err.await(t, "reload failed")
	if log := a.err.String(); !strings.Contains(log, "shorter than 16") || !strings.Contains(log, "loud") || strings.Contains(log, "second-token") {
		t.Errorf("the log:\n%s", log)
	}
	term = newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL(), "TRUNKLINE_ADMIN_TOKEN_FILE", writeFile(t, "second", "second-token-of-the-admin-api", 0o600))
	if status := runCLI(t, term, "health"); status != exitOK || term.out.String() != "ready\n" {
		t.Errorf("after a reload that failed: status %d, %s", status, term.err.String())
	}
}

// On SIGHUP, the serve command reloads its configuration, and other long-running commands shut down gracefully.
func TestOnlyServeReloadsOnHangup(t *testing.T) {
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"serve", "dev"} {
		signals, hangups := make(chan os.Signal, 1), make(chan os.Signal, 1)
		installSignalHandlers(command, signals, hangups)
		if err := self.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		got := ""
		select {
		case <-hangups:
			got = "serve"
		case <-signals:
			got = "dev"
		case <-time.After(20 * time.Second):
		}
		signal.Stop(signals)
		signal.Stop(hangups)
		if got != command {
			t.Errorf("%s treats SIGHUP like %q", command, got)
		}
	}
}
