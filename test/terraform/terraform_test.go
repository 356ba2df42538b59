//go:build nightly

package terraform

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestModules(t *testing.T) {
	for _, module := range []string{"node", "hetzner", "aws"} {
		t.Log(newOperator(t, "modules/"+module).run(t, "tofu", "test"))
	}
	for _, name := range []string{"three-regions", "aws", "gcp", "azure"} {
		example := newOperator(t, "examples/"+name)
		example.run(t, "tofu", "validate")
		example.run(t, "tofu", "fmt", "-check", "-recursive", "../..")
	}
}

type deployment struct {
	*operator
	cloud       *cloud
	app         admin.CreatedApp
	firstClient *harness.Client // stays connected through all steps
}

// Rule membership.9: Terraform's state and user data contain neither the cluster's key nor an invite. Changed settings replace
// no machine. `nodes.sh` keeps a majority when it removes voters, and continues an apply that a failed region has interrupted.
//
// The steps follow deploy/terraform/README.md, and each builds on the previous one.
func TestThreeRegionsFromApplyToDestroy(t *testing.T) {
	d := &deployment{operator: newOperator(t, "examples/three-regions"), cloud: newCloud(t)}
	d.env = append(d.env, "MACHINES="+d.cloud.sshDir)
	d.vars = object{
		"package": debianPackage(t), "zone": zone, "email": "ops@example.com", "ssh_key": "ssh-ed25519 AAAA", "operators": []string{gateway + "/32"},
	}
	d.create(t)
	d.startApp(t)
	for _, step := range []struct {
		name  string
		run   func(*testing.T)
		nodes int
	}{
		{"the nodes serve the delegation", d.checkDelegation, 5},
		{"changed variables replace no machine", d.changeVariables, 5},
		{"a wrong package stops the replacement", d.deployWrongPackage, 5},
		{"replace the first node and the leader", d.replaceTwoNodes, 5},
		{"replace a dead machine", d.replaceDeadNode, 5},
		{"add two while a region fails", d.addTwoNodes, 7},
		{"remove three voters at once", d.removeThreeVoters, 4},
		{"a region is lost permanently", d.abandonRegion, 3},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.run(t); d.checkHealthy(t, step.nodes) }) {
			return
		}
	}
	d.run(t, "tofu", "destroy", "-auto-approve", "-parallelism=100")
	d.cloud.withLock(func() {
		for key := range d.cloud.objects {
			if !strings.HasPrefix(key, "SGP1/") {
				t.Errorf("%s exists after destroy", key)
			}
		}
	})
}

func (d *deployment) create(t *testing.T) {
	binary := harness.Binary(t)
	d.run(t, "tofu", "apply", "-auto-approve")
	d.run(t, binary, "keygen", "shop", "-o", "cluster.key")
	key, err := os.ReadFile(filepath.Join(d.dir, "cluster.key"))
	harness.Check(t, err)
	secrets = append(secrets, slices.MaxFunc(strings.Fields(string(key)), func(a, b string) int { return len(a) - len(b) }))
	d.expectFailure(t, "is not a key file", nodesSh, "init", "main.tf")
	if out := d.run(t, nodesSh, "init", "cluster.key"); !strings.Contains(out, "multi-region") {
		t.Errorf("init prints no status with the profile multi-region:\n%s", out)
	}
	d.expectFailure(t, "exists already", nodesSh, "init", "cluster.key")
	harness.Check(t, os.Remove(filepath.Join(d.dir, "cluster.key"))) // later nodes must be able to join with invites alone
}

func (d *deployment) nodeNames() []string { return slices.Sorted(maps.Keys(d.cloud.runningMachines())) }

func (d *deployment) status(t *testing.T) admin.ClusterStatus {
	out, err := d.cloud.runningMachines()[d.nodeNames()[0]].run("trunkline", "status", "--json")
	harness.Check(t, err)
	var status struct{ Cluster admin.ClusterStatus }
	harness.Check(t, json.Unmarshal(out, &status))
	return status.Cluster
}

// checkHealthy checks that all machines form one cluster and that rooms are reachable. It also scans the user data and
// Terraform state for secrets.
func (d *deployment) checkHealthy(t *testing.T, nodes int) {
	harness.Retry(t, stepTimeout, func() error {
		s := d.status(t)
		unwell := slices.ContainsFunc(s.Nodes, func(n admin.NodeStatus) bool { return !n.LeaseHeld || n.Leader != s.Leader })
		if unwell || len(s.Nodes) != nodes || len(d.nodeNames()) != nodes || len(s.Voters) != min(5, (nodes-1)|1) || len(s.Unreachable) > 0 {
			return fmt.Errorf("want %d healthy nodes on %s: %+v", nodes, d.nodeNames(), s)
		}
		return nil
	})
	d.checkRoomsReachable(t, d.nodeNames()...)
	state, err := os.ReadFile(filepath.Join(d.dir, "terraform.tfstate"))
	harness.Check(t, err)
	d.cloud.withLock(func() {
		if hasSecret(string(state)) || slices.ContainsFunc(d.cloud.userData, hasSecret) {
			t.Error("a secret is in the state or in user data")
		}
	})
}

