package released

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

// item is one thing on offer, such as {"flag", "apps create", "json"}. The subject may be empty.
type item struct{ kind, subject, name string }

func (i item) heading() string { return strings.TrimSpace(i.kind + " " + i.subject) }
func (i item) String() string  { return i.heading() + ": " + i.name }

// offer is a set of items.
type offer map[item]bool

func (o offer) add(kind, subject string, names ...string) {
	for _, name := range names {
		o[item{kind, subject, name}] = true
	}
}

// of returns the items of the given kinds, in order.
func (o offer) of(kinds ...string) []item {
	items := slices.DeleteFunc(slices.Collect(maps.Keys(o)), func(i item) bool { return !slices.Contains(kinds, i.kind) })
	slices.SortFunc(items, func(a, b item) int { return strings.Compare(a.String(), b.String()) })
	return items
}

// String returns the text of a list.
func (o offer) String() string {
	names := map[string][]string{}
	for i := range o {
		names[i.heading()] = append(names[i.heading()], i.name)
	}
	var text strings.Builder
	for _, heading := range slices.Sorted(maps.Keys(names)) {
		slices.Sort(names[heading])
		text.WriteString(heading + ": " + strings.Join(names[heading], " ") + "\n")
	}
	return text.String()
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// releases returns what each release has offered, by commit.
func releases(t *testing.T) map[string]offer {
	t.Helper()
	files, _ := filepath.Glob("testdata/*.txt") // fails only for a bad pattern
	all := map[string]offer{}
	for _, file := range files {
		o := offer{}
		for line := range strings.Lines(readFile(t, file)) {
			heading, names, _ := strings.Cut(line, ": ")
			kind, subject, _ := strings.Cut(heading, " ")
			o.add(kind, subject, strings.Fields(names)...)
		}
		all[strings.TrimSuffix(filepath.Base(file), ".txt")] = o
	}
	return all
}

// exceptions returns a pattern that matches "COMMIT ITEM" if the item is gone on purpose.
func exceptions(t *testing.T) *regexp.Regexp {
	t.Helper()
	var patterns []string
	for line := range strings.Lines(readFile(t, "testdata/exceptions")) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			patterns = append(patterns, line)
		}
	}
	return regexp.MustCompile("^(" + strings.Join(patterns, "|") + ")$")
}

// missing returns a line for each released item of the given kinds that isOffered rejects. It asks once for each item.
func missing(t *testing.T, isOffered func(item) bool, kinds ...string) (lines []string) {
	t.Helper()
	excused, asked := exceptions(t), offer{}
	for commit, released := range releases(t) {
		for _, i := range released.of(kinds...) {
			if line := commit + " " + i.String(); !asked[i] && !excused.MatchString(line) {
				if asked[i] = true; !isOffered(i) {
					lines = append(lines, line)
				}
			}
		}
	}
	for _, kind := range kinds {
		if len(asked.of(kind)) == 0 {
			t.Fatalf("no list has an item of the kind %q", kind)
		}
	}
	slices.Sort(lines)
	return lines
}

func report(t *testing.T, gone []string) {
	t.Helper()
	if len(gone) > 0 {
		t.Errorf("A release has offered these, and they are gone. Keep them, and mark them as deprecated:\n%s", strings.Join(gone, "\n"))
	}
}

func TestEveryReleaseHasAList(t *testing.T) {
	commits := []string{"06d001e9"}
	for _, m := range regexp.MustCompile("(?m)^Commit `([0-9a-f]{8})").FindAllStringSubmatch(readFile(t, root, "CHANGELOG.md"), -1) {
		commits = append(commits, m[1])
	}
	if len(commits) < 3 {
		t.Errorf("CHANGELOG.md names only the commits %v", commits[1:])
	}
	lists := releases(t)
	for _, commit := range commits {
		if lists[commit] == nil {
			t.Errorf("add the list: go test -tags e2e ./test/released -run TestRecord -release %s", commit)
		}
	}
}
