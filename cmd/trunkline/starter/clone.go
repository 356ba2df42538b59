package starter

import (
	"os"
	"path/filepath"
)

// cloneFile has the path of the clone that created a project. 'trunkline deploy' builds the Debian package there.
const cloneFile = ".trunkline/clone"

// IsClone reports whether dir is the root of a clone of Trunkline.
func IsClone(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "deploy", "package", "nfpm.yaml"))
	return dir != "" && err == nil
}

// RecordClone records in the project in dir the clone that contains the working directory or the running program, if there is one.
func RecordClone(dir string) error {
	working, _ := os.Getwd()
	program, _ := os.Executable()
	for _, path := range []string{working, program} {
		for ; path != filepath.Dir(path); path = filepath.Dir(path) {
			if !IsClone(path) {
				continue
			}
			file := filepath.Join(dir, cloneFile)
			if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
				return err
			}
			return os.WriteFile(file, []byte(path), 0o666)
		}
	}
	return nil
}

// CloneOf returns the clone that RecordClone has recorded in a project, or "".
func CloneOf(dir string) string {
	path, _ := os.ReadFile(filepath.Join(dir, cloneFile))
	return string(path)
}
