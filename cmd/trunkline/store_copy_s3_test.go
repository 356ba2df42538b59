package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// plainS3 is an S3 server without conditional writes. It rejects them with 501, or else ignores the condition.
type plainS3 struct {
	rejects, isGoogle bool
	files             sync.Map
}

func (s *plainS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key := strings.TrimPrefix(r.URL.Path, "/")
	data, exists := s.files.Load(key)
	if s.isGoogle {
		w.Header().Set("X-Guploader-Uploadid", "1")
	}
	switch {
	case s.rejects && r.Header.Get("If-None-Match") != "":
		w.WriteHeader(http.StatusNotImplemented)
	case r.Method == http.MethodPut:
		body, _ := io.ReadAll(r.Body)
		s.files.Store(key, string(body))
	case r.Method == http.MethodDelete:
		s.files.Delete(key)
	case key == "":
		s.list(w, r.FormValue("prefix"))
	case exists:
		_, _ = fmt.Fprint(w, data)
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

func (s *plainS3) list(w io.Writer, prefix string) {
	var entries string
	for key, data := range s.files.Range {
		rest, isBelow := strings.CutPrefix(key.(string), prefix)
		if folder, _, inFolder := strings.Cut(rest, "/"); isBelow && inFolder {
			entries += fmt.Sprintf("<CommonPrefixes><Prefix>%s%s/</Prefix></CommonPrefixes>", prefix, folder)
		} else if isBelow {
			entries += fmt.Sprintf("<Contents><Key>%s</Key><Size>%d</Size></Contents>", key, len(data.(string)))
		}
	}
	_, _ = fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", entries)
}

func TestOnlyABackupWorksWithoutConditionalWrites(t *testing.T) {
	t.Parallel()
	for _, service := range []*plainS3{{rejects: true}, {}, {isGoogle: true}} {
		server := httptest.NewServer(service)
		defer server.Close()
		dir, restored := newStoreWithARoom(t), t.TempDir()
		runStore(t, exitOK, dir, "copy", "--to", server.URL, "--to-prefix", "backup")
		saveRoom(t, dir, 1, "Lobby", "later")
		runStore(t, exitOK, dir, "copy", "--to", server.URL, "--to-prefix", "backup")

		for _, flags := range [][]string{{"backup", "--move"}, {"backup", "--restore"}, {"new", "--move"}, {"other", "--restore"}} {
			got := runStore(t, exitFailed, dir, append([]string{"copy", "--to", server.URL, "--to-prefix"}, flags...)...)
			if !strings.Contains(got, "conditional writes (If-None-Match)") || strings.Contains(got, "credentials") {
				t.Errorf("%v: %s", flags, got)
			}
		}
		runStore(t, exitOK, server.URL, "copy", "--prefix", "backup", "--to", restored, "--restore")
		expectMatch(t, runStore(t, exitOK, restored, "show", "Lobby", "--raw"), `^later$`)
	}
}