// checkRoomsReachable checks that d.firstClient still receives echoes. It then joins an existing room and a new room through
// each node. Creating the new room proves that the cluster has a quorum.
func (d *deployment) checkRoomsReachable(t *testing.T, nodes ...string) {
	checkEcho(t, d.firstClient)
	for _, name := range nodes {
		addr := d.cloud.runningMachines()[name].addr
		old, fresh := connect(t, d.app, "lobby", "wss://"+addr), connect(t, d.app, rand.Text(), "quic://"+addr+":443")
		checkEcho(t, old)
		checkEcho(t, fresh)
	}
}

// verifyDelegation checks that the name server at addr serves exactly the records in the Terraform output "delegation".
func verifyDelegation(addr, delegation string) error {
	answer, _, err := (&dns.Client{Net: "tcp"}).Exchange(new(dns.Msg).SetQuestion(zone+".", dns.TypeNS), addr+":53")
	if err != nil {
		return err
	}
	var want []dns.RR
	for line := range strings.Lines(delegation) {
		record, err := dns.NewRR(line)
		if err != nil {
			return err
		}
		want = append(want, record)
	}
	if got := append(answer.Answer, answer.Extra...); len(want) == 0 || len(got) != len(want) || len(dns.Dedup(append(got, want...), nil)) != len(want) {
		return fmt.Errorf("%s serves\n%s\nand the delegation is\n%s", addr, answer, delegation)
	}
	return nil
}

func (d *deployment) checkDelegation(t *testing.T) {
	var addresses map[string]string
	harness.Check(t, json.Unmarshal([]byte(d.run(t, "tofu", "output", "-json", "addresses")), &addresses))
	delegation := d.run(t, "tofu", "output", "-raw", "delegation")
	for _, name := range d.nodeNames() {
		harness.Retry(t, stepTimeout, func() error { return verifyDelegation(addresses[name], delegation) })
	}
}

func (d *deployment) changeVariables(t *testing.T) {
	before := d.cloud.runningMachines()
	d.setNodes(d.nodeNames()...)["gra-1"]["location"] = "SGP1"
	d.expectFailure(t, "gra-1 cannot move", "tofu", "plan")
	d.setNodes(d.nodeNames()...)["gra-1"]["size"] = "b3-16"
	d.vars["email"], d.vars["ssh_key"] = "new@example.com", "ssh-ed25519 BBBB"
	d.vars["anycast"] = object{
		"address": "203.0.113.53", "prefix": "203.0.113.0/24", "asn": 64501, "routers": object{"bhs-1": object{"address": gateway, "asn": 64500}},
	}
	d.expectFailure(t, "other changes", nodesSh, "replace", "--all")
	d.run(t, "tofu", "apply", "-auto-approve")
	d.checkReplaced(t, before)
}

// checkReplaced checks that exactly the named nodes have new machines, and that every node has kept its address.
func (d *deployment) checkReplaced(t *testing.T, before map[string]*machine, names ...string) {
	t.Helper()
	for name, m := range d.cloud.runningMachines() {
		if isNew := m != before[name]; isNew != slices.Contains(names, name) || m.addr != before[name].addr {
			t.Fatalf("%s: new machine: %t, address %s after %s; want new machines for %s", name, isNew, m.addr, before[name].addr, names)
		}
	}
}

func (d *deployment) deployWrongPackage(t *testing.T) {
	before, leader := d.cloud.runningMachines(), d.status(t).Leader
	first := slices.DeleteFunc(d.nodeNames(), func(name string) bool { return name == leader })[0]
	d.vars["package"].(object)["sha256"] = strings.Repeat("0", 64)
	d.expectFailure(t, "run 'nodes.sh replace "+first+"'", nodesSh, "replace", "--all")
	d.expectFailure(t, first+" is not in the cluster", nodesSh, "replace", leader)
	d.checkReplaced(t, before, first)
	d.vars["package"] = debianPackage(t)
	d.run(t, nodesSh, "replace", first)
}

// replaceTwoNodes replaces the leader and one other node, always including bhs-1. The new machine of bhs-1 gets the settings
// from changeVariables, so it must announce the anycast address.
func (d *deployment) replaceTwoNodes(t *testing.T) {
	harness.Start(t, "bird", exec.Command("bird", "-f", "-c", "testdata/router.conf", "-s", filepath.Join(harness.WorkDir, "bird.ctl")), nil)
	before, leader, other := d.cloud.runningMachines(), d.status(t).Leader, "bhs-1"
	if leader == other {
		other = "gra-1"
	}
	out := d.run(t, nodesSh, "replace", leader, other)
	if strings.Index(out, "replacing "+leader) < strings.Index(out, "replacing "+other) {
		t.Errorf("the leader %s was not the last:\n%s", leader, out)
	}
	d.checkReplaced(t, before, leader, other)
	delegation := d.run(t, "tofu", "output", "-raw", "delegation")
	harness.Retry(t, stepTimeout, func() error { return verifyDelegation("203.0.113.53", delegation) })
}

