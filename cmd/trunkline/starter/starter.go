// Package starter writes the project of `trunkline new`: a small game, both JavaScript packages, and a copy of the program that its
// `npm run dev` starts. It starts no goroutines.
package starter

import (
	"embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/trunkline-edge/trunkline/sdk/js"
)

//go:embed template/*.json template/*.ts template/*.html template/README.md template/.gitignore template/server template/web
var embedded embed.FS

// Write creates the project in dir, which must be empty or missing. After a failure, it removes the files that it has written.
func Write(dir string) error {
	switch entries, err := os.ReadDir(dir); {
	case len(entries) > 0:
		return fmt.Errorf("folder %s is not empty; name a new or empty one", dir)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("create project: %w", err)
	}
	template, _ := fs.Sub(embedded, "template") // fails only for an invalid name
	err := os.CopyFS(dir, template)
	if err == nil {
		err = os.CopyFS(filepath.Join(dir, "vendor"), js.Packages)
	}
	if err != nil {
		written, _ := fs.Glob(template, "*")
		for _, name := range append(written, "vendor") {
			_ = os.RemoveAll(filepath.Join(dir, name))
		}
		return fmt.Errorf("create project: %w", err)
	}
	return nil
}

// CopyProgram copies the running program into the project in dir, where git ignores it. A path would not do, because `go run` deletes
// its program.
func CopyProgram(dir string) error {
	path, err := os.Executable()
	if err != nil {
		return err
	}
	source, err := os.Open(path)
	if err != nil {
		return err
	}
	defer source.Close()
	path = filepath.Join(dir, ".trunkline", "trunkline")
	if runtime.GOOS == "windows" {
		path += ".exe"
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	target, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	if err = errors.Join(err, target.Close()); err != nil {
		_ = os.Remove(path)
	}
	return err
}
