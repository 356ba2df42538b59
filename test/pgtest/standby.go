package pgtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
)

// Address returns the server's IP address and port.
func (s *Server) Address() (host, port string) { return s.host, s.port }

// StartStandby runs pg_basebackup with a password and the given arguments, to which it adds a new data directory, and starts a server
// there. The arguments must name s or another server with the same superuser.
func (s *Server) StartStandby(ctx context.Context, password string, args ...string) (*Server, error) {
	dir, err := os.MkdirTemp("", "trunkline-postgres-")
	if err != nil {
		return nil, err
	}
	standby := &Server{DataDir: filepath.Join(dir, "data"), dir: dir, bin: s.bin, password: s.password}
	if err := standby.createStandby(ctx, password, args); err != nil {
		standby.Close()
		return nil, fmt.Errorf("start a standby: %w", err)
	}
	return standby, nil
}

func (s *Server) createStandby(ctx context.Context, password string, args []string) (err error) {
	s.host, s.port, err = freeAddress()
	if err != nil {
		return err
	}
	s.URL = s.url(s.host, s.port)
	if err := handOver(s.dir); err != nil {
		return err
	}
	backup, err := s.command(filepath.Join(s.bin, "pg_basebackup"), append(args, "--pgdata", s.DataDir, "--no-sync", "--no-password")...)
	if err != nil {
		return err
	}
	backup.Env = append(backup.Env, "PGPASSWORD="+password)
	if output, err := backup.CombinedOutput(); err != nil {
		return fmt.Errorf("pg_basebackup: %w: %s", err, output)
	}
	return s.Restart(ctx)
}
