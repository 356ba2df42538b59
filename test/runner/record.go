package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

type status string

const (
	unfinished status = "unfinished"
	passed     status = "passed"
	failed     status = "failed"
)

// record is the latest attempt to make a target on a commit.
type record struct {
	Target          string
	Status          status
	Ended           time.Time
	Took            time.Duration
	EarlierFailures int
	Logs            map[string]int64 // the size of each file, by its path in the log directory
	Result          result

	reused bool
}

// loadRecord returns an empty record if the file is missing or corrupt, as it may be after a power failure.
func loadRecord(path string) (r record) {
	data, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(data, &r) != nil {
		return record{}
	}
	return r
}

func (r record) save(path string) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o644)
}

// isReusable is false for a target without logs, which only builds something that may be gone by now.
func (r record) isReusable(logs string) bool {
	for name, size := range r.Logs {
		if info, err := os.Stat(filepath.Join(logs, name)); err != nil || info.Size() < size {
			return false
		}
	}
	return r.Status == passed && len(r.Logs) > 0
}

// listLogs returns the sizes of the files that belong to some steps: NAME.*, and everything in the directory NAME.
func listLogs(logs string, steps []string) (map[string]int64, error) {
	sizes, files := map[string]int64{}, os.DirFS(logs)
	add := func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			sizes[name] = info.Size()
		}
		return err
	}
	entries, err := os.ReadDir(logs)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		for _, step := range steps {
			if entry.Name() != step && !strings.HasPrefix(entry.Name(), step+".") {
				continue
			}
			if err := fs.WalkDir(files, entry.Name(), add); err != nil {
				return nil, err
			}
		}
	}
	return sizes, nil
}

// String returns a line of the summary.
func (r record) String() string {
	if r.Status == unfinished {
		return fmt.Sprintf("%-10s %32s  %s", r.Status, "", r.Target)
	}
	line := fmt.Sprintf("%-10s %s %11s  %s", r.Status, r.Ended.UTC().Format("2006-01-02 15:04 MST"), r.Took.Round(time.Second), r.Target)
	if r.reused {
		line += " (from an earlier run)"
	}
	if r.EarlierFailures > 0 {
		line += fmt.Sprintf(" (earlier failures: %d)", r.EarlierFailures)
	}
	return line
}
