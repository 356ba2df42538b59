package deploy

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/trunkline-edge/trunkline/admin"
)

// lockWait is how many seconds a deploy waits for another one, or for the last step of an interrupted one.
const lockWait = 180

// host is one server of the file, with its session and the state in which the deploy found it.
type host struct {
	hostLine // with a valid address
	*shell
	abort context.CancelFunc // ends a session that dial has opened

	nodeID       string
	architecture string
	interfaces   []netip.Addr
	local        netip.Addr // the interface that has the address, or to which a NAT forwards it
	listeners    []listener
	hasPackage   bool
	config       nodeConfig
	keyDigest    string     // of its cluster key file
	isMember     bool       // its node belongs to a cluster
	status       nodeStatus // zero unless its node is running

	env      envFile
	live     string    // the release whose web client it serves
	serial   int       // how many releases the fleet had published when it published live
	rollback string    // the target of a rollback that has not finished
	releases []release // as of the last inspect, without those that this deploy has installed since

	database    databaseState
	backups     backupState
	isRestoring bool
}

// nodeStatus is the output of 'trunkline status --json'.
type nodeStatus struct {
	admin.Status
	Cluster admin.ClusterStatus `json:"cluster"`
}

// listener is a socket on which some program of a host listens.
type listener struct {
	protocol, program string
	address           netip.Addr // invalid for all interfaces
	port              int
}

// release is a directory in a host's /opt/game/releases. Names are times, so they sort by age.
type release struct {
	name, digest                     string
	isPending, isReverted, isRunning bool
}

func (h *host) String() string { return h.name }

func (h *host) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s (line %d): %w", h, h.line, err)
}

// call is like run for a step without a result, and names the host in an error.
func (h *host) call(words ...string) error {
	_, err := h.run(words...)
	return h.wrap(err)
}

// query runs a command of trunkline, and decodes its JSON output.
func (h *host) query(result any, words ...string) error {
	out, err := h.run(slices.Concat([]string{"trunkline"}, words, []string{"--json"})...)
	if err == nil {
		err = json.Unmarshal([]byte(out), result)
	}
	return h.wrap(err)
}

func (h *host) sshArguments() []string {
	arguments := []string{"-o", "ConnectTimeout=15", "-o", "ServerAliveInterval=10", "-o", "ServerAliveCountMax=3"}
	if h.port != "" {
		arguments = append(arguments, "-p", h.port)
	}
	return append(arguments, h.destination())
}

// ssh returns a command that runs a program on the host as root. It has no terminal unless the options have -t.
func (h *host) ssh(ctx context.Context, options []string, words ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "ssh", slices.Concat([]string{"-T"}, options, h.sshArguments(), []string{asRoot(words...)})...)
}

// resolve sets the address, unless the file has it, to the one that ssh would dial.
func (h *host) resolve(ctx context.Context) error {
	if h.address.IsValid() {
		return nil
	}
	settings, err := exec.CommandContext(ctx, "ssh", append([]string{"-G"}, h.sshArguments()...)...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return fmt.Errorf("ssh: %s", strings.TrimSpace(string(exit.Stderr)))
	} else if err != nil {
		return fmt.Errorf("%w; install OpenSSH", err)
	}
	name := h.name
	if found := regexp.MustCompile(`(?m)^hostname (\S+)`).FindSubmatch(settings); found != nil {
		name = string(found[1])
	}

	addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", name)
	if err != nil {
		addresses, err = net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	}
	if err != nil {
		return fmt.Errorf("%w; correct the name, or add 'address: IP' to the line", err)
	}
	h.address = addresses[0].Unmap()
	if len(addresses) > 1 || !isReachable(h.address) {
		return fmt.Errorf("%s does not resolve to one address that players can reach; use the host's IP address, or add 'address: IP'", name)
	}
	return nil
}

// connect opens the session, and takes the host's lock.
func (h *host) connect(ctx context.Context, a access, say progress) (err error) {
	h.shell, err = openShell(ctx, h.ssh(ctx, nil, "bash", "-s"))
	if err != nil {
		return err
	}
	if _, err = h.run("lock", "0"); err == nil || a != allHosts || errors.Is(err, errDisconnected) {
		return err
	}
	say("%s: waiting for another deploy to finish", h)
	_, err = h.run("lock", strconv.Itoa(lockWait))
	return err
}

