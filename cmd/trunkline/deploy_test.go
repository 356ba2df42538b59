package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/trunkline-edge/trunkline/admin"
)

const repository = "../.."

var dashboards = []string{"deploy/grafana/trunkline.json", "deploy/grafana/trunkline-apps.json"}

type alertRule struct {
	Alert       string
	Expr        string
	For         string
	Labels      map[string]string
	Annotations map[string]string
}

func alertRules(t *testing.T) []alertRule {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, "deploy/alerts/trunkline.rules.yml"))
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Groups []struct {
			Name  string
			Rules []alertRule
		}
	}
	dec := yaml.NewDecoder(strings.NewReader(string(text)))
	dec.KnownFields(true)
	if err := dec.Decode(&file); err != nil {
		t.Fatal(err)
	}
	var out []alertRule
	for _, g := range file.Groups {
		out = append(out, g.Rules...)
	}
	return out
}

// Alerts and the sections of the runbook must match one to one.
func TestEveryAlertHasARunbook(t *testing.T) {
	t.Parallel()
	const page = "docs/operations/alerts.md"
	text, err := os.ReadFile(filepath.Join(repository, page))
	if err != nil {
		t.Fatal(err)
	}
	sections := map[string]bool{}
	for _, section := range strings.Split(string(text), "\n### Trunkline")[1:] {
		name, _, _ := strings.Cut(section, "\n")
		sections["Trunkline"+name] = true
	}
	for _, r := range alertRules(t) {
		if got, want := r.Annotations["runbook"], page+"#"+strings.ToLower(r.Alert); got != want {
			t.Errorf("%s: its runbook is %q, want %q", r.Alert, got, want)
		}
		if !sections[r.Alert] {
			t.Errorf("%s has no section for %s", page, r.Alert)
		}
		if severity := r.Labels["severity"]; severity != "critical" && severity != "warning" {
			t.Errorf("%s has the severity %q, want critical or warning", r.Alert, severity)
		}
		if r.Annotations["summary"] == "" {
			t.Errorf("%s has no summary", r.Alert)
		}
		delete(sections, r.Alert)
	}
	for name := range sections {
		t.Errorf("the section %s of %s belongs to no alert", name, page)
	}
}

// Every metric in the dashboard and the alert rules must be declared. TestEverySetIsEmitted covers the rest.
func TestDeployUsesMetricsThatExist(t *testing.T) {
	t.Parallel()
	metric := regexp.MustCompile(`\btrunkline_([a-z0-9_]+)`)
	used := make(map[string]bool)
	for _, r := range alertRules(t) {
		for _, m := range metric.FindAllStringSubmatch(r.Expr, -1) {
			used[m[1]] = true
		}
	}
	for _, expr := range append(dashboardQueries(t, dashboards[0]), dashboardQueries(t, dashboards[1])...) {
		for _, m := range metric.FindAllStringSubmatch(expr, -1) {
			used[m[1]] = true
		}
	}
	if len(used) < 40 {
		t.Errorf("only %d metrics are used", len(used))
	}
	for name := range used {
		name = strings.TrimSuffix(name, "_bucket")
		if name == "build_info" {
			continue
		}
		if !admin.HasHelp(name) {
			t.Errorf("deploy uses %s, which internal/base/metrics does not declare", name)
		}
	}
}

// Every label in the dashboard and the alert rules must come from Trunkline's metrics or from Prometheus.
func TestDeployUsesLabelsThatExist(t *testing.T) {
	t.Parallel()
	known := []string{"job", "instance", "le", "peer", "status", "direction", "reason", "result", "app", "transport", "fault", "code"}
	label := regexp.MustCompile(`\{\{ ?(?:\$labels\.)?([a-z_]+) ?\}\}|\b(?:by|on|without) \(([a-z_, ]+)\)|[{,]([a-z_]+)(?:=|!=|=~|!~)\\?"`)
	for _, file := range append([]string{"deploy/alerts/trunkline.rules.yml"}, dashboards...) {
		text, err := os.ReadFile(filepath.Join(repository, file))
		if err != nil {
			t.Fatal(err)
		}
		found := label.FindAllStringSubmatch(string(text), -1)
		if len(found) < 20 {
			t.Errorf("%s uses only %d labels", file, len(found))
		}
		for _, m := range found {
			for name := range strings.SplitSeq(m[1]+m[2]+m[3], ", ") {
				if !slices.Contains(known, name) {
					t.Errorf("%s uses the label %q in %s", file, name, m[0])
				}
			}
		}
	}
}

func dashboardQueries(t *testing.T, file string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, file))
	if err != nil {
		t.Fatal(err)
	}
	var board struct {
		UID        string `json:"uid"`
		Templating struct {
			List []struct {
				Query any `json:"query"`
			} `json:"list"`
		} `json:"templating"`
		Panels []struct {
			ID      int    `json:"id"`
			Title   string `json:"title"`
			Type    string `json:"type"`
			Targets []struct {
				Expr string `json:"expr"`
			} `json:"targets"`
		} `json:"panels"`
	}
	if err := json.Unmarshal(text, &board); err != nil {
		t.Fatal(err)
	}
	var out []string
	seen := make(map[int]bool)
	for _, p := range board.Panels {
		if seen[p.ID] || p.Title == "" || p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("the panel %d %q repeats an id or shows nothing", p.ID, p.Title)
		}
		seen[p.ID] = true
		for _, target := range p.Targets {
			out = append(out, target.Expr)
		}
	}
	return out
}

// The systemd unit, the Dockerfile and the Compose file must use valid flags.
func TestDeployedCommandsParse(t *testing.T) {
	t.Parallel()
	var text []string
	for _, name := range []string{"systemd/trunkline.service", "Dockerfile", "compose.yaml"} {
		b, err := os.ReadFile(filepath.Join(repository, "deploy", name))
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, string(b))
	}
	file := writeFile(t, "trunkline.yaml", "data-dir: /var/lib/trunkline\nkey-file: /var/lib/trunkline/cluster.key\n", 0o600)
	commands := regexp.MustCompile(`(?m)^Exec\w+=trunkline (.*)$|^#\s+trunkline (serve .*)$|^    command: (.*)$`).FindAllStringSubmatch(strings.Join(text, "\n"), -1)
	if len(commands) != 6 {
		t.Fatalf("%d commands: %q", len(commands), commands)
	}
	for _, c := range commands {
		args := strings.Fields(strings.ReplaceAll(c[1]+c[2]+c[3], "/etc/trunkline/trunkline.yaml", file))
		if _, _, err := parseArgs(t, newTestCLI(""), args...); err != nil {
			t.Errorf("%q: %v", args, err)
		}
	}
	image := text[1]
	command := regexp.MustCompile(`(?m)^CMD (\[.*\])$`).FindStringSubmatch(image)
	var args []string
	if command == nil || json.Unmarshal([]byte(command[1]), &args) != nil {
		t.Fatalf("no default command in the image: %s", command)
	}
	g, _, err := parseArgs(t, newTestCLI("", "TRUNKLINE_DATA_DIR", "/var/lib/trunkline"), args...)
	if err == nil {
		err = g.Serve.CheckServe()
	}
	if err != nil {
		t.Errorf("the image's default command %q: %v", args, err)
	}
	for _, want := range []string{"CMD [\"/usr/local/bin/trunkline\", \"health\"]", "TRUNKLINE_DATA_DIR=/var/lib/trunkline", "USER 65532", "VOLUME /var/lib/trunkline"} {
		if !strings.Contains(image, want) {
			t.Errorf("the image lacks %s", want)
		}
	}
}
