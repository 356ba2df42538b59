//go:build nightly

package terraform

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	zone        = "play.example.com"
	stepTimeout = 2 * time.Minute
	nodesSh     = "../../nodes.sh"
)

// secrets lists strings that must never appear in output. Initially it holds the prefixes of invites and key files. The
// cluster secret is added by deployment.create.
var secrets = []string{"trunkline-invite-", "trunkline-key "}

func hasSecret(text string) bool {
	return slices.ContainsFunc(secrets, func(secret string) bool { return strings.Contains(text, secret) })
}

func TestMain(m *testing.M) { harness.Main(m) }

// operator runs commands in a copy of deploy/terraform.
type operator struct {
	dir  string
	env  []string
	vars object
}

func newOperator(t *testing.T, folder string) *operator {
	providers := os.Getenv("TRUNKLINE_PROVIDERS")
	if providers == "" {
		testenv.SkipOrFail(t, "TRUNKLINE_PROVIDERS is not set; run `make terraform-test`")
	}
	root := t.TempDir()
	// Exclude the state and variables of any real cluster in this clone.
	harness.Check(t, exec.Command("sh", "-c", `tar -C ../../deploy/terraform --exclude='.terraform*' --exclude='*.tfstate*' --exclude='*.tfvars*' `+
		`--exclude='*.key' -c . | tar -C "$0" -x`, root).Run())
	testdata, err := filepath.Abs("testdata")
	harness.Check(t, err)
	o := &operator{dir: filepath.Join(root, folder), vars: object{}, env: []string{
		"PATH=" + testdata + ":" + os.Getenv("PATH"), "HOME=" + root, "TF_CLI_ARGS=-no-color", fmt.Sprint("WAIT=", stepTimeout.Seconds()),
		"TF_CLI_ARGS_apply=-parallelism=100", // the provider mostly sleeps while it creates resources, so overlap the waits
		"OS_AUTH_URL=http://" + gateway + "/v3", "OS_USERNAME=ann", "OS_PASSWORD=password", "OS_PROJECT_NAME=shop",
		"AWS_ENDPOINT_URL=http://" + awsEndpoint, "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_MAX_ATTEMPTS=2",
	}}
	o.run(t, "tofu", "init", "-plugin-dir", providers)
	return o
}

func (o *operator) tryRun(t *testing.T, args ...string) (string, error) {
	t.Helper()
	vars, err := json.Marshal(o.vars)
	harness.Check(t, err)
	harness.Check(t, os.WriteFile(filepath.Join(o.dir, "terraform.tfvars.json"), vars, 0o600))
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.Env = o.dir, o.env
	out, err := cmd.CombinedOutput()
	if hasSecret(string(out)) {
		t.Fatalf("%s prints a secret", args)
	}
	return string(out), err
}

func (o *operator) run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := o.tryRun(t, args...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", args, err, out)
	}
	return out
}

func (o *operator) expectFailure(t *testing.T, message string, args ...string) {
	t.Helper()
	if out, err := o.tryRun(t, args...); err == nil || !strings.Contains(out, message) {
		t.Fatalf("%s: %v, want a failure with %q\n%s", args, err, message, out)
	}
}

// setNodes sets the Terraform variable "nodes". A name's prefix selects the location.
func (o *operator) setNodes(names ...string) map[string]object {
	nodes := map[string]object{}
	for _, name := range names {
		nodes[name] = map[string]object{
			"bhs": {"region": "na", "location": "BHS5"}, "gra": {"region": "eu", "location": "GRA11"}, "sgp": {"region": "ap", "location": "SGP1"},
			"iad": {"region": "na", "location": "us-east-1"}, "fra": {"region": "eu", "location": "eu-central-1"},
			"sin": {"region": "ap", "location": "ap-southeast-1"},
		}[name[:3]]
	}
	o.vars["nodes"] = nodes
	return nodes
}

// debianPackage returns the value for the Terraform variable "package".
func debianPackage(t *testing.T) object {
	found, _ := filepath.Glob(filepath.Join(os.Getenv("TRUNKLINE_DIST"), "*_"+runtime.GOARCH+".deb"))
	if len(found) != 1 {
		t.Fatalf("packages in TRUNKLINE_DIST: %q, want one", found)
	}
	return packageAt(t, found[0], "/dist/"+filepath.Base(found[0]))
}

func packageAt(t *testing.T, file, urlPath string) object {
	data, err := os.ReadFile(file)
	harness.Check(t, err)
	return object{"url": "http://" + gateway + urlPath, "sha256": fmt.Sprintf("%x", sha256.Sum256(data))}
}
