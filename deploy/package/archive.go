package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/klauspost/compress/gzip"
)

// A member is a file in an archive: its name, content and a fixed mode. The source file's own owner, mode and date are not used.
type member struct {
	name    string
	mode    fs.FileMode
	content []byte
}

// writeArchive packs a platform's compiled programs and licences into an archive in dist: a .zip for Windows, and otherwise a .tar.gz.
func (b *build) writeArchive(p platform) error {
	licences, err := readMembers(0o644, "LICENSE", path.Join(p.folder(), licencesFile))
	if err != nil {
		return err
	}
	programs, err := readMembers(0o755, p.programs()...)
	if err != nil {
		return err
	}

	write, extension := writeTarGz, "tar.gz"
	if p.system == "windows" {
		write, extension = writeZip, "zip"
	}
	var archive bytes.Buffer
	if err := write(&archive, append(licences, programs...), b.date); err != nil {
		return err
	}
	return os.WriteFile(fmt.Sprintf("%s/trunkline_%s_%s.%s", dist, b.version, p, extension), archive.Bytes(), 0o644)
}

func readMembers(mode fs.FileMode, files ...string) ([]member, error) {
	var members []member
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		members = append(members, member{path.Base(file), mode, content})
	}
	return members, nil
}

func writeTarGz(w io.Writer, members []member, date time.Time) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, m := range members {
		if err := archive.WriteHeader(&tar.Header{Name: m.name, Mode: int64(m.mode), Size: int64(len(m.content)), ModTime: date}); err != nil {
			return err
		}
		if _, err := archive.Write(m.content); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}

func writeZip(w io.Writer, members []member, date time.Time) error {
	archive := zip.NewWriter(w)
	for _, m := range members {
		header := &zip.FileHeader{Name: m.name, Method: zip.Deflate, Modified: date}
		header.SetMode(m.mode)
		file, err := archive.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := file.Write(m.content); err != nil {
			return err
		}
	}
	return archive.Close()
}

// writeChecksums writes the SHA-256 of each visible file of a folder to its SHA256SUMS, as `sha256sum --check` reads it, and prints them.
func writeChecksums(folder string) error {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return err
	}

	var list []byte
	for _, entry := range entries {
		if entry.IsDir() || entry.Name()[0] == '.' { // macOS adds hidden files
			continue
		}
		content, err := os.ReadFile(path.Join(folder, entry.Name()))
		if err != nil {
			return err
		}
		list = fmt.Appendf(list, "%x  %s\n", sha256.Sum256(content), entry.Name())
	}

	fmt.Printf("%s", list)
	return os.WriteFile(path.Join(folder, "SHA256SUMS"), list, 0o644)
}
