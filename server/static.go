package server

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/trunkline-edge/trunkline/edge/static"
)

// checkStatic refuses a --static that is no readable folder, or that would publish the node's data directory, its configuration file, or a
// file with its keys or secrets.
func (s *Config) checkStatic() error {
	if s.Static == "" {
		return nil
	}
	switch err := static.Check(s.Static); {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("invalid --static: %w; let the node's user read the folder", err)
	case err != nil:
		return fmt.Errorf("invalid --static: %w; build the site first, and name its folder, such as dist/web", err)
	}

	for _, private := range []struct {
		flag  string
		paths []string
	}{
		{"--data-dir", []string{s.DataDir}},
		{"--config", []string{s.File}},
		{"--key-file", []string{s.KeyFile}},
		{"--tls-key", s.TLSKey},
		{"--admin-token-file", []string{s.AdminTokenFile}},
		{"--declare-app-secret-file", []string{s.DeclareAppSecretFile}},
		{"--otlp-headers-file", []string{s.OTLPHeadersFile}},
	} {
		for _, path := range private.paths {
			if path != "" && static.Exposes(s.Static, path) {
				return fmt.Errorf("--static %s would publish %s %s; name a folder that has only the site, such as dist/web", s.Static, private.flag, path)
			}
		}
	}
	return nil
}

// staticWarnings returns a warning if the --static folder has no index.html, and one for each bad line in its _headers file. Such a line is
// only a warning, because a build can add it while the node runs, and the node's next start must not fail because of it.
func (s *Config) staticWarnings() (warnings []string) {
	if s.Static == "" || static.Check(s.Static) != nil {
		return nil
	}

	if !static.HasIndex(s.Static) {
		warnings = append(warnings,
			fmt.Sprintf("--static %s has no index.html, so / answers with status 404; name the built page's folder, such as dist/web", s.Static))
	}
	for _, err := range static.CheckHeaders(s.Static) {
		warnings = append(warnings, fmt.Sprintf("ignoring an error in %v", err))
	}
	return warnings
}
