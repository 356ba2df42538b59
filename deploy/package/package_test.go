package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"go/version"
	"io"
	"io/fs"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// A Go from a system's package manager may not fetch a newer one. `go get` raises the line "go" to what the dependencies need.
func TestNFPMNeedsNoNewerGoThanTrunkline(t *testing.T) {
	needs := func(file string) string {
		text, err := os.ReadFile(file)
		testenv.Check(t, err)
		return "go" + string(regexp.MustCompile(`(?m)^go (\S+)`).FindSubmatch(text)[1])
	}
	if nfpm, trunkline := needs("nfpm/go.mod"), needs("../../go.mod"); version.Compare(nfpm, trunkline) > 0 {
		t.Errorf("nFPM needs %s, and Trunkline only %s", nfpm, trunkline)
	}
}

func TestWrongArgumentsGetAdvice(t *testing.T) {
	for args, want := range map[string]string{
		"":                                "usage",
		"deb":                             "usage",
		"release":                         "usage",
		"deb x86_64":                      "amd64 or arm64",
		"release linux/amd64":             "like linux_amd64",
		"release linux_amd64 linux_amd64": "named twice",
		"deb amd64":                       "in the root of Trunkline's clone",
	} {
		if err := run(strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", args, err, want)
		}
	}
}

func TestArchivesKeepNamesModesAndTheDate(t *testing.T) {
	members := []member{{"LICENSE", 0o644, []byte("text")}, {"trunkline", 0o755, []byte("program")}}
	date := time.Date(2026, 5, 4, 3, 2, 10, 0, time.UTC)
	read := func(info fs.FileInfo, r io.Reader) member {
		content, err := io.ReadAll(r)
		testenv.Check(t, err)
		if !info.ModTime().Equal(date) {
			t.Errorf("%s has the date %v", info.Name(), info.ModTime())
		}
		return member{info.Name(), info.Mode(), content}
	}

	var tarball bytes.Buffer
	var inTar []member
	testenv.Check(t, writeTarGz(&tarball, members, date))
	inflated, err := gzip.NewReader(&tarball)
	testenv.Check(t, err)
	for r := tar.NewReader(inflated); len(inTar) < len(members); {
		header, err := r.Next()
		testenv.Check(t, err)
		inTar = append(inTar, read(header.FileInfo(), r))
	}

	var zipped bytes.Buffer
	var inZip []member
	testenv.Check(t, writeZip(&zipped, members, date))
	archive, err := zip.NewReader(bytes.NewReader(zipped.Bytes()), int64(zipped.Len()))
	testenv.Check(t, err)
	for _, file := range archive.File {
		r, err := file.Open()
		testenv.Check(t, err)
		inZip = append(inZip, read(file.FileInfo(), r))
	}

	if !reflect.DeepEqual(inTar, members) || !reflect.DeepEqual(inZip, members) {
		t.Errorf("the tarball has %v and the zip file %v, want %v", inTar, inZip, members)
	}
}
