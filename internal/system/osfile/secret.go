package osfile

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// containerSecrets is the directory in which Docker, Compose and Podman put secrets. A secret there need not be a mount, because Compose
// copies those that come from a variable.
const containerSecrets = "/run/secrets/"

// openSecret opens a file with a secret for reading. It fails unless the file is a regular one that only its owner can access, or that
// a container's runtime or a service manager has provided.
func openSecret(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|nonBlock, 0)
	if os.IsPermission(err) && IsMountedSecret(path) {
		return nil, fmt.Errorf("%w; let user %d read the secret where it comes from, for example with the mode 0444", err, os.Geteuid())
	}
	if err != nil {
		return nil, err
	}

	// Check the type and permissions of the open file, and not of the path, which could lead to another file by now.
	switch info, statErr := f.Stat(); {
	case statErr != nil:
		err = statErr
	case !info.Mode().IsRegular():
		err = fmt.Errorf("%s is not a regular file; check the path", path)
	case !IsPrivate(info.Mode()) && !IsMountedSecret(path):
		err = exposedSecretError(path, info.Mode())
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

func exposedSecretError(path string, mode fs.FileMode) error {
	return fmt.Errorf("file is accessible to other users (mode %04o); run 'chmod 600 %s', or in a container mount it read-only or with mode 0400",
		mode.Perm(), path)
}

// IsMountedSecret reports whether a container's runtime or a service manager has provided a file: it lies in /run/secrets or on a read-only
// volume, or root shares it with this process through its group. The mode of such a file says nothing about the machine's other users, and
// this process cannot change it.
func IsMountedSecret(path string) bool {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return false
	}
	info, err := os.Stat(target)
	if err != nil {
		return false
	}

	absolute, _ := filepath.Abs(target) // empty after an error
	return strings.HasPrefix(absolute, containerSecrets) || isOnReadOnlyVolume(target) || isSharedByRoot(info)
}
