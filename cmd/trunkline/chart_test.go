package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"text/template"

	"go.yaml.in/yaml/v3"

	"github.com/trunkline-edge/trunkline"
)

func readChart(t *testing.T, name string) (values map[string]any) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, "deploy/helm/trunkline", name))
	if err == nil {
		err = yaml.Unmarshal(text, &values)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return values
}

// renderChart returns the chart's objects by kind and name. It implements the few Helm functions that the chart uses.
// Each key of changed, such as "service.type", replaces a default value.
func renderChart(t *testing.T, changed map[string]any) map[string]map[string]any {
	t.Helper()
	objects, err := renderUpgrade(t, changed, nil)
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

// renderUpgrade is like renderChart for a cluster that has the installed objects, by kind.
func renderUpgrade(t *testing.T, changed map[string]any, installed map[string]map[string]any) (map[string]map[string]any, error) {
	t.Helper()
	chart := template.New("").Option("missingkey=error")
	text := func(marshal func(any) ([]byte, error)) func(any) (string, error) {
		return func(v any) (string, error) {
			b, err := marshal(v)
			return strings.TrimSpace(string(b)), err
		}
	}
	chart.Funcs(template.FuncMap{
		"toYaml": text(yaml.Marshal), "toJson": text(json.Marshal),
		"sha256sum":     func(string) string { return "0" },
		"quote":         func(s string) string { return `"` + s + `"` },
		"fail":          func(message string) (string, error) { return "", errors.New(message) },
		"fromYamlArray": func(s string) (list []any, err error) { return list, yaml.Unmarshal([]byte(s), &list) },
		"lookup":        func(_, kind, _, _ string) map[string]any { return installed[kind] },
		"default": func(fallback, v any) any {
			if isSet, _ := template.IsTrue(v); isSet {
				return v
			}
			return fallback
		},
		"nindent": func(n int, s string) string {
			pad := "\n" + strings.Repeat(" ", n)
			return pad + strings.ReplaceAll(s, "\n", pad)
		},
		"include": func(name string, data any) (string, error) {
			var b strings.Builder
			err := chart.ExecuteTemplate(&b, name, data)
			return b.String(), err
		},
	})
	template.Must(chart.ParseGlob(filepath.Join(repository, "deploy/helm/trunkline/templates/*")))
	about := readChart(t, "Chart.yaml")
	values := readChart(t, "values.yaml")
	for path, v := range changed {
		section, key, _ := strings.Cut(path, ".")
		values[section].(map[string]any)[key] = v
	}
	data := map[string]any{
		"Values": values, "Release": map[string]any{"Name": "edge", "Namespace": "games"},
		"Chart": map[string]any{"AppVersion": about["appVersion"]},
	}
	objects := make(map[string]map[string]any)
	for _, file := range chart.Templates() {
		var b strings.Builder
		if filepath.Ext(file.Name()) != ".yaml" {
			continue
		}
		if err := file.Execute(&b, data); err != nil {
			return nil, err
		}
		for dec := yaml.NewDecoder(strings.NewReader(b.String())); ; {
			var object struct {
				Kind     string
				Metadata struct{ Name string }
				Rest     map[string]any `yaml:",inline"`
			}
			if err := dec.Decode(&object); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatalf("%s: %v\n%s", file.Name(), err, b.String())
			}
			objects[object.Kind+" "+object.Metadata.Name] = object.Rest
		}
	}
	return objects, nil
}

// yamlPath returns the value at a path of keys and indexes.
func yamlPath(t *testing.T, v any, path ...any) any {
	t.Helper()
	for _, step := range path {
		switch in := v.(type) {
		case map[string]any:
			v = in[step.(string)]
		case []any:
			v = in[step.(int)]
		default:
			t.Fatalf("nothing at %v", path)
		}
	}
	return v
}

// The chart's settings must be valid for `trunkline serve`, and the chart's probes must target the client port.
func TestChartStartsNodes(t *testing.T) {
	t.Parallel()
	objects := renderChart(t, nil)
	container := yamlPath(t, objects["StatefulSet edge"], "spec", "template", "spec", "containers", 0)
	settings := yamlPath(t, objects["ConfigMap edge-settings"], "data", "trunkline.yaml").(string)
	file := writeFile(t, "trunkline.yaml", settings, 0o600)
	var args []string
	for _, arg := range yamlPath(t, container, "args").([]any) {
		args = append(args, strings.ReplaceAll(arg.(string), "/etc/trunkline/trunkline.yaml", file))
	}
	env := []string{
		yamlPath(t, container, "env", 0, "name").(string), "edge-0",
		yamlPath(t, container, "env", 1, "name").(string), "10.0.0.1",
	}
	g, _, err := parseArgs(t, newTestCLI("", env...), args...)
	if err == nil {
		err = g.Serve.CheckServe()
	}
	if err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	if g.Serve.NodeID != "edge-0" || g.Serve.AdvertiseAddr != "10.0.0.1" {
		t.Errorf("the node is %s at %s", g.Serve.NodeID, g.Serve.AdvertiseAddr)
	}
	if service := "Service " + g.Serve.Join[0]; objects[service] == nil {
		t.Errorf("there is no %s", service)
	}
	for _, probe := range []string{"readinessProbe", "livenessProbe"} {
		if port := yamlPath(t, container, probe, "httpGet", "port"); port != 8080 || g.Serve.ClientAddr != ":8080" {
			t.Errorf("%s probes port %v, but the client address is %s", probe, port, g.Serve.ClientAddr)
		}
	}
}

// Proves rule web.15.
func TestChartTrustsNoProxyByDefault(t *testing.T) {
	t.Parallel()
	if text := fmt.Sprint(renderChart(t, nil)); strings.Contains(text, "proxy-from") {
		t.Errorf("the chart sets proxy-from: %s", text)
	}
}

func TestChartUpgradeAsksForTheProxyThatItTrustedByDefault(t *testing.T) {
	t.Parallel()
	running := renderChart(t, nil)["StatefulSet edge"]
	installed := map[string]map[string]any{"StatefulSet": running}
	if _, err := renderUpgrade(t, nil, installed); err != nil {
		t.Errorf("an upgrade from this chart: %v", err)
	}

	container := yamlPath(t, running, "spec", "template", "spec", "containers", 0).(map[string]any)
	container["args"] = append(container["args"].([]any), "--proxy-from=private")
	if _, err := renderUpgrade(t, nil, installed); err == nil || !strings.Contains(err.Error(), "set settings.proxy-from") {
		t.Errorf("an upgrade that would stop trusting the Ingress: %v", err)
	}
	if _, err := renderUpgrade(t, map[string]any{"settings.proxy-from": "10.0.8.0/24"}, installed); err != nil {
		t.Errorf("an upgrade that names the Ingress: %v", err)
	}
}

func TestChartHasTheVersionOfTheProgram(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"version", "appVersion"} {
		if got := readChart(t, "Chart.yaml")[key]; got != trunkline.Version() {
			t.Errorf("%s of the chart is %v, and VERSION %s", key, got, trunkline.Version())
		}
	}
}
