//go:build nightly

package terraform

import (
	"bytes"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

const (
	awsEndpoint = "127.0.0.1:5054" // the provider's endpoint for every service; it forwards to moto
	motoPort    = "5055"
)

var signedRegion = regexp.MustCompile(`Credential=[^/]+/[^/]+/([^/]+)/`)

// fakeAWS is moto with machines. It forwards the provider's requests, boots a machine for each instance, and applies moto's
// Elastic IPs and security groups to the packets. The cloud's lock guards its maps.
type fakeAWS struct {
	*cloud
	instances map[string]*instance // keyed by instance id
	addresses int
}

type instance struct {
	*machine
	region, private string
	groups          []string
	launch          url.Values // parameters of RunInstances
}

func newFakeAWS(t *testing.T) *fakeAWS {
	a := &fakeAWS{cloud: newCloud(t), instances: map[string]*instance{}}
	moto := exec.Command(os.Getenv("TRUNKLINE_MOTO"), "-H", "127.0.0.1", "-p", motoPort)
	moto.Env = []string{"MOTO_AMIS_PATH=testdata/amis.json", "AWS_EC2_METADATA_DISABLED=true"}
	harness.Start(t, "moto", moto, nil)
	harness.Retry(t, stepTimeout, func() error { return a.ec2("us-east-1", "DescribeVpcs", new(struct{})) })
	listener, err := net.Listen("tcp", awsEndpoint)
	harness.Check(t, err)
	server := &http.Server{Handler: a}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return a
}

func askMoto(method, uri string, header http.Header, body []byte) (*http.Response, []byte, error) {
	r, err := http.NewRequest(method, "http://127.0.0.1:"+motoPort+uri, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	r.Header = header
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	return resp, answer, err
}

// query decodes moto's answer into out. moto reads the region and the service from the signature, and does not verify it.
func query(region, service, method, uri, body string, out any) error {
	resp, answer, err := askMoto(method, uri, http.Header{
		"Authorization": {"AWS4-HMAC-SHA256 Credential=test/20260101/" + region + "/" + service + "/aws4_request, SignedHeaders=host, Signature=0"},
		"Content-Type":  {"application/x-www-form-urlencoded"},
	}, []byte(body))
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", uri, body, answer)
	}
	return xml.Unmarshal(answer, out)
}

func (*fakeAWS) ec2(region, action string, out any) error {
	return query(region, "ec2", http.MethodPost, "/", "Version=2016-11-15&Action="+action, out)
}

// ServeHTTP handles one request at a time, because moto is not safe for concurrent changes.
func (a *fakeAWS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	body, _ := io.ReadAll(r.Body)
	form, _ := url.ParseQuery(string(body))
	if form.Get("Action") == "AllocateAddress" { // moto would choose a loopback address
		a.addresses++
		body = fmt.Appendf(body, "&Address=198.18.1.%d", a.addresses)
	}
	resp, answer, err := askMoto(r.Method, r.RequestURI, r.Header, body)
	if err == nil && resp.StatusCode == http.StatusOK {
		err = a.follow(signedRegion.FindStringSubmatch(r.Header.Get("Authorization"))[1], form, answer)
	}
	if err != nil {
		a.t.Errorf("%s: %v", form.Get("Action"), err)
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	for _, name := range []string{"Content-Type", "Location"} {
		w.Header()[name] = resp.Header[name]
	}
	w.WriteHeader(resp.StatusCode)
	_, _ = w.Write(answer)
}

// follow applies a request that moto has accepted to the machines and the network.
func (a *fakeAWS) follow(region string, form url.Values, answer []byte) error {
	switch form.Get("Action") {
	case "RunInstances":
		return a.launch(region, form, answer)
	case "TerminateInstances":
		id := form.Get("InstanceId.1")
		i := a.instances[id]
		a.kill(i.machine)
		delete(a.machines, i.name)
		delete(a.instances, id)
		return errors.Join(a.freeInterface(id, i), a.loadRules())
	case "AuthorizeSecurityGroupIngress", "RevokeSecurityGroupIngress", "ModifyManagedPrefixList":
		return a.loadRules()
	}
	return nil
}

func (a *fakeAWS) launch(region string, form url.Values, answer []byte) error {
	var created struct {
		ID string `xml:"instancesSet>item>instanceId"`
	}
	if err := xml.Unmarshal(answer, &created); err != nil {
		return err
	}
	var nic struct {
		Name    string   `xml:"networkInterfaceSet>item>tagSet>item>value"`
		Private string   `xml:"networkInterfaceSet>item>privateIpAddress"`
		Groups  []string `xml:"networkInterfaceSet>item>groupSet>item>groupId"`
	}
	id := form.Get("NetworkInterface.1.NetworkInterfaceId")
	if err := a.ec2(region, "DescribeNetworkInterfaces&NetworkInterfaceId.1="+id, &nic); err != nil {
		return err
	}
	var eip struct {
		Public string `xml:"addressesSet>item>publicIp"`
	}
	if err := a.ec2(region, "DescribeAddresses&Filter.1.Name=network-interface-id&Filter.1.Value.1="+id, &eip); err != nil || eip.Public == "" {
		return fmt.Errorf("%s would boot without a public address: %v", nic.Name, err)
	}
	script, _ := base64.StdEncoding.DecodeString(form.Get("UserData"))
	m, err := a.boot(strings.TrimPrefix(nic.Name, "trunkline-"), nic.Private, string(script))
	if err != nil {
		return err
	}
	m.addr = eip.Public
	a.runIP("route add %s via %s dev m%s onlink", m.addr, nic.Private, m.PID())
	a.setSSHReachable(m, true)
	a.machines[m.name], a.userData = m, append(a.userData, string(script))
	a.instances[created.ID] = &instance{m, region, nic.Private, nic.Groups, form}
	return a.loadRules()
}

// freeInterface detaches the interface of a terminated instance, as AWS does. moto keeps it attached, and detaches only
// secondary interfaces.
func (a *fakeAWS) freeInterface(id string, i *instance) error {
	var attachment struct {
		ID string `xml:"attachmentId"`
	}
	nic := i.launch.Get("NetworkInterface.1.NetworkInterfaceId")
	if err := a.ec2(i.region, "AttachNetworkInterface&DeviceIndex=1&InstanceId="+id+"&NetworkInterfaceId="+nic, &attachment); err != nil {
		return err
	}
	return a.ec2(i.region, "DetachNetworkInterface&AttachmentId="+attachment.ID, new(struct{}))
}

// loadRules makes this namespace an internet gateway: it translates each private address to its Elastic IP and back. A
// packet reaches a machine only at its Elastic IP, and only if a security group allows it.
func (a *fakeAWS) loadRules() error {
	var out, in strings.Builder
	for _, i := range a.instances {
		fmt.Fprintf(&out, "iifname m%s ip saddr %s ip saddr set %s\n", i.PID(), i.private, i.addr)
		allowed, err := a.allowed(i)
		if err != nil {
			return err
		}
		for _, match := range append(allowed, "ct state established,related") {
			fmt.Fprintf(&in, "ip daddr %s %s ip daddr set %s accept\n", i.addr, match, i.private)
		}
	}
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(fmt.Sprintf(`flush ruleset
		table ip gateway {
			chain from_machines { type filter hook prerouting priority raw; %s }
			chain to_machines { type filter hook postrouting priority filter; %s oifname "m*" drop; }
		}`, &out, &in))
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %w: %s", err, text)
	}
	return nil
}

// allowed returns the inbound rules of an instance as matches for nftables.
func (a *fakeAWS) allowed(i *instance) (matches []string, err error) {
	for _, id := range i.groups {
		var group struct {
			Rules []struct {
				Protocol string   `xml:"ipProtocol"`
				From     int      `xml:"fromPort"`
				To       int      `xml:"toPort"`
				CIDRs    []string `xml:"ipRanges>item>cidrIp"`
				List     string   `xml:"prefixListIds>item>prefixListId"`
			} `xml:"securityGroupInfo>item>ipPermissions>item"`
		}
		if err := a.ec2(i.region, "DescribeSecurityGroups&GroupId.1="+id, &group); err != nil {
			return nil, err
		}
		for _, rule := range group.Rules {
			var list struct {
				CIDRs []string `xml:"entrySet>item>cidr"`
			}
			if rule.List != "" {
				if err := a.ec2(i.region, "GetManagedPrefixListEntries&PrefixListId="+rule.List, &list); err != nil {
					return nil, err
				}
			}
			for _, cidr := range append(rule.CIDRs, list.CIDRs...) {
				matches = append(matches, fmt.Sprintf("ip saddr %s %s dport { %d-%d }", cidr, rule.Protocol, rule.From, rule.To))
			}
		}
	}
	return matches, nil
}
