package main

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/system/usertext"
)

// cleanValues wraps the parsers of flags and arguments, so that they trim and read values as docs/reference/configuration.md describes,
// whether a value comes from the command line, a variable or the configuration file. It skips apps' names and passed-through arguments.
func (s *flagResolver) cleanValues(k *kong.Kong) {
	_ = kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		if value, ok := node.(*kong.Value); ok && !value.Passthrough && !isApp(value) {
			value.Mapper = cleaner{parse: value.Mapper, isBool: value.IsBool(), resolver: s}
		}
		return next(nil)
	})
}

func isCaseless(v *kong.Value) bool { return v.Enum != "" || v.Tag.Get("case") == "lower" }

func isPath(v *kong.Value) bool {
	return slices.Contains([]string{"FILE", "DIR", "DIR|URL"}, v.Tag.PlaceHolder) || v.Name == "file" || v.Name == "dir"
}

func isAddress(v *kong.Value) bool {
	return strings.Contains(v.Tag.PlaceHolder, "HOST") || v.Tag.PlaceHolder == "URL" || v.Tag.PlaceHolder == "ADDRESS" ||
		v.Name == "url" || v.Name == "dns-zone"
}

// isApp reports whether a flag or argument is the one called "app". findApp needs its text exactly as it was given.
func isApp(v *kong.Value) bool { return v.Name == "app" }

// isExact reports whether a flag or argument names a room, a user or a backend's version. Such a text is not trimmed, as others choose it.
func isExact(v *kong.Value) bool {
	return v.Target.Kind() == reflect.String && slices.Contains([]string{"room", "default-room", "user", "backend-version"}, v.Name)
}

// verbatimList holds arguments with a syntax of their own, such as a command line or JSON. They are neither split at commas nor trimmed.
type verbatimList []string

// cleaner is a [kong.Mapper] that wraps another mapper, and cleans the values that it parses.
type cleaner struct {
	parse    kong.Mapper
	isBool   bool
	resolver *flagResolver
}

// IsBool implements [kong.BoolMapper]. It reports whether the flag is a boolean.
func (c cleaner) IsBool() bool { return c.isBool }

// Decode implements [kong.Mapper]. It parses and cleans a text, a list or a scalar, and leaves a verbatimList as it is.
func (c cleaner) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	switch target.Interface().(type) {
	case string, *string:
		return c.decodeText(ctx, target)
	case verbatimList:
		return c.parse.Decode(ctx, target)
	case []string:
		return c.decodeList(ctx, target)
	}
	return c.decodeScalar(ctx, target)
}

// severalAddresses matches a comma within a host, or before a second URL.
var severalAddresses = regexp.MustCompile(`^(\w+://)?[^/?]*,|^[^?]*,\s*\w+://`)

func (c cleaner) decodeText(ctx *kong.DecodeContext, target reflect.Value) error {
	if err := c.parse.Decode(ctx, target); err != nil {
		return err
	}
	field := reflect.Indirect(target)
	text, err := c.resolver.cleanText(ctx.Value, field.String())
	field.SetString(text)
	if isAddress(ctx.Value) && severalAddresses.MatchString(text) {
		c.resolver.warn("%s takes one value, so its comma separates nothing", ctx.Value.ShortSummary())
	}
	return err
}

// wrongSeparator matches white space or a semicolon between two items, but not the spaces in KEY = VALUE.
var wrongSeparator = regexp.MustCompile(`;|[^\s=]\s+[^\s=]`)

func (c cleaner) decodeList(ctx *kong.DecodeContext, target reflect.Value) error {
	given := reflect.New(target.Type()).Elem()
	if err := c.parse.Decode(ctx, given); err != nil {
		return err
	}
	v := ctx.Value
	items := given.Interface().([]string)
	if v.Flag == nil { // kong splits only flags
		items = strings.Split(strings.Join(items, ","), ",")
	}

	for _, item := range items {
		item, err := c.resolver.cleanText(v, item)
		if err != nil {
			return err
		}
		mayBePath := isPath(v) || strings.HasPrefix(item, admin.SocketPrefix)
		if v.Tag.Sep == ',' && !mayBePath && wrongSeparator.MatchString(item) {
			// The warning omits the item, which may be a secret invite.
			c.resolver.warn("an item of %s has a space or a semicolon; separate items with commas", v.ShortSummary())
		}
		if item != "" {
			target.Set(reflect.Append(target, reflect.ValueOf(item)))
		}
	}
	return nil
}

// leadingZeros matches a number that kong would read as octal.
var leadingZeros = regexp.MustCompile(`^0+(\d+)$`)

// decodeScalar parses a number, a boolean, or a type with its own syntax, after it has removed surrounding white space and leading zeros.
// A flag with the tag zero:"invalid" rejects 0, and one with zero:"default" replaces 0 by its default, with a warning.
func (c cleaner) decodeScalar(ctx *kong.DecodeContext, target reflect.Value) error {
	next := ctx.Scan.Peek()
	text, isText := next.Value.(string)
	if isText && (next.Type == kong.FlagValueToken || next.IsValue() && !c.isBool) { // a boolean has a value only after "="
		ctx.Scan.Pop()
		ctx.Scan.PushTyped(leadingZeros.ReplaceAllString(usertext.Trim(text), "$1"), next.Type)
	}
	if err := c.parse.Decode(ctx, target); err != nil {
		return err
	}

	switch zero := ctx.Value.Tag.Get("zero"); {
	case zero == "invalid" && target.IsZero():
		return errors.New("must be more than 0")
	case zero == "default" && target.IsZero():
		c.resolver.warn("--%s 0 means the default of %s, and not 'unlimited'", ctx.Value.Name, ctx.Value.Default)
		return c.parse.Decode(ctx.WithScanner(kong.Scan(ctx.Value.Default)), target)
	}
	return nil
}

var localhost = regexp.MustCompile(`(?i)^localhost(:|$)`)

func (s *flagResolver) cleanText(v *kong.Value, text string) (string, error) {
	trimmed := usertext.Trim(text)
	socket, isSocket := strings.CutPrefix(trimmed, admin.SocketPrefix)
	switch {
	case isPath(v):
		return s.cleanPath(text)
	case isSocket && strings.HasPrefix(v.Name, "admin"):
		path, err := s.cleanPath(socket)
		return admin.SocketPrefix + path, err
	case isExact(v) && trimmed != text:
		s.warn("the white space around %.64q is part of %s; remove it if you did not mean it", text, v.ShortSummary())
		return text, nil
	case isCaseless(v):
		return strings.ToLower(trimmed), nil
	case isAddress(v): // the rest may be an invite, or the name of a network interface
		return localhost.ReplaceAllString(trimmed, "localhost$1"), nil
	}
	return trimmed, nil
}

// warn adds a warning to those that run prints after parsing, unless the same text is there already.
func (s *flagResolver) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(s.warnings, text) {
		s.warnings = append(s.warnings, text)
	}
}
