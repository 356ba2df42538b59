package deploy

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	bundleProgram = "node_modules/@trunkline/rooms/server/replay/check-bundle.js"
	// roomsBundle is the file in a release that has its roomsSource, with all imports.
	roomsBundle = "server/replay.mjs"
)

// fetchRooms copies the live release's roomsBundle into a directory, with the data files that it may read, and returns its path.
func fetchRooms(live *host, dir string) (string, error) {
	encoded, err := live.run("export_server", live.live)
	if err != nil {
		return "", live.wrap(err)
	}
	archive, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(encoded)))
	if err != nil {
		return "", err
	}
	for files := tar.NewReader(archive); ; {
		file, err := files.Next()
		if errors.Is(err, io.EOF) {
			return filepath.Abs(filepath.Join(dir, roomsBundle))
		} else if err != nil {
			return "", err
		} else if file.Typeflag != tar.TypeReg || !filepath.IsLocal(file.Name) {
			continue
		}
		path := filepath.Join(dir, file.Name)
		data, err := io.ReadAll(files)
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600)); err != nil {
			return "", err
		}
	}
}

// bundleRooms adds roomsBundle to a build. A release works without it.
func bundleRooms(ctx context.Context, project string, output io.Writer) {
	if missingFile(project, roomsSource, bundleProgram) != "" {
		return
	}
	_ = os.Remove(filepath.Join(project, "dist", roomsBundle)) // of an earlier build
	cmd := exec.CommandContext(ctx, "node", bundleProgram, roomsSource, "dist/"+roomsBundle)
	cmd.Dir = project
	if out, err := cmd.CombinedOutput(); err != nil {
		_, _ = fmt.Fprintf(output, "%sWarning: cannot bundle %s, so the next deploy cannot compare its replay with this release: %v\n", out, roomsSource, err)
	}
}
