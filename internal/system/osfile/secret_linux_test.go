package osfile_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/internal/system/usertext"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// hasOwnMounts reports whether this is a copy of the test binary with a mount namespace. Otherwise it runs t in such a copy.
func hasOwnMounts(t *testing.T) bool {
	const variable = "OSFILE_TEST_COPY"
	if os.Getenv(variable) != "" {
		return true
	}

	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=1m")
	cmd.Env = append(os.Environ(), variable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	if cmd.Process == nil {
		testenv.SkipOrFail(t, "create a namespace (needs root): %v", err)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeKey creates a cluster's key file, which also serves as any other secret.
func writeKey(t *testing.T, path string, mode os.FileMode) string {
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	text, err := trust.Generate("shop")
	must(t, err)
	must(t, os.WriteFile(path, text, 0o600))
	must(t, os.Chmod(path, mode))
	return path
}

func bindReadOnly(t *testing.T, path string) {
	must(t, unix.Mount(path, path, "", unix.MS_BIND, ""))
	must(t, unix.Mount("", path, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))
}

func TestSecretsOfContainersAreReadWithAnyMode(t *testing.T) {
	if !hasOwnMounts(t) {
		return
	}
	must(t, unix.Mount("none", "/run", "tmpfs", 0, ""))

	writeKey(t, "/run/volume/..2027_01_01/key", 0o644)
	must(t, os.Symlink("..2027_01_01", "/run/volume/..data"))
	must(t, os.Symlink("..data/key", "/run/volume/key"))
	bindReadOnly(t, "/run/volume")
	bindReadOnly(t, writeKey(t, "/run/from-windows", 0o777))

	for source, path := range map[string]string{
		"a volume of Kubernetes": "/run/volume/key",
		"a file of Compose":      "/run/from-windows",
		"a variable of Compose":  writeKey(t, "/run/secrets/key", 0o444),
	} {
		if _, err := usertext.ReadSecret(path); err != nil {
			t.Errorf("%s as a secret: %v", source, err)
		}
		if _, err := trust.LoadKeys(path); err != nil {
			t.Errorf("%s as the cluster's key: %v", source, err)
		}
	}

	keys, err := trust.LoadKeys("/run/volume/key")
	must(t, err)
	if _, err := keys.Add(trust.NewSecret()); err == nil || !strings.Contains(err.Error(), "copy this mounted secret") {
		t.Errorf("a rotation: %v", err)
	}

	must(t, os.Symlink(writeKey(t, "/run/secrets-of-ann/key", 0o644), "/run/secrets/link"))
	for _, path := range []string{"/run/secrets-of-ann/key", "/run/secrets/../secrets-of-ann/key", "/run/secrets/link"} {
		if _, err := usertext.ReadSecret(path); err == nil || !strings.Contains(err.Error(), "chmod 600") {
			t.Errorf("the ordinary file %s: %v", path, err)
		}
	}
}

func TestReadOnlyRootMakesNoFileAMountedSecret(t *testing.T) {
	if !hasOwnMounts(t) {
		return
	}
	must(t, unix.Mount("none", "/run", "tmpfs", 0, ""))
	writeKey(t, "/run/etc/key", 0o644)
	bindReadOnly(t, "/run")
	must(t, unix.Chroot("/run"))

	if _, err := usertext.ReadSecret("/etc/key"); err == nil || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("got %v", err)
	}
}
