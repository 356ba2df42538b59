//go:build nightly

package terraform

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// serveParentZone answers the query for the zone's name servers with a record, or refuses it if the record is "". It returns the port.
func serveParentZone(t *testing.T, record string) int {
	socket := testnet.ListenUDP(t)
	server := &dns.Server{PacketConn: socket, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		if query.Question[0].Name != zone+"." {
			own, _ := dns.NewRR("example.com. NS 127.0.0.1")
			reply.Answer = []dns.RR{own}
		} else if rr, _ := dns.NewRR(record); rr != nil {
			reply.Ns = []dns.RR{rr}
		} else {
			reply.Rcode = dns.RcodeRefused
		}
		_ = w.WriteMsg(reply)
	})}
	go func() { _ = server.ActivateAndServe() }() // ends with the socket
	return socket.LocalAddr().(*net.UDPAddr).Port
}

func TestInitStartsNoNodeBeforeTheZoneIsDelegated(t *testing.T) {
	testenv.NeedTools(t, "dig", "jq")
	dig, _ := exec.LookPath("dig")
	const soa = "example.com. SOA ns.example.com. ops.example.com. 1 1 1 1 1"
	for name, c := range map[string]struct {
		record, variable string
		starts           bool
	}{
		"missing":               {record: soa},
		"caught by a wildcard":  {record: zone + ". CNAME www.example.com."},
		"delegated":             {record: zone + ". NS gra-1." + zone + ".", starts: true},
		"the server refuses":    {starts: true},
		"the operator knows it": {record: soa, variable: "DELEGATED=yes", starts: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for file, text := range map[string]string{
				"cluster.key": "trunkline-key 1",
				"dig":         fmt.Sprintf("#!/bin/bash\nexec %s -p %d @127.0.0.1 $(sed 's/@[^ ]*//' <<<\"$*\")", dig, serveParentZone(t, c.record)),
				"tofu":        "#!/bin/sh\ncase $3 in machines) echo '{\"gra-1\": {}}' ;; *) echo '" + zone + ". 3600 IN NS gra-1." + zone + ".' ;; esac",
				// The machine is installed and has no node yet. Its start fails, which ends the script.
				"ssh": "#!/bin/sh\ngrep -q trunkline-setup",
			} {
				harness.Check(t, os.WriteFile(filepath.Join(dir, file), []byte(text+"\n"), 0o700))
			}

			cmd := exec.Command("../../deploy/terraform/nodes.sh", "init", filepath.Join(dir, "cluster.key"))
			cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "WAIT=0", c.variable)
			out, _ := cmd.CombinedOutput()
			want := "does not delegate " + zone + " yet\nnodes.sh: no node was started"
			if c.starts {
				want = "gra-1 does not start"
			}
			if !strings.Contains(string(out), want) {
				t.Errorf("got no %q in:\n%s", want, out)
			}
		})
	}
}
