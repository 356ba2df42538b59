package main

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const licencesFile = "THIRD-PARTY-LICENSES"

// goLicensed is a module that every program contains, and whose licence text is the same as Go's. It stands in for Go's own licence
// file, which Debian, Homebrew and others move elsewhere.
const goLicensed = "golang.org/x/sys"

var licenceName = regexp.MustCompile(`(?i)^(licen[sc]e|copying|notice)`)

// collectLicences returns one text with the licence and notice files of Go and of every module that is built into the given programs.
func collectLicences(programs []string) ([]byte, error) {
	versions := map[string]string{}
	for _, program := range programs {
		info, err := buildinfo.ReadFile(program)
		if err != nil {
			return nil, err
		}
		for _, module := range info.Deps {
			versions[module.Path] = module.Version
		}
	}
	modules := slices.Sorted(maps.Keys(versions))

	folders, err := findModules(modules)
	if err != nil {
		return nil, err
	}

	text := bytes.NewBufferString("The Go standard library\n\n")
	if err := appendLicences(text, folders[goLicensed]); err != nil {
		return nil, err
	}
	for _, module := range modules {
		fmt.Fprintf(text, "\n%s\n%s %s\n\n", strings.Repeat("-", 80), module, versions[module])
		if err := appendLicences(text, folders[module]); err != nil {
			return nil, err
		}
	}
	return text.Bytes(), nil
}

// findModules asks `go list` for the source folder of each Go module, and returns the folders by module path.
func findModules(modules []string) (map[string]string, error) {
	out, err := command("go", append([]string{"list", "-m", "-f", "{{.Path}} {{.Dir}}"}, modules...)...).Output()
	if err != nil {
		return nil, err
	}

	folders := map[string]string{}
	for line := range strings.Lines(string(out)) {
		module, folder, _ := strings.Cut(strings.TrimSpace(line), " ")
		folders[module] = folder
	}
	return folders, nil
}

func appendLicences(text *bytes.Buffer, folder string) error {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.IsDir() || !licenceName.MatchString(entry.Name()) {
			continue
		}
		licence, err := os.ReadFile(filepath.Join(folder, entry.Name()))
		if err != nil {
			return err
		}
		text.Write(licence)
	}
	return nil
}
