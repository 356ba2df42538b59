//go:build nightly && linux

package kubernetes

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestMain(m *testing.M) { harness.Main(m) }

const (
	slow      = 3 * time.Minute
	namespace = "/namespaces/games"
)

// controlPlane is etcd, an API server, its controllers and a scheduler.
type controlPlane struct {
	url, token, kubeconfig, dir string
	client                      *http.Client
}

func trusting(t *testing.T, certFile string) *http.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(readFile(t, certFile)))
	return &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}, Timeout: harness.Timeout}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	harness.Check(t, err)
	return string(text)
}

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	harness.Check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func newCertificate(t *testing.T, ips ...string) (certFile, keyFile string) {
	flags, certFile := harness.TLSFlags(t, ips...)
	return certFile, flags[len(flags)-1]
}

func startControlPlane(t *testing.T) *controlPlane {
	testenv.NeedTools(t, "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "helm")
	ip := harness.NewIP()
	cert, key := newCertificate(t, ip)
	c := &controlPlane{url: "https://" + ip + ":6443", token: rand.Text(), dir: t.TempDir(), client: trusting(t, cert)}
	c.kubeconfig = writeFile(t, "kubeconfig", fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: test,
  clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}], users: [{name: test, user: {token: %q}}],
  contexts: [{name: test, context: {cluster: test, user: test, namespace: games}}]}`, c.url, cert, c.token))
	start := func(program string, args ...string) { harness.Start(t, program, exec.Command(program, args...), nil) }

	etcd, peer := "http://"+ip+":2379", "http://"+ip+":2380"
	start("etcd", "--data-dir", filepath.Join(c.dir, "etcd"), "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	start("kube-apiserver", "--etcd-servers", etcd, "--bind-address", ip, "--advertise-address", ip, "--endpoint-reconciler-type=none",
		"--tls-cert-file", cert, "--tls-private-key-file", key, "--token-auth-file", writeFile(t, "tokens", c.token+",test,1,system:masters"),
		"--service-account-key-file", cert, "--service-account-signing-key-file", key, "--service-account-issuer", c.url,
		"--service-cluster-ip-range=10.96.0.0/24", "--disable-admission-plugins=ServiceAccount,TaintNodesByCondition")
	harness.Retry(t, slow, func() error { return c.call("GET", "/readyz", "", nil) })
	common := []string{"--kubeconfig", c.kubeconfig, "--secure-port=0", "--leader-elect=false"}
	start("kube-controller-manager", append(common, "--controllers=statefulset,persistentvolume-binder")...)
	start("kube-scheduler", common...)
	c.create(t, "/api/v1/namespaces", `{metadata: {name: games, labels: {pod-security.kubernetes.io/enforce: restricted}}}`)
	return c
}

// call sends YAML to the API server, and decodes the response into result unless that is nil.
func (c *controlPlane) call(method, path, body string, result any) error {
	r, err := http.NewRequest(method, c.url+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header = http.Header{"Authorization": {"Bearer " + c.token}, "Content-Type": {"application/yaml"}}
	response, err := c.client.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("%s %s: %s", method, path, text)
	} else if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(text, result)
}

func (c *controlPlane) get(t *testing.T, path string, result any) {
	t.Helper()
	harness.Check(t, c.call("GET", path, "", result))
}

func (c *controlPlane) create(t *testing.T, path, format string, args ...any) {
	t.Helper()
	harness.Check(t, c.call("POST", path, "---\n"+fmt.Sprintf(format, args...), nil))
}

func (c *controlPlane) createSecret(t *testing.T, name string, files map[string]string) {
	t.Helper()
	data, _ := json.Marshal(files)
	c.create(t, "/api/v1"+namespace+"/secrets", `{metadata: {name: %s}, stringData: %s}`, name, data)
}

// addMachine adds a Kubernetes node and a volume. The scheduler favours machines with more memory.
func (c *controlPlane) addMachine(t *testing.T, name, zone, memory string) {
	c.create(t, "/api/v1/nodes", `{metadata: {name: %s, labels: {kubernetes.io/hostname: %[1]s, topology.kubernetes.io/zone: %s}},
  status: {capacity: {cpu: 8, memory: %s, pods: 10}}}`, name, zone, memory)
	c.create(t, "/api/v1/persistentvolumes", `{metadata: {name: %s},
  spec: {capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /unused}}}`, name)
}

// helm runs Helm without the user's configuration, so that it can reach no other cluster.
func (c *controlPlane) helm(args ...string) error {
	cmd := exec.Command("helm", append(args, "--kubeconfig", c.kubeconfig)...)
	cmd.Env = []string{"HOME=" + c.dir}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("helm %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
