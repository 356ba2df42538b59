package faultnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

// Host is a simulated machine on a Network. Each host has its own network namespace, unless the network is in memory.
type Host struct {
	Name, Region string
	Addr         netip.Addr
	Memory       *memnet.Host // nil for a namespace
	// Etc is a directory whose files replace those of /etc for the host's commands, as with 'ip netns exec'.
	Etc string

	network   *Network
	namespace *os.File
	tun       *os.File
}

const (
	dialTimeout = 5 * time.Second

	device = "tun0"
	// route reaches all other hosts. It sets the congestion control, because a namespace may not choose every one as its default.
	route = "route replace 10.77.0.0/16 dev " + device + " congctl cubic"
)

func (h *Host) create() error {
	err := onOwnThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("create a network namespace (needs root): %w", err)
		}
		h.namespace, err = os.Open("/proc/thread-self/ns/net")
		if err != nil {
			return err
		}
		if err := h.openTUN(); err != nil {
			return fmt.Errorf("open /dev/net/tun: %w", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := h.runIP("link set lo up\nlink set %s mtu 1500 txqueuelen 2000 up", device); err != nil {
		return err
	}
	return h.AddAddr(h.Addr)
}

func (h *Host) remove() {
	_ = h.tun.Close()
	_ = h.namespace.Close()
}

// namespacePath returns a path at which other processes can open the namespace.
func (h *Host) namespacePath() string {
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), h.namespace.Fd())
}

// runIP runs iproute2 commands in the namespace, one on each line.
func (h *Host) runIP(format string, args ...any) error {
	commands := fmt.Sprintf(format, args...)
	cmd := h.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(commands + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("run %q on %s (needs iproute2 and nsenter): %w: %s", commands, h.Name, err, out)
	}
	return nil
}

func (h *Host) runInNamespace(f func() error) error {
	if h == nil {
		return f()
	}
	return onOwnThread(func() error {
		if err := unix.Setns(int(h.namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return os.NewSyscallError("setns", err)
		}
		return f()
	})
}

// onOwnThread calls f on a thread that ends afterwards, so f may change the thread's namespace.
func onOwnThread(f func() error) error {
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() != unix.Getpid() {
			result <- f() // the thread stays locked, so it exits with the goroutine
			return
		}
		// The main thread must stay in its namespace, because it never exits and represents the process in /proc. Retry on another.
		defer runtime.UnlockOSThread()
		result <- onOwnThread(f)
	}()
	return <-result
}

func (h *Host) openTUN() error {
	req, err := unix.NewIfreq(device)
	if err != nil {
		return err
	}
	req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	h.tun = os.NewFile(uintptr(fd), h.Name)
	return err
}

// Command returns a command that runs in h's network namespace. If h is nil, the command runs in the test's own namespace.
func (h *Host) Command(name string, args ...string) *exec.Cmd {
	if h == nil {
		return exec.Command(name, args...)
	}
	enter := []string{"--net=" + h.namespacePath(), "--"}
	if h.Etc != "" {
		const bind = `for file in $(find "$0" -type f -printf '%P\n'); do mount --bind "$0/$file" "/etc/$file"; done; exec "$@"`
		enter = append(enter, "unshare", "--mount", "sh", "-ec", bind, h.Etc)
	}
	return exec.Command("nsenter", append(append(enter, name), args...)...)
}

// Dial connects from h to an IP address and port. If h is nil, Dial uses the test's own network namespace.
func (h *Host) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	if h != nil && h.Memory != nil {
		return h.dialInMemory(ctx, address)
	}
	err = h.runInNamespace(func() (err error) {
		conn, err = fakenet.Dialer(dialTimeout).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// Listen opens a TCP listener on h. If h is nil, Listen uses the test's own network namespace.
func (h *Host) Listen(address string) (ln net.Listener, err error) {
	err = h.runInNamespace(func() (err error) {
		ln, err = net.Listen("tcp", address)
		return err
	})
	return ln, err
}

// ListenPacket opens a UDP socket on h.
func (h *Host) ListenPacket(address string) (conn net.PacketConn, err error) {
	if h.Memory != nil {
		return h.Memory.ListenPacket(address)
	}
	err = h.runInNamespace(func() (err error) {
		conn, err = net.ListenPacket("udp4", address)
		return err
	})
	return conn, err
}

// SetSourceAddr makes the host use addr, which may lie outside 10.77.0.0/16, as its source address. It adds a return route
// on every other host.
func (h *Host) SetSourceAddr(addr netip.Addr) error {
	err := errors.Join(h.AddAddr(addr), h.runIP("%s src %s", route, addr))
	for _, other := range h.network.Hosts {
		if other != h {
			err = errors.Join(err, other.runIP("route replace %s dev %s congctl cubic", addr, device))
		}
	}
	return err
}

// AddUplink connects h to router with a veth pair and makes router the default gateway of h. It returns the addresses of
// both ends. Packets on this connection bypass the simulated faults.
func (h *Host) AddUplink(router *Host) (own, gateway netip.Addr, err error) {
	gateway = netip.AddrFrom4([4]byte{10, 78, h.Addr.As4()[3], 1})
	own = gateway.Next()
	return own, gateway, errors.Join(
		h.runIP("link add uplink up type veth peer name to-%s netns %s", h.Name, router.namespacePath()),
		router.runIP("link set to-%[1]s up\naddr add %[2]s/24 dev to-%[1]s", h.Name, gateway),
		h.runIP("addr add %s/24 dev uplink\nroute replace default via %s", own, gateway),
		router.runInNamespace(func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) }),
	)
}

// AddAddr assigns addr to the host, first removing the address from any other host.
func (h *Host) AddAddr(addr netip.Addr) error {
	if previous := h.network.hostAt(addr); previous != nil {
		if err := previous.removeAddr(addr); err != nil {
			return err
		}
	}
	err := h.runIP("addr add %s/16 dev %s noprefixroute\n%s", addr, device, route)
	h.network.routes.Store(addr, h)
	return err
}

// SetAddr replaces the host's address. Connections to the old address hang.
func (h *Host) SetAddr(addr netip.Addr) error {
	if h.Memory != nil {
		h.Addr = addr
		h.Memory.SetIP(addr)
		return nil
	}
	if err := h.removeAddr(h.Addr); err != nil {
		return err
	}
	h.Addr = addr
	return h.AddAddr(addr)
}

func (h *Host) removeAddr(addr netip.Addr) error {
	h.network.routes.Delete(addr)
	return h.runIP("addr del %s/16 dev %s", addr, device)
}
