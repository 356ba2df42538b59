// Package pgtest runs a throwaway PostgreSQL, and PgBouncer in front of it, for tests and benchmarks. It uses the programs on the
// PATH or those of Debian's packages, and imports no driver. On Linux, root runs them as the user nobody, and they end with this
// process. Each program has goroutines that read its output until it exits. A Server is not safe for concurrent use.
package pgtest

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// Server is a PostgreSQL server with the default settings, so its commits are durable.
type Server struct {
	// URL connects to the database postgres as the superuser. It has a query, to which callers can append "&name=value".
	URL string
	// DataDir is the server's data directory.
	DataDir string

	dir, bin   string
	password   string
	host, port string
	postgres   *program
	bouncers   []*program
}

// Start creates a database in a temporary directory, and returns when it accepts connections. The error wraps [exec.ErrNotFound]
// if PostgreSQL is not installed.
func Start(ctx context.Context) (*Server, error) {
	initdb, err := find("initdb", "/usr/lib/postgresql/*/bin")
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "trunkline-postgres-")
	if err != nil {
		return nil, err
	}
	s := &Server{DataDir: filepath.Join(dir, "data"), dir: dir, bin: filepath.Dir(initdb), password: rand.Text()}
	if err := s.create(ctx); err != nil {
		s.Close()
		return nil, fmt.Errorf("start PostgreSQL: %w", err)
	}
	return s, nil
}

func (s *Server) create(ctx context.Context) (err error) {
	s.host, s.port, err = freeAddress()
	if err != nil {
		return err
	}
	s.URL = s.url(s.host, s.port)
	if err := handOver(s.dir); err != nil {
		return err
	}
	passwordFile, err := s.writeFile("password", s.password)
	if err != nil {
		return err
	}
	initdb, err := s.command(filepath.Join(s.bin, "initdb"), "--pgdata", s.DataDir, "--username", "postgres", "--pwfile", passwordFile,
		"--auth", "scram-sha-256", "--encoding", "UTF8", "--no-locale", "--no-sync")
	if err != nil {
		return err
	}
	if output, err := initdb.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w: %s", err, output)
	}
	return s.Restart(ctx)
}

// Crash ends the server's processes at once, without a checkpoint. What they have not written is lost, and the next start recovers
// from the write-ahead log.
func (s *Server) Crash() { s.postgres.stop(syscall.SIGQUIT) }

// FirstError returns the first error that the server logged between its last start and Crash, which must be called first.
func (s *Server) FirstError() string { return s.postgres.firstError }

// Restart crashes the server if it runs, and starts it at the same address. The settings have the form "name=value", and last until
// the next Restart.
func (s *Server) Restart(ctx context.Context, settings ...string) error {
	s.Crash()
	args := []string{"-D", s.DataDir, "-h", s.host, "-p", s.port, "-k", ""}
	for _, setting := range settings {
		args = append(args, "-c", setting)
	}
	cmd, err := s.command(filepath.Join(s.bin, "postgres"), args...)
	if err != nil {
		return err
	}
	s.postgres, err = start(ctx, cmd, "database system is ready to accept")
	return err
}

// RestartWithTLS is like Restart, and offers TLS with a certificate and its key in PEM.
func (s *Server) RestartWithTLS(ctx context.Context, cert, key []byte) error {
	file, err := s.writeFile("server.pem", string(cert)+string(key))
	if err != nil {
		return err
	}
	return s.Restart(ctx, "ssl=on", "ssl_cert_file="+file, "ssl_key_file="+file)
}

// StartBouncer starts PgBouncer in transaction mode, and returns a URL like [Server.URL]. The error wraps [exec.ErrNotFound] if
// PgBouncer is not installed. Behind a version before 1.21, pgx needs "&default_query_exec_mode=exec".
func (s *Server) StartBouncer(ctx context.Context) (url string, err error) {
	path, err := find("pgbouncer", "/usr/sbin")
	if err != nil {
		return "", err
	}
	host, port, err := freeAddress()
	if err != nil {
		return "", err
	}
	users, err := s.writeFile("users", fmt.Sprintf("%q %q\n", "postgres", s.password))
	if err != nil {
		return "", err
	}
	config, err := s.writeFile("pgbouncer.ini", fmt.Sprintf(bouncerConfig, s.host, s.port, host, port, users))
	if err != nil {
		return "", err
	}
	cmd, err := s.command(path, config)
	if err != nil {
		return "", err
	}
	bouncer, err := start(ctx, cmd, "process up")
	if err != nil {
		return "", err
	}
	s.bouncers = append(s.bouncers, bouncer)
	return s.url(host, port), nil
}

// With server_round_robin, consecutive transactions of a client use different connections even without load.
const bouncerConfig = `[databases]
statements = host=%[1]s port=%[2]s dbname=postgres pool_mode=statement
single = host=%[1]s port=%[2]s dbname=postgres pool_size=1
single_statements = host=%[1]s port=%[2]s dbname=postgres pool_size=1 pool_mode=statement
sessions = host=%[1]s port=%[2]s dbname=postgres pool_size=1 pool_mode=session
* = host=%[1]s port=%[2]s
[pgbouncer]
listen_addr = %s
listen_port = %s
unix_socket_dir =
auth_type = scram-sha-256
auth_file = %s
pool_mode = transaction
server_round_robin = 1
server_login_retry = 1
`

// Close stops all programs, and removes their files.
func (s *Server) Close() {
	for _, bouncer := range s.bouncers {
		bouncer.stop(syscall.SIGKILL)
	}
	s.Crash()
	_ = os.RemoveAll(s.dir)
}

func (s *Server) url(host, port string) string {
	return fmt.Sprintf("postgres://postgres:%s@%s:%s/postgres?sslmode=disable", s.password, host, port)
}

func (s *Server) writeFile(name, text string) (path string, err error) {
	path = filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		return "", err
	}
	return path, handOver(path)
}

func (s *Server) command(path string, args ...string) (cmd *exec.Cmd, err error) {
	cmd = exec.Command(path, args...)
	cmd.Dir = s.dir
	cmd.Env = []string{"LC_ALL=C"} // the PG variables of the caller must not apply
	cmd.SysProcAttr, err = attributes()
	return cmd, err
}

// find returns the real path of a program on the PATH, or else in the last folder that matches a pattern.
func find(name, folders string) (string, error) {
	path, err := exec.LookPath(name)
	if err == nil {
		return filepath.EvalSymlinks(path)
	}
	if matches, _ := filepath.Glob(filepath.Join(folders, name)); len(matches) > 0 {
		return matches[len(matches)-1], nil
	}
	return "", fmt.Errorf("%w; install the packages postgresql and pgbouncer", err)
}

func freeAddress() (host, port string, err error) {
	listener, err := net.Listen("tcp", loopbackIP()+":0")
	if err != nil {
		return "", "", err
	}
	defer listener.Close()
	return net.SplitHostPort(listener.Addr().String())
}
