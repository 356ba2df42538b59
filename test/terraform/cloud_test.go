//go:build nightly

package terraform

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

type object = map[string]any

var locations = []string{"BHS5", "GRA11", "SGP1"}

// subnet returns the first three octets of a location's addresses.
func subnet(location string) string {
	return fmt.Sprintf("198.19.%d", slices.Index(locations, location))
}

// cloud is a fake OpenStack with just enough of the API for the Terraform module. It simulates security groups with routing
// rules.
type cloud struct {
	t      *testing.T
	sshDir string // directory with one file for each machine that testdata/ssh can reach

	mu       sync.Mutex
	count    int
	ports    int
	objects  map[string]object   // keyed by "location/kind/id"
	machines map[string]*machine // keyed by machine name
	userData []string            // user data of all machines so far
	failNext string              // location that goes down when it is next asked to create a machine
	down     string
}

func newCloud(t *testing.T) *cloud {
	if addrs, _ := net.InterfaceAddrs(); len(addrs) > 0 {
		t.Fatal("this test changes routes, so it needs an empty network namespace: run `make terraform-test`")
	}
	c := &cloud{
		t: t, sshDir: t.TempDir(),
		objects: map[string]object{}, machines: map[string]*machine{},
	}
	c.runIP("link set lo up\naddress add %s dev lo", gateway)
	for _, protocol := range []string{"tcp", "udp"} { // ephemeral ports stay open for replies
		c.runIP("rule add pref 30000 to 198.19.0.0/16 ipproto %s dport 1-32767 blackhole", protocol)
	}
	harness.Check(t, os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0))
	mux := http.NewServeMux()
	mux.Handle("/dist/", http.StripPrefix("/dist", http.FileServer(http.Dir(os.Getenv("TRUNKLINE_DIST")))))
	mux.HandleFunc("/old.deb", func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, os.Getenv("TRUNKLINE_OLD_PACKAGE")) })
	mux.HandleFunc("/v3/auth/tokens", login)
	mux.Handle("/api/{location}/{version}/{path...}", c)
	listener, err := net.Listen("tcp", gateway+":80")
	harness.Check(t, err)
	server := &http.Server{Handler: mux}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() {
		_ = server.Close()
		for _, m := range c.runningMachines() {
			c.kill(m)
		}
	})
	return c
}

func (c *cloud) withLock(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *cloud) runningMachines() (machines map[string]*machine) {
	c.withLock(func() { machines = maps.Clone(c.machines) })
	return machines
}

// setDown disconnects or reconnects a location's API and machines. The caller must hold c.mu.
func (c *cloud) setDown(location string, down bool) {
	verb := "delete"
	if c.down, c.failNext = "", ""; down {
		verb, c.down = "add", location
	}
	c.runIP("rule %s pref 1 from %s.0/24 blackhole\nrule %[1]s pref 2 to %[2]s.0/24 blackhole", verb, subnet(location))
	for _, m := range c.machines {
		if strings.HasPrefix(m.addr, subnet(location)) {
			c.setSSHReachable(m, !down)
		}
	}
}

func reply(w http.ResponseWriter, status int, body object) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}

func login(w http.ResponseWriter, _ *http.Request) {
	var catalog []object
	for service, version := range map[string]string{"network": "", "image": "", "compute": "v2.1/"} {
		var endpoints []object
		for _, location := range locations {
			endpoints = append(endpoints, object{"interface": "public", "region": location, "url": "http://" + gateway + "/api/" + location + "/" + version})
		}
		catalog = append(catalog, object{"type": service, "endpoints": endpoints})
	}
	w.Header().Set("X-Subject-Token", "token")
	reply(w, http.StatusCreated, object{"token": object{"catalog": catalog}})
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body map[string]object
	_ = json.NewDecoder(r.Body).Decode(&body)
	c.withLock(func() {
		status, answer := c.handleRequest(r, body)
		reply(w, status, answer)
	})
}

