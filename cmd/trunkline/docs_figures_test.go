//go:build e2e

package main

import (
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"golang.org/x/tools/go/packages"

	"github.com/trunkline-edge/trunkline/test/manual"
)

// A marker follows a figure in the manual, and names its source: a flag's default, or a constant of a Go package or a JavaScript file.
//
//	30 s<!-- flag serve hold -->     3<!-- const agent maxFailures -->     5 s<!-- const sdk/js/backend/store/store.js RETRY -->
var (
	marker       = regexp.MustCompile(`<!-- (flag|const) ([^>]+) (\S+) -->`)
	markedFigure = regexp.MustCompile(`(\d[\d,]*(?:\.\d+)?)\s?([A-Za-z]*)` + "[`*]*$")
)

// figureUnits converts to seconds and bytes.
var figureUnits = map[string]float64{
	"": 1, "ms": 0.001, "s": 1, "second": 1, "seconds": 1, "m": 60, "minute": 60, "minutes": 60, "h": 3600, "hour": 3600, "hours": 3600,
	"d": 86400, "day": 86400, "days": 86400, "byte": 1, "bytes": 1, "B": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30,
}

var timeUnit = regexp.MustCompile(`^(ms|s|m|h|d|seconds?|minutes?|hours?|days?)$`)

// lastFigure returns the figure at the end of text, in seconds or bytes.
func lastFigure(text string) (value float64, isTime bool, err error) {
	found := markedFigure.FindStringSubmatch(text)
	if found == nil || figureUnits[found[2]] == 0 {
		return 0, false, fmt.Errorf("%q does not end in a number with a known unit", text)
	}
	number, err := strconv.ParseFloat(strings.ReplaceAll(found[1], ",", ""), 64)
	return number * figureUnits[found[2]], timeUnit.MatchString(found[2]), err
}

func TestDocsFiguresEqualTheCode(t *testing.T) {
	pages := manual.Pages(t, "../..")
	code := newFigureSources(t, pages)
	checked := 0
	for _, page := range pages {
		for _, at := range marker.FindAllStringSubmatchIndex(page.Text, -1) {
			if page.Text[at[0]-1] == '`' && strings.HasPrefix(page.Text[at[1]:], "`") {
				continue // the marker is itself shown
			}
			before := page.Text[max(0, at[0]-24):at[0]]
			if err := code.check(before, page.Text[at[0]:at[1]]); err != nil {
				t.Errorf("%s:%d: %v", page.Name, page.Line(at[0]), err)
			}
			checked++
		}
	}
	if checked == 0 {
		t.Error("no page has a marked figure")
	}
}

func TestDocsFigureThatDiffersIsFound(t *testing.T) {
	const markers = "<!-- flag agent idle --><!-- const agent failureWindow -->"
	code := newFigureSources(t, []manual.Page{{Text: markers}})
	for _, m := range marker.FindAllString(markers, -1) {
		for text, isRight := range map[string]bool{"for 60 s": true, "1 minute": true, "61 s": false, "60 ms": false, "a minute": false} {
			if err := code.check(text, m); (err == nil) != isRight {
				t.Errorf("%s%s: %v", text, m, err)
			}
		}
	}
	for _, m := range []string{"<!-- flag agent nothing -->", "<!-- flag nothing idle -->", "<!-- const agent nothing -->"} {
		if code.check("1", m) == nil {
			t.Errorf("%s was accepted", m)
		}
	}
}

// figureSources finds the values that markers name.
type figureSources struct {
	verbs    *kong.Node
	packages map[string]*types.Package // by folder
}

func newFigureSources(t *testing.T, pages []manual.Page) figureSources {
	t.Helper()
	var folders []string
	for _, page := range pages {
		for _, m := range marker.FindAllStringSubmatch(page.Text, -1) {
			if m[1] == "const" && path.Ext(m[2]) == "" {
				folders = append(folders, "./"+m[2])
			}
		}
	}
	// Only a package that is checked from its syntax has its unexported constants.
	loaded, err := packages.Load(&packages.Config{Dir: "../..", Mode: packages.LoadSyntax}, folders...)
	if err != nil {
		t.Fatal(err)
	}
	parser, _ := newParser(new(commands), &newTestCLI("").cli)
	sources := figureSources{verbs: parser.Model.Node, packages: map[string]*types.Package{}}
	for _, p := range loaded {
		sources.packages[strings.TrimPrefix(p.PkgPath, "github.com/trunkline-edge/trunkline/")] = p.Types
	}
	return sources
}

// check compares the figure at the end of text with the source that a marker names.
func (s figureSources) check(text, markerText string) error {
	got, isTime, err := lastFigure(text)
	if err != nil {
		return err
	}
	m := marker.FindStringSubmatch(markerText)
	var want float64
	switch kind, place, name := m[1], m[2], m[3]; {
	case kind == "flag":
		want, err = s.flagDefault(place, name)
	case path.Ext(place) == "":
		want, err = s.goConstant(place, name)
	default:
		want, err = jsConstant(place, name)
		if isTime {
			want /= 1000
		}
	}
	if err == nil && float32(got) != float32(want) {
		return fmt.Errorf("%q is %v, but %s is %v", text, got, markerText, want)
	}
	return err
}

func (s figureSources) flagDefault(verb, name string) (float64, error) {
	node := s.verbs
	for word := range strings.FieldsSeq(verb) {
		i := slices.IndexFunc(node.Children, func(n *kong.Node) bool { return n.Name == word })
		if i < 0 {
			return 0, fmt.Errorf("there is no verb %q", verb)
		}
		node = node.Children[i]
	}
	for _, flag := range slices.Concat(node.AllFlags(false)...) {
		if flag.Name != name {
			continue
		}
		if d, err := time.ParseDuration(flag.Default); err == nil {
			return d.Seconds(), nil
		}
		value, _, err := lastFigure(flag.Default)
		return value, err
	}
	return 0, fmt.Errorf("%s has no flag --%s", verb, name)
}

func (s figureSources) goConstant(folder, name string) (float64, error) {
	p := s.packages[folder]
	if p == nil {
		return 0, fmt.Errorf("there is no package in %s", folder)
	}
	c, ok := p.Scope().Lookup(name).(*types.Const)
	if !ok {
		return 0, fmt.Errorf("%s has no constant %s", folder, name)
	}
	value, _ := constant.Float64Val(constant.ToFloat(c.Val()))
	if c.Type().String() == "time.Duration" {
		return time.Duration(value).Seconds(), nil
	}
	return value, nil
}

// jsConstant reads a constant whose value is arithmetic on numbers, which Go writes in the same way.
func jsConstant(file, name string) (float64, error) {
	source, err := os.ReadFile("../../" + file)
	if err != nil {
		return 0, err
	}
	found := regexp.MustCompile(`(?m)^(?:export )?const (?:.*, )?` + regexp.QuoteMeta(name) + ` = ([^,;]+)`).FindSubmatch(source)
	if found == nil {
		return 0, fmt.Errorf("%s has no constant %s", file, name)
	}
	result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, string(found[1]))
	if err != nil {
		return 0, fmt.Errorf("%s in %s: %w", name, file, err)
	}
	value, _ := constant.Float64Val(constant.ToFloat(result.Value))
	return value, nil
}
