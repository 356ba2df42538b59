package main

import (
	"fmt"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// These tests hold every flag and argument to docs/reference/configuration.md. They judge a value by its type and its help, and
// not as values.go does, so they notice a new flag that lacks a tag.

// treeValue is a flag or an argument of one command.
type treeValue struct {
	*kong.Value
	command  *kong.Node
	resolver *flagResolver
}

func (v treeValue) String() string { return v.command.Path() + " " + v.ShortSummary() }

func (v treeValue) isList() bool { return v.Target.Kind() == reflect.Slice }

func (v treeValue) isText() bool {
	switch v.Target.Interface().(type) {
	case string, *string, []string:
		return true
	}
	return false
}

// parse returns what the command gets for a text, or the error, and whether there was a warning.
func (v treeValue) parse(text string) (result string, warns bool) {
	v.resolver.warnings = nil
	target := reflect.New(v.Target.Type()).Elem()
	if err := v.Parse(kong.ScanAsType(kong.FlagValueToken, text), target); err != nil {
		return "error: " + err.Error(), false
	}
	return fmt.Sprintf("%q", reflect.Indirect(target).Interface()), len(v.resolver.warnings) > 0
}

// sample returns a valid text.
func (v treeValue) sample() string {
	switch v.Target.Interface().(type) {
	case timeFlag:
		return "2026-03-14"
	case netip.Addr:
		return "192.0.2.1"
	}
	switch {
	case v.IsBool():
		return "true"
	case v.Enum != "":
		return v.EnumSlice()[0]
	case v.isText():
		return "abc"
	case v.Tag.PlaceHolder == "TIME":
		return "10s"
	case v.Tag.PlaceHolder == "PERCENT":
		return "10%"
	}
	return "10"
}

func allValues() (values []treeValue) {
	parser, resolver := newParser(new(commands), &newTestCLI("").cli)
	var walk func(command *kong.Node)
	walk = func(command *kong.Node) {
		if command.Passthrough { // its arguments belong to another program
			return
		}
		for _, value := range command.Positional {
			if _, isVerbatim := value.Target.Interface().(verbatimList); !isVerbatim { // another program or a JSON parser reads it
				values = append(values, treeValue{value, command, resolver})
			}
		}
		for _, flag := range command.Flags {
			values = append(values, treeValue{flag.Value, command, resolver})
		}
		for _, child := range command.Children {
			walk(child)
		}
	}
	walk(parser.Model.Node)
	return values
}

func TestEveryValueIgnoresSurroundingWhiteSpaceOrWarns(t *testing.T) {
	t.Parallel()
	for _, v := range allValues() {
		if v.Name == "app" { // TestIDsInUpperCase covers findApp
			continue
		}
		want, _ := v.parse(v.sample())
		got, warns := v.parse("\ufeff " + v.sample() + " \r\n")
		mayBeMeant := warns && regexp.MustCompile(`(?i)room|user|version`).MatchString(v.Name)
		if strings.HasPrefix(want, "error") || got != want && !mayBeMeant {
			t.Errorf("%s: got %s, want %s", v, got, want)
		}
	}
}

func TestEveryPathExpandsItsTildeAndRejectsShellSyntax(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	namesPath := regexp.MustCompile(`(?i)^(\S+ ){0,4}(files?|folder|directory|databases)\b`)
	for _, v := range allValues() {
		prefix := ""
		if strings.Contains(v.Help, "unix:PATH") {
			prefix = "unix:"
		} else if !v.isText() || !namesPath.MatchString(v.Help) && !isPath(v.Value) || v.Tag.PlaceHolder == "URL" {
			continue
		}
		if got, _ := v.parse(prefix + "~/A b"); !strings.Contains(got, prefix+"/home/ann/A b") {
			t.Errorf("%s: ~/A b became %s", v, got)
		}
		for _, path := range []string{"$HOME/a", `%USERPROFILE%\a`, `"a b"`, "'a'"} {
			if got, _ := v.parse(prefix + path); !strings.Contains(got, "only a shell expands") {
				t.Errorf("%s: %s became %s", v, path, got)
			}
		}
	}
}

func TestEveryListIsSeparatedByCommas(t *testing.T) {
	t.Parallel()
	for _, v := range allValues() {
		if !v.isList() || v.Tag.PlaceHolder == "RULE" { // package hostroute splits rules, because a path may have a comma
			continue
		}
		if got, warns := v.parse(",a, ,b ,"); got != `["a" "b"]` || warns {
			t.Errorf("%s: got %s", v, got)
		}
		for _, text := range []string{"a b", "a;b"} {
			if _, warns := v.parse(text); !warns && !isPath(v.Value) {
				t.Errorf("%s: %q is silently one item", v, text)
			}
		}
	}
}

func TestEveryChoiceIgnoresLetterCase(t *testing.T) {
	t.Parallel()
	for _, v := range allValues() {
		if v.Enum == "" {
			continue
		}
		want, _ := v.parse(v.sample())
		if got, _ := v.parse(strings.ToUpper(v.sample())); got != want {
			t.Errorf("%s: got %s, want %s", v, got, want)
		}
	}
}

func TestEveryAddressIgnoresTheCaseOfLocalhostAndIsNoList(t *testing.T) {
	t.Parallel()
	namesAddress := regexp.MustCompile(`(?i)^(\w+ )?(address|addresses|URL|zone) `)
	for _, v := range allValues() {
		if !v.isText() || !namesAddress.MatchString(v.Help) || v.Name == "public-addr" { // which takes no names
			continue
		}
		if got, _ := v.parse("LocalHost:80"); !strings.Contains(got, "localhost:80") {
			t.Errorf("%s: got %s", v, got)
		}
		for text, isList := range map[string]bool{"a.test,b.test": true, "http://a.test/, http://b.test": true, "http://a.test/b,c?d=e,http://f": false} {
			if _, warns := v.parse(text); !v.isList() && warns != isList {
				t.Errorf("%s: %q causes a warning: %t", v, text, warns)
			}
		}
	}
}

func TestEveryNumberIsDecimal(t *testing.T) {
	t.Parallel()
	for _, v := range allValues() {
		want, _ := v.parse("10")
		if got, _ := v.parse("010"); v.sample() == "10" && got != want {
			t.Errorf("%s: got %s, want %s", v, got, want)
		}
	}
}

// A flag's 0 must be explained by its help, cause a warning or an error, or be listed here.
func TestNoZeroSilentlyMeansSomethingElse(t *testing.T) {
	t.Parallel()
	meansNothing := []string{"drain", "server-wait", "wait", "before", "after"}
	rejectedByItsCommand := []string{"for", "client-rate", "runs", "rate"}
	explainsZero := regexp.MustCompile(`\b0\b|from \d`)
	for _, v := range allValues() {
		isNumber := v.sample() == "10" || v.sample() == "10s"
		if !isNumber || v.Default == "0" || explainsZero.MatchString(v.Help) || slices.Contains(meansNothing, v.Name) || slices.Contains(rejectedByItsCommand, v.Name) {
			continue
		}
		got, warns := v.parse("0")
		if !warns && !strings.HasPrefix(got, "error") && checkSetting(t, v, "0") == nil {
			t.Errorf("%s: 0 is silently accepted; say in the help what it means, or add the tag zero", v)
		}
	}
}

func TestNoSettingOfANodeIsNegative(t *testing.T) {
	t.Parallel()
	for _, v := range allValues() {
		if v.command.Name == "dev" && strings.HasPrefix(v.sample(), "10") && checkSetting(t, v, "-"+v.sample()) == nil {
			t.Errorf("%s accepts a negative value", v)
		}
	}
}

// checkSetting returns the error of `trunkline dev` with one setting, and nil for the flags of other commands.
func checkSetting(t *testing.T, v treeValue, text string) error {
	if !hasFlag(v.command.Flags, "config") {
		return nil
	}
	g, _, err := parseArgs(t, newTestCLI(""), "dev", "--"+v.Name+"="+text)
	if err != nil {
		return err
	}
	return g.Dev.Check()
}

func TestEveryEmptyVariableCountsAsUnset(t *testing.T) {
	t.Parallel()
	var blank []string
	for _, v := range allValues() {
		if variable := v.resolver.variables[v.Flag]; variable != "" {
			blank = append(blank, variable, " \r")
		}
	}
	for _, command := range []string{"serve", "dev", "status"} {
		want, _, _ := parseArgs(t, newTestCLI(""), command)
		if got, _, err := parseArgs(t, newTestCLI("", blank...), command); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", command, got, err)
		}
	}
}
