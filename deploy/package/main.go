// Command package builds what Trunkline ships. Run it in the root of a clone:
//
//	go run ./deploy/package deb amd64                 # the Debian package for one server, as dist/trunkline.deb
//	go run ./deploy/package release linux_amd64 ...   # archives, Linux and npm packages, and checksums, in dist
//
// The first form needs only Go, on any system. The second, which `make release` runs, also needs npm. Both leave the Linux packages to
// nFPM, and nfpm.yaml describes them. The same commit and the same versions of Go and Node give the same bytes. The command starts
// no goroutines.
package main

import (
	"errors"
	"fmt"
	"os"
	"runtime"
)

const usage = `usage, in the root of Trunkline's clone:
  go run ./deploy/package deb amd64|arm64
  go run ./deploy/package release PLATFORM [PLATFORM ...]`

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "package:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "deb":
		return buildDeb(args[1])
	case len(args) > 1 && args[0] == "release":
		return buildRelease(args[1:])
	default:
		return errors.New(usage)
	}
}

// buildDeb compiles the programs for Linux on amd64 or arm64, and packs them as dist/trunkline.deb. That name has no version, so that a
// command can name it in a shell without wildcards.
func buildDeb(arch string) error {
	const file = dist + "/trunkline.deb"
	if arch != "amd64" && arch != "arm64" {
		return fmt.Errorf("unknown processor %q; name the server's, which is amd64 or arm64", arch)
	}
	target := platform{"linux", arch}

	b, err := newBuild()
	if err != nil {
		return err
	}
	if err := b.stage(target); err != nil {
		return err
	}
	return b.packLinux(target, file, "deb")
}

func buildRelease(names []string) error {
	platforms, err := parsePlatforms(names)
	if err != nil {
		return err
	}
	if runtime.GOOS == "windows" {
		return errors.New("npm cannot mark a program as executable on Windows; build the release in WSL")
	}

	b, err := newBuild()
	if err != nil {
		return err
	}
	if err := os.RemoveAll(dist); err != nil {
		return err
	}

	for _, p := range platforms {
		if err := b.packPlatform(p); err != nil {
			return err
		}
	}
	if err := b.packNPM(names); err != nil {
		return err
	}
	return errors.Join(writeChecksums(dist), writeChecksums(npmDist))
}
