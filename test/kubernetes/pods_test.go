//go:build nightly && linux

package kubernetes

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

type probe struct {
	HTTPGet struct {
		Path, Scheme string
		Port         int
	}
}

type container struct {
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	VolumeMounts                  []struct{ Name, MountPath string }
	ReadinessProbe, LivenessProbe probe
}

type volume struct {
	Name      string
	ConfigMap *struct{ Name string }
	Secret    *struct {
		SecretName  string
		DefaultMode os.FileMode
	}
}

type podSpec struct {
	NodeName                   string
	InitContainers, Containers []container
	Volumes                    []volume
	SecurityContext            struct{ RunAsUser, RunAsGroup, FSGroup uint32 }
}

// pod stands in for a kubelet: it runs the containers of one pod on a loopback address. Its data outlasts a restart.
type pod struct {
	name, ip, dir string
	spec          podSpec
	process       *harness.Process
}

func newPods(t *testing.T, count int) (pods []*pod) {
	dir, err := os.MkdirTemp("", "trunkline-pods-") // the pods' user cannot enter t.TempDir
	harness.Check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	harness.Check(t, os.Chmod(dir, 0o755))
	harness.Check(t, os.WriteFile(filepath.Join(dir, "trunkline"), []byte(readFile(t, harness.Binary(t))), 0o755))
	for i := range count {
		name := fmt.Sprint("edge-", i)
		pods = append(pods, &pod{name: name, ip: harness.NewIP(), dir: filepath.Join(dir, name)})
	}
	return pods
}

// paths maps the mount points of a container to the pod's directories.
func (p *pod) paths(c container) *strings.Replacer {
	var pairs []string
	for _, m := range c.VolumeMounts {
		pairs = append(pairs, m.MountPath+"/", filepath.Join(p.dir, m.Name)+"/")
	}
	return strings.NewReplacer(pairs...)
}

// mount writes a volume with the owner, group and mode that a kubelet gives it.
func (p *pod) mount(t *testing.T, c *controlPlane, v volume) {
	dir, group := filepath.Join(p.dir, v.Name), int(p.spec.SecurityContext.FSGroup)
	harness.Check(t, os.MkdirAll(dir, 0o755))
	write := func(name, text string, mode os.FileMode) {
		harness.Check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), mode|0o440))
		harness.Check(t, os.Chown(filepath.Join(dir, name), 0, group))
	}
	switch {
	case v.Secret != nil:
		var secret struct{ Data map[string][]byte }
		c.get(t, "/api/v1"+namespace+"/secrets/"+v.Secret.SecretName, &secret)
		for name, data := range secret.Data {
			write(name, string(data), v.Secret.DefaultMode)
		}
	case v.ConfigMap != nil:
		var config struct{ Data map[string]string }
		c.get(t, "/api/v1"+namespace+"/configmaps/"+v.ConfigMap.Name, &config)
		for name, text := range config.Data {
			write(name, p.paths(p.spec.Containers[0]).Replace(text), 0o644)
		}
	default:
		harness.Check(t, os.Chown(dir, 0, group))
		harness.Check(t, os.Chmod(dir, 0o775))
	}
}

func (p *pod) command(c container, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program)
	for _, arg := range args {
		cmd.Args = append(cmd.Args, p.paths(c).Replace(arg))
	}
	fields := map[string]string{"metadata.name": p.name, "status.podIP": p.ip}
	cmd.Env = []string{"PATH=/usr/bin:/bin"}
	for _, e := range c.Env {
		cmd.Env = append(cmd.Env, e.Name+"="+p.paths(c).Replace(e.Value)+fields[e.ValueFrom.FieldRef.FieldPath])
	}
	user := p.spec.SecurityContext
	cmd.Dir = p.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: &syscall.Credential{Uid: user.RunAsUser, Gid: user.RunAsGroup}, Pdeathsig: syscall.SIGKILL}
	return cmd
}

func (p *pod) trunkline(args ...string) *exec.Cmd {
	return p.command(p.spec.Containers[0], filepath.Join(p.dir, "../trunkline"), args...)
}

// exec is `kubectl exec POD -- trunkline ARGS`.
func (p *pod) exec(t *testing.T, args ...string) string {
	t.Helper()
	out, err := p.trunkline(append(args, "--admin", p.ip+":7180")...).CombinedOutput()
	if err != nil {
		t.Fatalf("trunkline %q: %v: %s", args, err, out)
	}
	return string(out)
}

// runPods starts the pods from the current template of the StatefulSet, and waits for their probes. They run until the test ends.
func runPods(t *testing.T, c *controlPlane, pods []*pod, extraArgs ...string) {
	var set struct {
		Spec struct{ Template struct{ Spec podSpec } }
	}
	c.get(t, "/apis/apps/v1"+namespace+"/statefulsets/edge", &set)
	var ips []string
	for _, p := range pods {
		ips = append(ips, p.ip)
	}
	for _, p := range pods {
		p.spec = set.Spec.Template.Spec
		for _, v := range append(slices.Clone(p.spec.Volumes), volume{Name: "data"}) {
			p.mount(t, c, v)
		}
		for _, first := range p.spec.InitContainers {
			if out, err := p.command(first, first.Command[0], first.Command[1:]...).CombinedOutput(); err != nil {
				t.Fatalf("init container: %v: %s", err, out)
			}
		}
		args := slices.Concat(p.spec.Containers[0].Args, []string{"--bind-addr", p.ip}, extraArgs)
		args[slices.Index(args, "--join=edge-nodes")] = "--join=" + strings.Join(ips, ",")
		if !slices.Contains(args, "--admin-addr=:7180") { // the pods share one localhost
			args = append(args, "--admin-addr="+p.ip+":7180")
		}
		p.process = harness.Start(t, p.name, p.trunkline(args...), nil)
	}
	// A kubelet verifies no certificate.
	kubelet := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	for _, p := range pods {
		for _, probe := range []probe{p.spec.Containers[0].LivenessProbe, p.spec.Containers[0].ReadinessProbe} {
			url := fmt.Sprintf("%s://%s:%d%s", strings.ToLower(probe.HTTPGet.Scheme), p.ip, probe.HTTPGet.Port, probe.HTTPGet.Path)
			harness.WaitWithin(t, slow, url, func() bool {
				if !p.process.Running() {
					t.Fatalf("%s has exited", p.name)
				}
				return statusOf(kubelet, "GET", url, nil) == http.StatusOK
			})
		}
	}
}

// statusOf returns 0 if the request fails.
func statusOf(client *http.Client, method, url string, header http.Header) int {
	r, _ := http.NewRequest(method, url, strings.NewReader("{}"))
	r.Header = header
	response, err := client.Do(r)
	if err != nil {
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}
