package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
)

// The files and folders of a build. All paths are relative and have forward slashes, because nFPM reads a path as a pattern.
const (
	dist       = "dist"
	npmDist    = dist + "/npm"
	staging    = ".build/release"
	texts      = staging + "/texts"
	nfpmFolder = ".build/nfpm"
	nfpmModule = "deploy/package/nfpm"
	nfpmConfig = "deploy/package/nfpm.yaml"
)

// A build turns the clone in the working directory into packages. It holds the version, the commit and the date that they all get.
type build struct {
	version  string
	revision string    // empty without git
	date     time.Time // of all packed files
}

// newBuild returns a build with the version from the file VERSION, and the hash and date of the clone's last commit. The hash ends in
// "-dirty" if files are modified. A clone without git, such as an unpacked archive, gets no hash, and the current time.
func newBuild() (*build, error) {
	version, err := os.ReadFile("VERSION")
	if err != nil {
		return nil, fmt.Errorf("%w; run this command in the root of Trunkline's clone", err)
	}
	b := &build{version: strings.TrimSpace(string(version)), date: time.Now().UTC()}

	if seconds, err := strconv.ParseInt(askGit("log", "-1", "--no-show-signature", "--format=%ct"), 10, 64); err == nil {
		b.date = time.Unix(seconds, 0).UTC()
		b.revision = askGit("describe", "--always", "--exclude", "*", "--abbrev=40", "--dirty")
	}
	return b, nil
}

// askGit returns the trimmed output of a git command, or "" after a failure. It tells git to trust the clone, which another user may own.
func askGit(args ...string) string {
	clone, _ := os.Getwd()
	out, _ := exec.Command("git", append([]string{"-c", "safe.directory=" + filepath.ToSlash(clone)}, args...)...).Output()
	return strings.TrimSpace(string(out))
}

// command returns a command whose stderr reaches the user. It sets GOWORK=off, because a Go workspace around the clone would change the
// versions of the clone's modules.
func command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.FromSlash(name), args...)
	cmd.Env = append(os.Environ(), "GOWORK=off")
	cmd.Stderr = os.Stderr
	return cmd
}

// packPlatform compiles a platform's programs, and writes their archive to dist, and for Linux also a .deb and an .rpm.
func (b *build) packPlatform(p platform) error {
	if err := b.stage(p); err != nil {
		return err
	}
	if err := b.writeArchive(p); err != nil {
		return fmt.Errorf("write the archive for %s: %w", p, err)
	}
	if p.system != "linux" {
		return nil
	}
	return b.packLinux(p, dist, "deb", "rpm")
}

// stage compiles a platform's programs into its folder, adds their licences, and creates the folder dist.
func (b *build) stage(p platform) error {
	fmt.Printf("Compiling for %s. The first time takes some minutes.\n", p)
	if err := b.compile(p, "./cmd/trunkline-bench", "./cmd/trunkline"); err != nil {
		return err
	}

	licences, err := collectLicences(p.programs())
	if err != nil {
		return fmt.Errorf("collect the licences: %w", err)
	}
	return errors.Join(os.WriteFile(path.Join(p.folder(), licencesFile), licences, 0o644), os.MkdirAll(dist, 0o755))
}

func (b *build) compile(p platform, packages ...string) error {
	return p.compile(".", p.folder(), append([]string{"-ldflags", "-s -w -X main.revision=" + b.revision}, packages...)...)
}

// writeTexts builds trunkline for this computer, and runs it to generate the manual page and the shell completions.
func (b *build) writeTexts() error {
	host := hostPlatform()
	if err := errors.Join(b.compile(host, "./cmd/trunkline"), os.MkdirAll(texts, 0o755)); err != nil {
		return err
	}

	for file, verb := range map[string]string{"trunkline.1.gz": "man", "trunkline.bash": "completion bash", "trunkline.fish": "completion fish"} {
		text, err := command(host.programs()[0], strings.Fields(verb)...).Output()
		if err != nil {
			return fmt.Errorf("trunkline %s: %w", verb, err)
		}
		if path.Ext(file) == ".gz" {
			text = compress(text)
		}
		if err := os.WriteFile(path.Join(texts, file), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func compress(text []byte) []byte {
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is valid, and a buffer never fails
	_, _ = w.Write(text)
	_ = w.Close()
	return packed.Bytes()
}

// packLinux generates the manual page and the completions, builds nFPM, and runs it to pack a compiled platform in each format, such as
// "deb". If the target is a folder, each package gets the usual name of its format.
func (b *build) packLinux(p platform, target string, formats ...string) error {
	if err := b.writeTexts(); err != nil {
		return err
	}
	host := hostPlatform()
	if err := host.compile(nfpmModule, "../../../"+nfpmFolder, "tool"); err != nil {
		return fmt.Errorf("build nFPM: %w", err)
	}

	for _, format := range formats {
		nfpm := command(path.Join(nfpmFolder, host.executable("nfpm")), "package", "--config", nfpmConfig, "--packager", format, "--target", target)
		nfpm.Env = append(nfpm.Env, "VERSION="+b.version, "ARCH="+p.arch, "FILES="+p.folder(), fmt.Sprint("SOURCE_DATE_EPOCH=", b.date.Unix()))
		nfpm.Stdout = os.Stdout
		if err := nfpm.Run(); err != nil {
			return fmt.Errorf("pack the %s for %s: %w", format, p, err)
		}
	}
	return nil
}

// packNPM runs pack.js, which writes the npm packages for some compiled platforms to dist/npm. It also copies the tarballs of the three
// libraries to dist.
func (b *build) packNPM(platforms []string) error {
	pack := command("node", append([]string{"deploy/npm/pack.js", b.version, staging, npmDist}, platforms...)...)
	if err := pack.Run(); err != nil {
		return fmt.Errorf("pack the npm packages: %w", err)
	}

	// Copy only the libraries' tarballs to the folder dist, because `npm install dist/trunkline-*.tgz` would fail on another platform's
	// program.
	for _, library := range []string{"client", "backend", "rooms"} {
		name := fmt.Sprintf("trunkline-%s-%s.tgz", library, b.version)
		tarball, err := os.ReadFile(path.Join(npmDist, name))
		if err != nil {
			return err
		}
		if err := os.WriteFile(path.Join(dist, name), tarball, 0o644); err != nil {
			return err
		}
	}
	return nil
}
