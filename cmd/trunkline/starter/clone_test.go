package starter

import (
	"path/filepath"
	"testing"
)

func TestProjectRemembersTheCloneThatCreatedIt(t *testing.T) {
	project := t.TempDir()
	if IsClone(CloneOf(project)) {
		t.Error("an empty project has a clone")
	}
	if err := RecordClone(project); err != nil {
		t.Fatal(err)
	}
	if root, _ := filepath.Abs("../../.."); CloneOf(project) != root {
		t.Errorf("the clone is %q, want %q", CloneOf(project), root)
	}
}
