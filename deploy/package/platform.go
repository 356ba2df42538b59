package main

import (
	"fmt"
	"path"
	"runtime"
	"slices"
	"strings"
)

// A platform is a target for compiling: an operating system and a processor architecture, named as in GOOS and GOARCH.
type platform struct{ system, arch string }

func hostPlatform() platform { return platform{runtime.GOOS, runtime.GOARCH} }

func parsePlatforms(names []string) ([]platform, error) {
	var platforms []platform
	for _, name := range names {
		system, arch, _ := strings.Cut(name, "_")
		if system == "" || arch == "" {
			return nil, fmt.Errorf("%q is no platform; write it like linux_amd64", name)
		}
		p := platform{system, arch}
		if slices.Contains(platforms, p) {
			return nil, fmt.Errorf("the platform %s is named twice", p)
		}
		platforms = append(platforms, p)
	}
	return platforms, nil
}

func (p platform) String() string { return p.system + "_" + p.arch }

// folder returns the path of the folder with the platform's programs and licences. deploy/Dockerfile and deploy/npm/pack.js read it too.
func (p platform) folder() string { return path.Join(staging, p.String()) }

// executable returns the file name of a program on the platform, which ends in .exe on Windows.
func (p platform) executable(program string) string {
	if p.system == "windows" {
		return program + ".exe"
	}
	return program
}

// programs returns the paths of the platform's programs, with trunkline first.
func (p platform) programs() []string {
	return []string{path.Join(p.folder(), p.executable("trunkline")), path.Join(p.folder(), p.executable("trunkline-bench"))}
}

// compile runs `go build` in a module, to cross-compile packages for the platform into a folder, without cgo. The flags are those of the
// Makefile, so that both share Go's cache.
func (p platform) compile(module, folder string, args ...string) error {
	cmd := command("go", slices.Concat([]string{"build", "-C", module, "-trimpath", "-buildvcs=false", "-o", folder + "/"}, args)...)
	cmd.Env = append(cmd.Env, "CGO_ENABLED=0", "GOOS="+p.system, "GOARCH="+p.arch)
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("compile %s for %s: %w", args[len(args)-1], p, err)
	}
	return nil
}
