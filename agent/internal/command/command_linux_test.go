package command

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestWhatIsWrongWithAProgram(t *testing.T) {
	t.Chdir(t.TempDir())
	binary, err := os.ReadFile("/bin/sh")
	if err != nil {
		t.Fatal(err)
	}
	foreign := bytes.Clone(binary)
	foreign[18], foreign[19] = 75, 0 // the machine VAX
	for _, c := range []struct{ content, want string }{
		{"#!/bin/sh\nexit\n", ""},
		{"#! /usr/bin/env -S A=1 sh -e\n", ""},
		{string(binary), ""},
		{"#!/bin/sh\r\n", "CRLF"},
		{"#!/usr/bin/env sh\r\n", "CRLF"},
		{"#!/bin/sh\nexit\r\n", "CRLF"},
		{"\xef\xbb\xbf#!/bin/sh\n", "BOM"},
		{"exit\n", "shebang"},
		{"#!/no/such/python\n", "/no/such/python"},
		{"#!/usr/bin/env no-such-python\n", "no-such-python"},
		{"#!/usr/bin/env sh -e\n", "env -S"},
		{string(foreign), "architecture vax"},
		{strings.Replace(string(binary), "/ld-", "/no-", 1), "loader"},
	} {
		if err := os.WriteFile("start", []byte(c.content), 0o700); err != nil {
			t.Fatal(err)
		}
		warnings, err := Check([]string{"./start"})
		if isSilent := err == nil && warnings == nil; isSilent != (c.want == "") || !strings.Contains(fmt.Sprint(warnings, err), c.want) {
			t.Errorf("%.40q: got %q and %v, want %q", c.content, warnings, err, c.want)
		}
	}
	if err := os.WriteFile("plain", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"/tmp": "directory;", "./plain": "chmod", "start": "./", "sh -e": "no shell"} {
		if _, err := Check([]string{name}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", name, err, want)
		}
	}
}

func TestNearMissesOfPlaceholdersOnlyWarn(t *testing.T) {
	for args, want := range map[string]int{
		"{port} --dir=/a/{room-id}": 0, `{"port":{port}}`: 0, "-c ${PORT}/$TRUNKLINE_ROOM/${room_id}": 0,
		"{PORT}": 1, "/a/{room_id}": 1, "--id={roomId}": 1, "{prot}": 1, "{{port}}": 1, "${port}": 1, "$PORT": 1, "${PORT}": 1, "-c {PORT}": 1,
	} {
		if warnings, err := Check(strings.Fields("sh " + args)); err != nil || len(warnings) != want {
			t.Errorf("%s: got %q and %v", args, warnings, err)
		}
	}
}
