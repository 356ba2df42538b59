package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
)

// isolatedVariable names the environment variable that tells this program that it already runs in its own network namespace.
const isolatedVariable = "BENCH_ISOLATED"

// enterNetworkNamespace replaces this process with a copy in a new network namespace. In that copy, it enables the loopback interface and
// returns. The interface's counters then show only the benchmark's traffic. With mapRoot, the copy runs as root in a user namespace,
// which has no other user.
func enterNetworkNamespace(ctx context.Context, mapRoot bool) error {
	if runtime.GOOS != "linux" {
		return errors.New("this benchmark needs the network namespaces of Linux")
	}

	if os.Getenv(isolatedVariable) != "" {
		if out, err := exec.CommandContext(ctx, "ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
			return fmt.Errorf("enable the loopback interface with ip of iproute2: %w: %s", err, out)
		}
		return nil
	}

	self, err := os.Executable()
	if err != nil {
		return err
	}
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return fmt.Errorf("create a network namespace: %w; install util-linux", err)
	}

	args := []string{unshare, "--net"}
	if mapRoot {
		args = append(args, "--map-root-user")
	}
	args = append(append(args, self), os.Args[1:]...)
	return syscall.Exec(unshare, args, append(os.Environ(), isolatedVariable+"=1"))
}

// loopbackBytes returns the total size of the IP packets that have crossed the loopback interface of this network namespace.
func loopbackBytes() (float64, error) {
	text, err := os.ReadFile("/proc/net/dev")
	return numberAfter(text, " lo:"), err
}

// tcpHeaderBytes is the size of the IPv4 and TCP headers, with timestamps.
const tcpHeaderBytes = 52

// tcpBytes returns the bytes, with headers, that the open TCP connections have sent. external covers the connections of clients and
// backends in both directions, and toNodes covers what the process pid has sent to other nodes.
func tcpBytes(ctx context.Context, pid int) (external, toNodes float64, err error) {
	out, err := exec.CommandContext(ctx, "ss", "--tcp", "--numeric", "--info", "--processes", "--no-header", "--oneline").Output()
	if err != nil {
		return 0, 0, fmt.Errorf("list sockets with ss of iproute2: %w", err)
	}

	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		text := []byte(strings.ReplaceAll(line, ",", " "))
		uses := func(port string) bool {
			return len(fields) > 4 && (strings.HasSuffix(fields[3], port) || strings.HasSuffix(fields[4], port))
		}
		sent := numberAfter(text, " bytes_sent:") + tcpHeaderBytes*numberAfter(text, " segs_out:")
		if uses(clientPort) || uses(tunnelPort) {
			external += sent
		} else if uses(nodePort) && int(numberAfter(text, " pid=")) == pid {
			toNodes += sent
		}
	}
	return external, toNodes, nil
}