func (d *deployment) replaceDeadNode(t *testing.T) {
	before := d.cloud.runningMachines()
	d.cloud.setSSHReachable(before["gra-1"], false)
	_, err := before["gra-1"].run("ip", "link", "set", "eth0", "down")
	harness.Check(t, err)
	d.expectFailure(t, "the cluster is not healthy", "env", "WAIT=1", nodesSh, "replace", "sgp-1")
	d.run(t, nodesSh, "replace", "gra-1")
	d.checkReplaced(t, before, "gra-1")
	if state := d.run(t, "tofu", "show"); !strings.Contains(state, "b3-16") {
		t.Error("the new machine of gra-1 has the old size")
	}
}

// addTwoNodes grows the cluster while a region with two of the five voters fails.
func (d *deployment) addTwoNodes(t *testing.T) {
	d.cloud.withLock(func() { d.cloud.failNext = "GRA11" })
	delete(d.vars, "anycast")
	d.setNodes(append(d.nodeNames(), "bhs-3", "gra-3")...)
	d.expectFailure(t, "Run 'nodes.sh apply' to continue", nodesSh, "apply", "--yes")
	d.checkRoomsReachable(t, "bhs-1", "bhs-2", "sgp-1")
	d.expectFailure(t, "the plan has failed", nodesSh, "replace", "sgp-1")
	d.cloud.withLock(func() { d.cloud.setDown("GRA11", false) })
	d.run(t, nodesSh, "apply", "--yes")
}

// removeThreeVoters shrinks the cluster with nodes.sh. A plain `tofu apply` would destroy three of five voters at once and
// lose the quorum.
func (d *deployment) removeThreeVoters(t *testing.T) {
	voters := slices.Sorted(slices.Values(d.status(t).Voters))
	// Keep sgp-1, which sorts last, for abandonRegion. Also keep the first voter, because the backend and d.firstClient know
	// only the initial nodes.
	going := voters[1:4]
	d.setNodes(slices.DeleteFunc(d.nodeNames(), func(name string) bool { return slices.Contains(going, name) })...)
	want := "DELETES the machines of: " + strings.Join(going, " ") + "\nnodes.sh: nothing was done"
	if out, err := d.tryRun(t, nodesSh, "apply"); err == nil || !strings.Contains(out, want) || strings.Contains(out, "tofu apply") {
		t.Fatalf("apply without a yes: %v, want a failure with %q and no advice to run tofu\n%s", err, want, out)
	}
	// The machine of bhs-1 dates from the anycast settings, which list bhs-1 and gra-1 as name servers.
	stale := slices.Contains(going, "gra-1") && !slices.Contains(going, "bhs-1")
	if out := d.run(t, nodesSh, "apply", "--yes"); strings.Contains(out, "still name gra-1 as a name server") != stale {
		t.Errorf("%s have left; want a warning about the name server gra-1: %t\n%s", going, stale, out)
	}
}

func (d *deployment) abandonRegion(t *testing.T) {
	d.cloud.withLock(func() {
		d.cloud.setDown("SGP1", true)
		d.cloud.remove("servers", object{"name": "sgp-1"})
	})
	d.setNodes(d.nodeNames()...)
	d.run(t, "sh", "-c", `tofu state list | grep -E '\["(SGP1|sgp-)' | tr '\n' '\0' | xargs -0 tofu state rm`)
	d.checkRoomsReachable(t, d.nodeNames()...)
	d.run(t, nodesSh, "apply", "--yes")
	d.run(t, nodesSh, "ssh", d.nodeNames()[0], "trunkline", "force-remove", "--yes", "sgp-1")
}

// After an operator's IP address changes, the firewall blocks their SSH connections. Without SSH access, nodes.sh must still
// apply firewall changes, but must refuse to delete machines.
func TestApplyChangesTheFirewallWithoutSSH(t *testing.T) {
	o := newOperator(t, "examples")
	harness.Check(t, os.WriteFile(filepath.Join(o.dir, "main.tf"), []byte(`
		variable "operators" { default = "old" }
		variable "nodes" { default = ["a", "b"] }
		resource "terraform_data" "firewall" { input = var.operators }
		resource "terraform_data" "trunkline" { for_each = toset(var.nodes) }
		output "operators" { value = terraform_data.firewall.output }
		output "machines" { value = { for name, m in terraform_data.trunkline : name => { id = m.id, address = name, user = "debian" } } }
	`), 0o600))
	o.run(t, "tofu", "apply", "-auto-approve")
	for _, o.vars = range []object{{"operators": "new"}, {"operators": "newer", "nodes": []string{"a"}}} {
		o.expectFailure(t, "no remaining node is ready", "../nodes.sh", "apply", "--yes")
		if got := o.run(t, "tofu", "output", "-raw", "operators"); got != "new" {
			t.Fatalf("with %v the firewall allows %q", o.vars, got)
		}
	}
}