func (h *host) inspect() error {
	out, err := h.run("inspect", h.address.String())
	if err != nil {
		return h.wrap(err)
	}
	return h.wrap(h.learn(parseFacts(out)))
}

// parseFacts parses the lines that the function 'fact' prints.
func parseFacts(out string) map[string]string {
	facts := map[string]string{}
	for line := range strings.Lines(out) {
		name, encoded, _ := strings.Cut(strings.TrimSpace(line), " ")
		text, _ := base64.StdEncoding.DecodeString(encoded)
		facts[name] = string(text)
	}
	return facts
}

func (h *host) learn(facts map[string]string) (err error) {
	word := func(name string) string { return strings.TrimSpace(facts[name]) }
	h.interfaces, h.releases = nil, nil
	h.architecture = word("architecture")
	h.hasPackage = word("package") == "installed"
	h.listeners = parseListeners(facts["listeners"])
	for text := range strings.FieldsSeq(facts["addresses"]) {
		if address, err := netip.ParseAddr(text); err == nil {
			h.interfaces = append(h.interfaces, address)
		}
	}
	h.local = h.address
	if source := regexp.MustCompile(` src (\S+)`).FindStringSubmatch(facts["route"]); source != nil && !slices.Contains(h.interfaces, h.address) {
		h.local, _ = netip.ParseAddr(source[1])
	}

	if h.config, err = parseNodeConfig(facts["config"]); err != nil {
		return err
	}
	_ = json.Unmarshal([]byte(facts["status"]), &h.status) // empty unless the node is running
	h.isMember = word("key") != "" || h.status.Cluster.Cluster != "" || h.config.isExternal()
	h.nodeID = cmp.Or(h.status.NodeID, h.config.text("node-id"), h.nodeID)
	if h.isMember && h.nodeID == "" {
		h.nodeID = strings.ToLower(word("hostname"))
	}

	h.keyDigest, _, _ = strings.Cut(facts["key"], " ")
	h.backups, h.isRestoring = parseBackupState(facts), word("restore") != ""
	h.database = parseDatabaseState(facts)
	h.env = envFile(facts["variables"])
	h.rollback = word("rollback")
	h.serial, _ = strconv.Atoi(word("serial"))
	if page := word("page"); strings.HasPrefix(page, "releases/") {
		h.live = path.Base(path.Dir(page))
	}
	for line := range strings.Lines(facts["releases"]) {
		if f := strings.Fields(line); len(f) == 4 {
			h.releases = append(h.releases, release{f[0], f[1], f[2] == "pending", f[2] == "reverted", strings.HasPrefix(f[3], "activ")})
		}
	}
	return nil
}

// parseListeners parses the output of 'ss -Hlntup'.
func parseListeners(text string) (listeners []listener) {
	pattern := regexp.MustCompile(`(?m)^(tcp|udp) +\S+ +\d+ +\d+ +\[?([^\s\]%]+)\S*:(\d+) +\S+ *(?:users:\(\("([^"]+))?`)
	for _, found := range pattern.FindAllStringSubmatch(text, -1) {
		l := listener{protocol: found[1], program: cmp.Or(found[4], "another program")}
		l.port, _ = strconv.Atoi(found[3])
		if address, err := netip.ParseAddr(found[2]); err == nil && !address.IsUnspecified() {
			l.address = address.Unmap()
		}
		listeners = append(listeners, l)
	}
	return listeners
}

func (h *host) find(name string) (r release, found bool) {
	i := slices.IndexFunc(h.releases, func(r release) bool { return r.name == name })
	if i < 0 {
		return r, false
	}
	return h.releases[i], true
}

// canReach fails unless a TCP port of another machine responds in one of the given ways.
func (h *host) canReach(name, port string, accepted ...string) error {
	out, err := h.run("try_port", name, port)
	if err == nil && !slices.Contains(accepted, strings.TrimSpace(out)) {
		err = fmt.Errorf("cannot reach %s; check the address and the firewall", net.JoinHostPort(name, port))
	}
	return h.wrap(err)
}
