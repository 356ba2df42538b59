package faultnet

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Host is a simulated machine on a Network. Each host has its own network namespace.
type Host struct {
	Name, Region string
	Addr         netip.Addr

	t         testing.TB
	network   *Network
	namespace string
	tun       *os.File
}

const device = "tun0"

var lastNamespace atomic.Uint32

func (h *Host) create() {
	h.namespace = fmt.Sprintf("trunkline-%d-%d", os.Getpid(), lastNamespace.Add(1))
	h.remove() // a killed test with the same process ID may have left this namespace behind
	if out, err := exec.Command("ip", "netns", "add", h.namespace).CombinedOutput(); err != nil {
		testenv.SkipOrFail(h.t, "create network namespace (needs root and iproute2): %v: %s", err, out)
	}
	h.t.Cleanup(h.remove)
	if err := h.runInNamespace(h.openTUN); err != nil {
		testenv.SkipOrFail(h.t, "open /dev/net/tun: %v", err)
	}
	h.runIP("link set lo up")
	h.runIP("link set %s mtu 1500 txqueuelen 2000 up", device)
	h.AddAddr(h.Addr)
}

func (h *Host) remove() {
	_ = h.tun.Close()
	_ = exec.Command("ip", "netns", "del", h.namespace).Run()
}

// runIP runs an iproute2 command in the namespace.
func (h *Host) runIP(format string, args ...any) {
	h.t.Helper()
	cmd := exec.Command("ip", strings.Fields("-n "+h.namespace+" "+fmt.Sprintf(format, args...))...)
	if out, err := cmd.CombinedOutput(); err != nil {
		h.t.Fatalf("%s: %v: %s", cmd, err, out)
	}
}

func (h *Host) runInNamespace(f func() error) error {
	if h == nil {
		return f()
	}
	ch := make(chan error, 1)
	var enter func()
	enter = func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with the goroutine
		if unix.Gettid() == unix.Getpid() {
			// The main thread must stay in its namespace, because it never exits and represents the process in /proc. Retry
			// on another thread.
			defer runtime.UnlockOSThread()
			entered := make(chan struct{})
			go func() { defer close(entered); enter() }()
			<-entered
			return
		}
		ns, err := os.Open("/run/netns/" + h.namespace)
		if err != nil {
			ch <- err
			return
		}
		defer ns.Close()
		if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
			ch <- os.NewSyscallError("setns", err)
			return
		}
		ch <- f()
	}
	go enter()
	return <-ch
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
	h.tun = os.NewFile(uintptr(fd), h.namespace)
	return err
}

// Command returns a command that runs in h's network namespace. If h is nil, the command runs in the test's own namespace.
func (h *Host) Command(name string, args ...string) *exec.Cmd {
	if h == nil {
		return exec.Command(name, args...)
	}
	return exec.Command("ip", append([]string{"netns", "exec", h.namespace, name}, args...)...)
}

// Dial connects from h to an IP address and port. If h is nil, Dial uses the test's own network namespace.
func (h *Host) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = h.runInNamespace(func() (err error) {
		conn, err = (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, network, address)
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

// SetSourceAddr makes the host use addr, which may lie outside 10.77.0.0/16, as its source address. It adds a return route
// on every other host.
func (h *Host) SetSourceAddr(addr netip.Addr) {
	h.AddAddr(addr)
	h.runIP("route replace 10.77.0.0/16 src %s dev %s", addr, device)
	for _, other := range h.network.Hosts {
		if other != h {
			other.runIP("route replace %s dev %s", addr, device)
		}
	}
}

// AddUplink connects h to router with a veth pair and makes router the default gateway of h. It returns the addresses of
// both ends. Packets on this connection bypass the simulated faults.
func (h *Host) AddUplink(router *Host) (own, gateway netip.Addr) {
	gateway = netip.AddrFrom4([4]byte{10, 78, h.Addr.As4()[3], 1})
	own = gateway.Next()
	h.runIP("link add uplink up type veth peer name to-%s netns %s", h.Name, router.namespace)
	router.runIP("link set to-%s up", h.Name)
	router.runIP("addr add %s/24 dev to-%s", gateway, h.Name)
	h.runIP("addr add %s/24 dev uplink", own)
	h.runIP("route replace default via %s", gateway)
	if err := router.runInNamespace(func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) }); err != nil {
		h.t.Fatal(err)
	}
	return own, gateway
}

// AddAddr assigns addr to the host, first removing the address from any other host.
func (h *Host) AddAddr(addr netip.Addr) {
	if previous := h.network.hostAt(addr); previous != nil {
		previous.removeAddr(addr)
	}
	h.runIP("addr add %s/16 dev %s", addr, device)
	h.network.routes.Store(addr, h)
}

// SetAddr replaces the host's address. Connections to the old address hang.
func (h *Host) SetAddr(addr netip.Addr) {
	h.removeAddr(h.Addr)
	h.Addr = addr
	h.AddAddr(addr)
}

func (h *Host) removeAddr(addr netip.Addr) {
	h.network.routes.Delete(addr)
	h.runIP("addr del %s/16 dev %s", addr, device)
}