func (c *cloud) handleRequest(r *http.Request, body map[string]object) (int, object) {
	path := strings.Split(r.PathValue("path")+"//", "/")
	location, kind, id := r.PathValue("location"), strings.ReplaceAll(strings.TrimPrefix(path[0], "os-"), "-", "_"), path[1]
	one, key := strings.TrimSuffix(kind, "s"), location+"/"+kind+"/"+id
	found := c.objects[key]
	if location == c.failNext && kind == "servers" && r.Method == http.MethodPost {
		c.setDown(location, true)
	}
	named := func(name string) object { return object{"id": name, "name": name} }
	offered := map[string][]object{"images": {named("Debian 13")}, "networks": {named("Ext-Net")}, "flavors": {named("b3-8"), named("b3-16")}}
	switch {
	case location == c.down:
		return http.StatusServiceUnavailable, object{"message": location + " is down"}
	case offered[kind] != nil && (id == "" || id == "detail"):
		return http.StatusOK, object{kind: offered[kind]}
	case kind == "images":
		return http.StatusOK, named(id)
	case offered[kind] != nil:
		return http.StatusOK, object{one: named(id)}
	case id == "" && r.Method == http.MethodPost:
		return c.create(location, kind, body[one]), object{one: body[one]}
	case id == "":
		return http.StatusOK, object{kind: []object{c.objects[key+r.FormValue("id")]}}
	case found == nil:
		return http.StatusNotFound, nil
	case r.Method == http.MethodDelete:
		delete(c.objects, key)
		c.remove(kind, found)
		return http.StatusNoContent, nil
	case path[2] == "action": // the only action that the module requests is stopping a machine
		_, _ = c.machines[found["name"].(string)].run("systemctl", "stop", "trunkline")
		found["status"] = "SHUTOFF"
		return http.StatusAccepted, nil
	}
	maps.Copy(found, body[one])
	return http.StatusOK, object{one: found}
}

func (c *cloud) create(location, kind string, o object) (status int) {
	c.count++
	o["id"], o["status"], status = fmt.Sprint(c.count), "ACTIVE", http.StatusCreated
	switch kind {
	case "keypairs":
		o["id"] = o["name"]
	case "security_group_rules":
		c.runIP("rule add pref 1%04s from %s to %s.0/24 ipproto %s dport %v lookup main",
			o["id"], o["remote_ip_prefix"], subnet(location), o["protocol"], o["port_range_min"])
	case "ports":
		c.ports++
		o["fixed_ips"] = []object{{"ip_address": fmt.Sprint(subnet(location), ".", c.ports)}, {"ip_address": fmt.Sprint("2001:db8::", c.ports)}}
	case "servers":
		port := c.objects[fmt.Sprint(location, "/ports/", o["networks"].([]any)[0].(object)["port"])]
		addr := port["fixed_ips"].([]object)[0]["ip_address"].(string)
		script, _ := base64.StdEncoding.DecodeString(o["user_data"].(string))
		m, err := c.boot(o["name"].(string), addr, string(script))
		if err != nil {
			c.t.Error(err)
			return http.StatusBadRequest
		}
		c.setSSHReachable(m, true)
		c.machines[m.name], c.userData = m, append(c.userData, string(script))
		o["addresses"] = object{"Ext-Net": []object{{"addr": addr, "version": 4, "OS-EXT-IPS-MAC:mac_addr": "02:00:00:00:00:01", "OS-EXT-IPS:type": "fixed"}}}
		o["flavor"], o["image"], status = object{"id": o["flavorRef"]}, object{"id": o["imageRef"]}, http.StatusAccepted
	}
	c.objects[fmt.Sprint(location, "/", kind, "/", o["id"])] = o
	return status
}

func (c *cloud) remove(kind string, o object) {
	switch kind {
	case "security_group_rules":
		c.runIP("rule delete pref 1%04s", o["id"])
	case "servers":
		c.kill(c.machines[o["name"].(string)])
		delete(c.machines, o["name"].(string))
	}
}
