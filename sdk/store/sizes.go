package store

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// This file lists files with their sizes, so that a tool can bound its memory before it reads them.

const sizesSQL = `SELECT octet_length(data) || ' ' || name FROM {table} WHERE prefix = $1 AND folder = $2` + onPrimarySQL

// Sizes returns the size in bytes of each file in a folder, by name.
func (d Dir) Sizes(ctx context.Context, folder string) (map[string]int64, error) {
	names, err := d.List(ctx, folder)
	sizes := map[string]int64{}
	for _, name := range names {
		info, err := os.Stat(filepath.Join(string(d), folder, name))
		if err == nil {
			sizes[name] = info.Size()
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return sizes, err
}

// Sizes returns the size in bytes of each file in a folder, by name.
func (p Postgres) Sizes(ctx context.Context, folder string) (map[string]int64, error) {
	rows, err := p.query(ctx, sizesSQL, p.Prefix, folder)
	sizes := map[string]int64{}
	for _, row := range rows {
		size, name, _ := strings.Cut(string(row), " ")
		sizes[name], _ = strconv.ParseInt(size, 10, 64)
	}
	return sizes, err
}

// Sizes returns the size in bytes of each file in a folder, by name.
func (s S3) Sizes(ctx context.Context, folder string) (map[string]int64, error) {
	ctx, cancel := withDefaultDeadline(ctx)
	defer cancel()
	files, _, err := s.list(ctx, s.key(folder, "")+"/", false)
	sizes := map[string]int64{}
	for _, file := range files {
		sizes[file.name()] = file.Size
	}
	return sizes, err
}
