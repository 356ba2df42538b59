package store

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Rule 25.16: No new store begins at a location with an invisible character, and one that exists there opens.
func TestNewStoreIsRefusedAtALocationWithAHiddenCharacter(t *testing.T) {
	data, err := os.ReadFile("testdata/hidden_locations.json")
	testenv.Check(t, err)
	var characters map[string]string
	testenv.Check(t, json.Unmarshal(data, &characters))
	for location, character := range characters {
		dir := filepath.Join(t.TempDir(), location)
		testenv.Check(t, os.MkdirAll(dir, 0o700))
		s3 := NewFakeS3()
		s3.Prefix = location
		for _, bucket := range []Bucket{Dir(dir), s3} {
			_, err := Check(t.Context(), bucket)
			if character != "" {
				expectError(t, err, "has the invisible character "+character)
				// A room is enough for a store to exist. From the second check on, it also has its ID.
				_, _, err = Open(t.Context(), bucket, 1, 1)
				testenv.Check(t, err)
				_, err = Check(t.Context(), bucket)
			}
			testenv.Check(t, err)
		}
	}
}

// Proves rule 25.16.
func TestStoreWithoutRoomsOpensAtALocationWithAHiddenCharacter(t *testing.T) {
	old := filepath.Join(t.TempDir(), "rooms")
	_, err := Check(t.Context(), Dir(old+"\r"))
	expectError(t, err, "U+000D") // although the directory is missing too
	testenv.Check(t, os.Mkdir(old, 0o700))
	want, err := Check(t.Context(), Dir(old))
	testenv.Check(t, err)
	testenv.Check(t, os.Rename(old, old+"\r"))
	if id, err := Check(t.Context(), Dir(old+"\r")); id != want {
		t.Errorf("got the ID %v and the error %v, want %v", id, err, want)
	}
}
