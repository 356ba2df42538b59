package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster/trust"
)

// The first node creates a key file and sends it to the invited node. The invite must work only once and stay out of the
// logs.
func TestNodesWithoutKeyFilesFormAClusterByInvites(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	serve := func(name string, more ...string) []string {
		return append([]string{"serve", "--tls", "off", "--node-id", name, "--data-dir", filepath.Join(dir, name)}, more...)
	}
	first := startNode(t, serve("n1")...)
	text := strings.TrimSpace(first.mustRun(t, "", "invite", "--ttl", "5m"))
	second := startNode(t, serve("n2", "--join", text)...)
	if list := second.mustRun(t, "", "members"); !strings.Contains(list, "n1") || !strings.Contains(list, "n2") {
		t.Errorf("members:\n%s", list)
	}
	third := newTestCLI("", "TRUNKLINE_JOIN", text)
	args := withFreePorts(serve("n3")...)
	if status := runCLI(t, third, args...); status != exitFailed || !strings.Contains(third.err.String(), `node "n2" has already used it`) {
		t.Errorf("status %d: %s", status, third.err.String())
	}
	for _, output := range []string{first.err.String(), second.err.String(), third.err.String(), third.out.String()} {
		if strings.Contains(output, text[len(text)-20:]) {
			t.Error("the output of a node has the invite")
		}
	}
	term := newTestCLI("", "TRUNKLINE_ADMIN", first.adminURL())
	if status := runCLI(t, term, "invite", "--ttl", "8d"); status != exitFailed || !strings.Contains(term.err.String(), "1 minute to 7 days") {
		t.Errorf("status %d: %s", status, term.err.String())
	}
}

func TestBadInvitesAreRejectedBeforeTheNodeStarts(t *testing.T) {
	t.Parallel()
	invite := trust.Invite{Cluster: "shop", Secret: trust.NewSecret(), Addrs: []string{"10.0.0.1:7947"}}
	text := invite.Reveal()
	for args, wantErr := range map[string]string{
		"--join " + text[:len(text)-7]:         "incomplete",
		"--join " + text + "," + text:          "two invites",
		"--key-file x --join " + text:          "mutually exclusive",
		"--join a:7946," + text:                "use the --node-addr port",
		"--join trunkline-invite-,10.0.0.1:80": "incomplete",
	} {
		term := newTestCLI("")
		status := runCLI(t, term, append([]string{"serve"}, strings.Fields(args)...)...)
		if got := term.err.String(); status != exitUsage || !strings.Contains(got, wantErr) || strings.Contains(got, text[:40]) {
			t.Errorf("%s: status %d: %s", wantErr, status, got)
		}
	}
}

func TestInviteWithQuotesOrSpacesIsNotPrinted(t *testing.T) {
	t.Parallel()
	invite := trust.Invite{Cluster: "shop", Secret: trust.NewSecret(), Addrs: []string{"10.0.0.1:7947"}}
	text := invite.Reveal()
	for _, join := range []string{`"` + text + `"`, "'" + text, "10.0.0.1 " + text} {
		term := newTestCLI("")
		status := runCLI(t, term, "serve", "--join", join)
		if got := term.err.String(); status != exitUsage || !strings.Contains(got, "without quotes") || strings.Contains(got, text[:24]) {
			t.Errorf("status %d: %s", status, got)
		}
	}
}
