package server

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/network/neterr"
)

// maxSocketPath is the longest path of a Unix socket that macOS accepts. Linux accepts four more bytes.
const maxSocketPath = 103

// adminSocket returns the path in --admin-addr unix:PATH, and reports whether the flag has that form.
func (s *Config) adminSocket() (path string, ok bool) {
	return strings.CutPrefix(s.AdminAddr, admin.SocketPrefix)
}

func (s *Config) checkAdminSocket() error {
	switch path, ok := s.adminSocket(); {
	case !ok:
	case runtime.GOOS == "windows": // on Windows, the socket's file mode would not keep other users out
		return errors.New("invalid --admin-addr: Unix sockets are unsupported on Windows; use localhost:7180 with --admin-token-file")
	case !filepath.IsAbs(path) || strings.HasSuffix(path, "/") || len(path) > maxSocketPath:
		return fmt.Errorf("invalid --admin-addr %.128q: use an absolute path of at most %d bytes, such as unix:/run/trunkline/admin.sock", s.AdminAddr, maxSocketPath)
	}
	return nil
}

// listenOnSocket binds a Unix socket to which only this user and root can connect, and creates its directory if needed. It replaces the
// stale socket of a killed node, but fails if the path is a socket in use or another kind of file.
func listenOnSocket(path string) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}

	if info, err := os.Lstat(path); err == nil {
		if info.Mode().Type() != fs.ModeSocket {
			return nil, fmt.Errorf("%s exists and is not a socket", path)
		}

		// Dial the existing socket, and remove it as stale only if the connection is refused. Any other outcome is an error.
		conn, err := net.Dial("unix", path)
		if err == nil {
			_ = conn.Close()
			return nil, fmt.Errorf("%s is in use, probably by another node", path)
		}
		if !errors.Is(err, neterr.ConnRefused) {
			return nil, err
		}
		if err := os.Remove(path); err != nil {
			return nil, err
		}
	}

	ln, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		_ = ln.Close()
		return nil, err
	}
	return ln, nil
}

// formatAddr returns an address as the flags accept it: unix:PATH for a Unix socket, and otherwise HOST:PORT.
func formatAddr(addr net.Addr) string {
	if addr.Network() == "unix" {
		return admin.SocketPrefix + addr.String()
	}
	return addr.String()
}
